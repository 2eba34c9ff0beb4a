import MeshEngine
import MeshNet
import MeshTransport
import MeshWire
import Synchronization

/// Messages from the application's threads to the node's, so that not each of them pays for a visit there.
///
/// Who waits for no more than acceptance posts here while there is room, and goes on; the node takes all that came in
/// one go. Beyond the bound, and whenever the node has not said yet that the session takes messages, the sender goes
/// to the node itself and waits: the back-pressure is the same, with so much in advance.
final class Outbox: Sendable {
    private struct State {
        /// Sessions that this node takes part in, as far as nothing has changed since it was asked.
        var open: Set<SessionID> = []
        /// In order; messages alike in all but their bytes as one.
        var posted: [OutboundMessage] = []
        /// What all that no lane has taken yet costs.
        var cost = 0
    }

    /// What may be posted and not be accepted yet: bytes, and so many more for each message.
    static let limit = 2 << 20
    static let overhead = 1 << 10

    private let state = Mutex(State())

    /// Takes messages, if there is room; `isFirst` if the node must be told to take them.
    func post(_ message: OutboundMessage) -> (isPosted: Bool, isFirst: Bool) {
        let alone = message.postingCost
        return state.withLock { state in
            let last = state.posted.count - 1
            let isAlike = last >= 0 && state.posted[last].isAlike(message)
            let cost = isAlike ? alone - message.requestCost : alone
            guard state.cost + cost <= Self.limit, state.open.contains(message.session) else {
                return (false, false)
            }
            state.cost += cost
            if isAlike {
                state.posted[last].payloads += message.payloads
            } else {
                state.posted.append(message)
            }
            return (true, last < 0)
        }
    }

    /// What was posted, in order.
    func take() -> [OutboundMessage] {
        state.withLock { state in
            defer { state.posted = [] }
            return state.posted
        }
    }

    /// The lanes have taken what cost so much, or refused it.
    func accepted(cost: Int) { state.withLock { $0.cost -= cost } }

    /// The session takes messages of this node.
    func open(_ session: SessionID) { state.withLock { _ = $0.open.insert(session) } }

    /// Something changed: who sends next asks the node.
    func close() { state.withLock { $0.open.removeAll() } }
}

extension OutboundMessage {
    /// What the messages count for in the outbox.
    ///
    /// The fast lane drops what must wait, so no more goes in advance than it holds: 256 rows, of 1,024 messages
    /// in all.
    var postingCost: Int {
        let (perByte, perMessage) = lane == .fast ? (12, 2 * Outbox.overhead) : (1, Outbox.overhead)
        return payloads.reduce(requestCost) { $0 + perByte * $1.count + perMessage }
    }

    /// The part of that which messages that are alike pay once.
    fileprivate var requestCost: Int { lane == .fast ? 6 * Outbox.overhead : 0 }

    /// Whether both may be one request; one with a key must be able to take another's place.
    fileprivate func isAlike(_ other: OutboundMessage) -> Bool {
        session == other.session && channel == other.channel && lane == other.lane
            && recipients == other.recipients && priority == other.priority
            && expires == other.expires && key == 0 && other.key == 0
    }
}

extension Node {
    /// Posts a message that nobody waits for, if there is room.
    nonisolated func post(_ message: OutboundMessage) -> Bool {
        guard message.channel.utf8.count <= SessionChannelName.nameLimit else { return false }
        let (isPosted, isFirst) = outbox.post(message)
        // The node takes it at the end of the turn.
        if isFirst { loop.wake() }
        return isPosted
    }

    /// Hands what was posted to its lanes; before any message that comes by the other way.
    func takePosted() {
        for message in outbox.take() {
            let request = takeRequest()
            posted[request] = message.postingCost
            guard !isStopped else {
                acceptedPosted(request)
                continue
            }
            markStream(message)
            handle(.send(request, message))
        }
    }

    /// Whoever sends next asks the node; what was posted goes before that.
    func closeOutbox() {
        outbox.close()
        takePosted()
    }

    /// The lanes have taken what was posted, or never will.
    func acceptedPosted(_ request: RequestID) {
        guard let cost = posted.removeValue(forKey: request) else { return }
        outbox.accepted(cost: cost)
    }
}
