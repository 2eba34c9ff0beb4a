import MeshMessaging
import MeshWire

/// Finds out when the messages that peers had queued for a reader have all arrived.
///
/// The reader's node polls, so that a publisher keeps no state for it. A publisher's first answer names its
/// newest batch, and later questions are about the batches up to that one.
struct BacklogTracker: Sendable {
    private struct Poll {
        let request: RequestID
        let node: NodeID
        /// Zero until the peer has answered.
        var serial: UInt64 = 0
        var due: Instant
    }

    private static let pollInterval: Duration = .milliseconds(50)

    private var requests: [(id: RequestID, interest: Interest)] = []
    /// One for each request and each peer that may have a backlog.
    private var polls: [Poll] = []

    /// A peer can go out of reach at any time, so a request is reviewed regularly.
    func deadline(now: Instant) -> Instant? { requests.isEmpty ? nil : now + Self.pollInterval }

    mutating func begin(_ request: RequestID, for interest: Interest, at nodes: [NodeID]) {
        requests.append((request, interest))
        polls += nodes.map { Poll(request: request, node: $0, due: .distantPast) }
    }

    mutating func receive(_ answer: InterestMessage.Backlog, from node: NodeID, now: Instant) {
        guard
            let index = polls.firstIndex(where: { $0.request == answer.request && $0.node == node })
        else { return }
        if answer.isFlushed {
            polls.remove(at: index)
        } else {
            polls[index].serial = answer.serial
            polls[index].due = now + Self.pollInterval
        }
    }

    mutating func forget(_ node: NodeID) { polls.removeAll { $0.node == node } }

    /// Returns the questions that are due.
    mutating func takeMessages(now: Instant) -> [(NodeID, InterestMessage)] {
        var messages: [(NodeID, InterestMessage)] = []
        for (request, interest) in requests {
            for index in polls.indices
            where polls[index].request == request && polls[index].due <= now {
                polls[index].due = now + InterestMessage.retryInterval
                messages.append(
                    (polls[index].node, .poll(request, interest, serial: polls[index].serial))
                )
            }
        }
        return messages
    }

    /// Returns the requests for which no peer in reach has a backlog.
    mutating func takeFinished(isInReach: (NodeID) -> Bool) -> [RequestID] {
        guard !requests.isEmpty else { return [] }
        polls.removeAll { !isInReach($0.node) }
        let finished: [RequestID] = requests.map(\.id).filter { request in
            !polls.contains { $0.request == request }
        }
        requests.removeAll { finished.contains($0.id) }
        return finished
    }
}
