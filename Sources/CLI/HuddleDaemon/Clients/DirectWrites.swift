import Huddle

/// One client's writes that run without a task, and the later requests that wait for them.
struct DirectWrites {
    /// The numbers of the unanswered writes, ascending.
    private var pending: [Int] = []
    private var waiters: [(number: Int, continuation: CheckedContinuation<Void, Never>)] = []

    /// Begins a request if it is a lasting, unfenced write to the room's values, and returns whether it did.
    ///
    /// Anything else is left to a task, and so is a write with a mistake, which that reports.
    mutating func begin(
        _ request: Request,
        number: Int,
        on node: Node,
        completion: @escaping @Sendable (Result<WrittenValue, ValueError>) -> Void
    ) -> Bool {
        guard let write = try? ValueWrite(request), write.session ?? "room" == "room",
            !write.isEphemeral, write.fences.isEmpty, let expected = write.conditions.single
        else { return false }
        let hasBegun: Bool = node.assumeIsolated { node in
            Values.beginWrite(
                of: write.key,
                to: write.bytes,
                if: expected,
                mergeable: write.isMergeable,
                on: node
            ) { [key = write.key] result in
                completion(result.map { WrittenValue(key: key, revision: $0.description) })
            }
        }
        if hasBegun { pending.append(number) }
        return hasBegun
    }

    /// Returns whether a write that came before this request is unanswered.
    func precede(_ number: Int) -> Bool { pending.first ?? .max < number }

    /// Resumes a request once no write precedes it.
    mutating func add(_ continuation: CheckedContinuation<Void, Never>, of number: Int) {
        assert(precede(number))
        waiters.append((number, continuation))
    }

    mutating func finish(_ number: Int) {
        pending.removeAll { $0 == number }
        resumeWaiters()
    }

    /// Stops waiting for the writes, which go on.
    mutating func abandon() {
        pending = []
        resumeWaiters()
    }

    private mutating func resumeWaiters() {
        let oldest: Int = pending.first ?? .max
        for waiter in waiters where waiter.number < oldest { waiter.continuation.resume() }
        waiters.removeAll { $0.number < oldest }
    }
}
