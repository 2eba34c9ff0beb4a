import MeshConsensus
import MeshMessaging
import MeshWire

/// The commands and reads of this process that consensus has not answered yet.
struct Operations: Sendable {
    private struct Operation: Sendable {
        let ticket: Ticket
        /// `nil` for a read.
        let sequence: UInt64?
        /// Several for a batch, and none for a command of the engine's own.
        let requests: [RequestID]
    }

    /// The sequence of the next command; counts from 1 in each incarnation.
    private(set) var nextSequence: UInt64 = 1
    /// Oldest first, which is also the usual order of the answers.
    private var operations: [Operation] = []

    /// Every command up to this one has its answer.
    var acknowledgedUpTo: UInt64 {
        (operations.lazy.compactMap(\.sequence).first ?? nextSequence) - 1
    }

    /// Returns the number of requests that wait for the answer to `ticket`.
    func requestCount(of ticket: Ticket) -> Int {
        operations.last { $0.ticket == ticket }?.requests.count ?? 0
    }

    func isAnswered(_ sequence: UInt64) -> Bool { !operations.contains { $0.sequence == sequence } }

    /// Notes that the next command was taken under `ticket`.
    mutating func submitted(_ ticket: Ticket, requests: [RequestID]) {
        operations.append(Operation(ticket: ticket, sequence: nextSequence, requests: requests))
        nextSequence += 1
    }

    /// Notes that a read was taken under `ticket`.
    mutating func reading(_ ticket: Ticket, requests: [RequestID]) {
        operations.append(Operation(ticket: ticket, sequence: nil, requests: requests))
    }

    /// Takes out what `ticket` stood for, and returns the requests that have waited for it.
    mutating func answered(_ ticket: Ticket) -> [RequestID] {
        operations.firstIndex { $0.ticket == ticket }.map { operations.remove(at: $0).requests }
            ?? []
    }

    /// The requests that wait, oldest first, and what for.
    var waitingRequests: [(request: RequestID, isRead: Bool)] {
        operations.flatMap { operation in operation.requests.map { ($0, operation.sequence == nil) }
        }
    }
}
