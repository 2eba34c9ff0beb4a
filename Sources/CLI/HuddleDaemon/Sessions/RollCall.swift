import Huddle
import MeshWire

/// Waits for the members that are about to join a service's session.
///
/// A daemon joins the chat and the file session by itself, however long its link makes that take. A
/// program on the library never does. Only a daemon reads this channel, which tells the two apart.
struct RollCall: Sendable {
    enum Result: Sendable {
        case joined
        /// It runs no daemon.
        case abstains
        /// It went away, or the time ran out.
        case unreachable
    }

    static let channel: String = "huddle.roll-call"
    static let timeout: Duration = .seconds(30)

    let node: Node

    func wait(for member: NodeID, toJoin session: Session) async -> Result {
        await wait(for: member, toJoin: session, on: node)
    }

    private func wait(
        for member: NodeID,
        toJoin session: Session,
        on node: isolated Node
    ) async -> Result {
        let deadline: Instant = node.instant + Self.timeout
        var answer: Publication.Receipt.Outcome?
        while node.instant < deadline, !Task.isCancelled, let shared = node.room?.shared {
            if session.isPresent(member, on: node) { return .joined }
            if answer == .noSubscriber { return .abstains }
            guard
                node.read(\.stay.members.all).contains(where: { $0.node == member && $0.isPresent })
            else { break }
            if answer ?? .failed == .failed, shared.isPresent(member, on: node) {
                answer = .pending
                var question: Publication = Publication([[]], on: Self.channel)
                question.expires = Self.timeout
                Task { [question] in
                    answer = await question.outcome(at: member, in: shared, on: node)
                }
            }
            await node.sleep(for: .milliseconds(20))
        }
        return .unreachable
    }
}

extension Publication {
    /// Sends the messages to one member, and calls `finish` on the node's thread with what became of them.
    func send(
        to member: NodeID,
        in session: Session,
        on node: isolated Node,
        finish: @escaping @Sendable (Receipt.Outcome) -> Void
    ) {
        var addressed: Publication = self
        addressed.recipients = [member]
        _ = addressed.send(in: session, on: node) { event in
            switch event {
            case .finished(let receipts):
                finish(receipts.map(\.outcome).first { $0 != .received } ?? .received)
            case .refused: finish(.failed)
            case .accepted, .answered: break
            }
        }
    }

    fileprivate func outcome(
        at member: NodeID,
        in session: Session,
        on node: isolated Node
    ) async -> Receipt.Outcome {
        await withCheckedContinuation { continuation in
            send(to: member, in: session, on: node) { continuation.resume(returning: $0) }
        }
    }
}
