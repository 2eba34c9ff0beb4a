import MeshWire
import Synchronization

/// Wakes the one task that waits for it; a signal that comes while the task is busy is kept.
final class Trigger: Sendable {
    private struct State {
        var isFired: Bool = false
        var waiter: CheckedContinuation<Void, Never>?
    }

    private let state: Mutex<State> = Mutex(State())

    func fire() {
        let waiter: CheckedContinuation<Void, Never>? = state.withLock { state in
            state.isFired = state.waiter == nil
            return state.waiter.take()
        }
        waiter?.resume()
    }

    /// Returns `false` if the task is cancelled.
    nonisolated(nonsending) func wait() async -> Bool {
        await withTaskCancellationHandler {
            await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
                let isFired: Bool = state.withLock { state in
                    assert(state.waiter == nil, "a trigger has one waiter")
                    if !state.isFired { state.waiter = continuation }
                    return exchange(&state.isFired, with: false)
                }
                if isFired { continuation.resume() }
            }
        } onCancel: {
            fire()
        }
        return !Task.isCancelled
    }
}
