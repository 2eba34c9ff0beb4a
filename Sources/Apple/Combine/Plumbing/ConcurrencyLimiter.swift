/// Starts jobs in order, with at most `limit` unfinished at a time.
final class ConcurrencyLimiter: Cancellable {
    private struct State {
        var free: Int
        var waiting: ArraySlice<() -> Void> = []
        /// Set while a caller is starting jobs, so that jobs which finish at once do not recurse.
        var isStarting: Bool = false
    }

    private let state: Locked<State>

    init(limit: Int) { state = Locked(State(free: limit)) }

    func run(_ job: @escaping () -> Void) { startJobs { $0.waiting.append(job) } }
    func finishOne() { startJobs { $0.free += 1 } }
    func cancel() { _ = state.replace(with: State(free: 0)) }

    private func startJobs(after change: (inout State) -> Void) {
        let wasStarting: Bool = state.withLock { state in
            change(&state)
            return exchange(&state.isStarting, with: true)
        }
        while !wasStarting, let job = nextJob() { job() }
    }

    private func nextJob() -> (() -> Void)? {
        state.withLock { state in
            state.isStarting = state.free > 0 && !state.waiting.isEmpty
            guard state.isStarting else { return nil }
            state.free -= 1
            // A slice would keep a removed job and its value alive.
            defer { state.waiting.removeFirst() }
            return exchange(&state.waiting[state.waiting.startIndex], with: {})
        }
    }
}
