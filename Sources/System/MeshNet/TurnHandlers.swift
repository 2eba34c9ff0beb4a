import Synchronization

/// What a loop calls at the end of each turn, in the order of addition.
package final class TurnHandlers: Sendable {
    private typealias Entry = (token: UInt64, handler: @Sendable () -> Void)

    private struct State {
        var handlers: [Entry] = []
        var lastToken: UInt64 = 0
    }

    private let state = Mutex(State())

    package init() {}

    /// Calls all that were there when this began, but for those that an earlier one removed.
    ///
    /// The list is read only under the lock, because the thread sanitizer cannot see when a copy is released.
    package func call() {
        var (called, last): (UInt64, UInt64) = (0, .max)
        while called < last {
            let next: Entry? = state.withLock { state in
                last = min(last, state.handlers.last?.token ?? 0)
                return state.handlers.first { $0.token > called }
            }
            guard let next, next.token <= last else { return }
            called = next.token
            next.handler()
        }
    }

    package func add(_ handler: @escaping @Sendable () -> Void) -> LoopTurnHandler {
        state.withLock { state in
            state.lastToken += 1
            state.handlers.append((state.lastToken, handler))
            return LoopTurnHandler(token: state.lastToken)
        }
    }

    // What is removed is released outside the lock: a handler may own whatever ends with it.

    package func remove(_ handler: LoopTurnHandler) {
        let removed = state.withLock { state in
            let index = state.handlers.firstIndex { $0.token == handler.token }
            return index.map { state.handlers.remove(at: $0) }
        }
        _ = removed
    }

    package func removeAll() {
        let removed = state.withLock { state in
            defer { state.handlers = [] }
            return state.handlers
        }
        _ = removed
    }
}
