import Synchronization

/// Runs asynchronous work for synchronous callers, one call after another.
///
/// A separate task for each call would let a later call overtake an earlier one.
final class CallQueue: Sendable {
    private struct State {
        var newest: Task<Void, Never>?
        var isClosed: Bool = false
    }

    private let state: Mutex<State> = Mutex(State())

    /// Whether the last call has been enqueued.
    var isClosed: Bool { state.withLock { $0.isClosed } }

    /// Runs `call` once the earlier ones have returned; does nothing after a call that `isLast`.
    func enqueue(isLast: Bool = false, _ call: @escaping @Sendable () async -> Void) {
        state.withLock { state in
            guard !state.isClosed else { return }
            state.isClosed = isLast
            state.newest = Task { [previous = state.newest] in
                await previous?.value
                await call()
            }
        }
    }
}
