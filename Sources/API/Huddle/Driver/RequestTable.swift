import MeshEngine
import MeshMessaging
import MeshWire

/// The requests that the engine has not answered yet.
struct RequestTable {
    enum Waiter {
        /// Receives the one event that answers a command; it must not call into the node.
        case completion((Event?) -> Void)
        case send(SendTracker)
        /// Receives each event of a send, or `nil` if the node stops first.
        case handler((MessagingEvent?) -> Void)
    }

    private var waiters: [RequestID: Waiter] = [:]
    private var deadlines: [RequestID: Instant] = [:]
    /// No request times out before this.
    private(set) var nextDeadline: Instant?

    /// The numbers of commands and of sends that the application is waiting for.
    var counts: (commands: Int, sends: Int) {
        waiters.values.reduce(into: (0, 0)) { counts, waiter in
            switch waiter {
            case .completion: counts.0 += 1
            case .send(let tracker): counts.1 += tracker.isAwaited ? 1 : 0
            case .handler: counts.1 += 1
            }
        }
    }

    subscript(request: RequestID) -> Waiter? { waiters[request] }

    mutating func add(_ waiter: consuming Waiter, for request: RequestID) {
        // The dictionary's subscript would copy the waiter, whose layout is known only at run time.
        waiters.updateValue(waiter, forKey: request)
    }

    /// Passes an event to the request's waiter; `nil` ends the wait without an answer.
    mutating func answer(_ request: RequestID, with event: Event?) {
        guard let index = waiters.index(forKey: request) else { return }
        switch (waiters.values[index], event) {
        case (.completion(let completion), _): completion(event)
        case (.send(let tracker), .messaging(let event)):
            guard tracker.handle(event) else { return }
        case (.send(let tracker), _): _ = tracker.handle(nil)
        case (.handler(let handler), .messaging(let event)):
            handler(event)
            guard case .finished = event else { return }
        case (.handler(let handler), _): handler(nil)
        }
        waiters.remove(at: index)
        if !deadlines.isEmpty { deadlines[request] = nil }
    }

    mutating func limit(_ request: RequestID, to deadline: Instant) {
        (deadlines[request], nextDeadline) = (deadline, earliest(nextDeadline, deadline))
    }

    /// Ends the waits whose time is over.
    mutating func expire(now: Instant) {
        for request in deadlines.filter({ $0.value <= now }).keys.sorted() {
            answer(request, with: nil)
        }
        nextDeadline = deadlines.values.min()
    }

    mutating func abandonAll() {
        for request in waiters.keys.sorted() { answer(request, with: nil) }
    }
}
