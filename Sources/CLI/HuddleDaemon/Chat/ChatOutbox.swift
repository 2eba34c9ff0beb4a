import Huddle
import MeshNet
import MeshWire

/// Sends chat lines to each member in their order, and holds them for one that is still joining the chat.
///
/// Each member has its own queue, so a distant one delays nobody else.
actor ChatOutbox: LoopActor {
    private struct Line: Sendable {
        let number: Int
        let payload: [UInt8]
        let session: Session
        let sentAt: Instant
    }

    private struct Progress {
        var awaited: Set<NodeID>
        var outcomes: [NodeID: Bool] = [:]
        let continuation: CheckedContinuation<[NodeID: Bool], Never>
    }

    /// A member that is away seldom comes back while somebody waits for the prompt.
    private static let timeoutIfAway: Duration = .seconds(5)
    private static let backlogLimit: Int = 1024

    nonisolated let loop: EventLoop
    private let node: Node
    private var backlogs: [NodeID: [Line]] = [:]
    private var progress: [Int: Progress] = [:]
    private var lastNumber: Int = 0

    init(node: Node) { (self.node, loop) = (node, node.loop) }

    /// Returns whether each member has the line; programs without a chat are left out.
    func send(_ payload: [UInt8], to members: [NodeID], in session: Session) async -> [NodeID: Bool]
    {
        guard !members.isEmpty else { return [:] }
        lastNumber += 1
        let line: Line = Line(
            number: lastNumber,
            payload: payload,
            session: session,
            sentAt: loop.now
        )
        return await withCheckedContinuation { continuation in
            progress[line.number] = Progress(awaited: Set(members), continuation: continuation)
            for member in members { enqueue(line, for: member) }
        }
    }

    private func enqueue(_ line: Line, for member: NodeID) {
        if let count = backlogs[member]?.count {
            guard count < Self.backlogLimit else { return finish(line, at: member, false) }
            backlogs[member]?.append(line)
        } else if isPresent(member),
            !node.assumeIsolated({ line.session.isPresent(member, on: $0) })
        {
            backlogs[member] = [line]
            Task {
                let result = await RollCall(node: node).wait(for: member, toJoin: line.session)
                for line in backlogs.removeValue(forKey: member) ?? [] {
                    if result == .abstains {
                        finish(line, at: member, nil)
                    } else {
                        post(line, to: member)
                    }
                }
            }
        } else {
            post(line, to: member)
        }
    }

    private func post(_ line: Line, to member: NodeID) {
        var publication: Publication = Publication([line.payload], on: ChatRoom.channel)
        let timeout: Duration = isPresent(member) ? RollCall.timeout : Self.timeoutIfAway
        // A member starts to read a moment after it has joined.
        publication.needsReader = false
        publication.expires = max(line.sentAt + timeout - loop.now, .seconds(1))
        node.assumeIsolated { [publication] node in
            publication.send(to: member, in: line.session, on: node) { outcome in
                self.assumeIsolated { $0.finish(line, at: member, outcome == .received) }
            }
        }
    }

    private func isPresent(_ member: NodeID) -> Bool {
        node.assumeIsolated {
            $0.read(\.stay.members.all).contains { $0.node == member && $0.isPresent }
        }
    }

    private func finish(_ line: Line, at member: NodeID, _ isDelivered: Bool?) {
        progress[line.number]?.outcomes[member] = isDelivered
        progress[line.number]?.awaited.remove(member)
        guard let done = progress[line.number], done.awaited.isEmpty else { return }
        progress[line.number] = nil
        done.continuation.resume(returning: done.outcomes)
    }
}
