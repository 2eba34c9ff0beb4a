import Glibc
import HuddleConsole
import MeshWire
import Synchronization

/// The moment at which a running node should end, and with which exit code; the first word counts.
final class Ending: Sendable {
    private struct State {
        var code: Int32?
        var followsSignals: Bool = false
        var continuation: CheckedContinuation<Int32, Never>?
        var interruption: (@Sendable () -> Void)?
    }

    private let state = Mutex(State())

    /// Ends the wait; only the first call counts.
    func end(_ code: Int32) {
        let continuation = state.withLock { state -> CheckedContinuation<Int32, Never>? in
            guard state.code == nil else { return nil }
            state.code = code
            defer { state.continuation = nil }
            return state.continuation
        }
        continuation?.resume(returning: code)
        state.withLock { $0.interruption.take() }?()
    }

    /// The exit code, once the end was asked for.
    var code: Int32? { state.withLock { $0.code } }

    /// Calls `interruption` when the end is asked for, or at once if it has been.
    func onEnd(_ interruption: @escaping @Sendable () -> Void) {
        state.withLock { $0.interruption = interruption }
        if code != nil { state.withLock { $0.interruption.take() }?() }
    }

    /// Ends with 130 or 143 when a signal asks for it; a node and a film outlive whoever read of them.
    func followSignals() {
        guard !state.withLock({ exchange(&$0.followsSignals, with: true) }) else { return }
        onThread { [self] in
            while true {
                guard let number = Signals.take(within: .seconds(3600)), number != SIGPIPE else {
                    continue
                }
                return end(Signals.exitCode(number))
            }
        }
    }

    /// Waits for the end; one waiter only.
    func wait() async -> Int32 {
        await withCheckedContinuation { continuation in
            let code = state.withLock { state -> Int32? in
                if state.code == nil { state.continuation = continuation }
                return state.code
            }
            if let code { continuation.resume(returning: code) }
        }
    }
}
