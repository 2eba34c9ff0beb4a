import Foundation
import MeshNet
import MeshWire
import Synchronization

/// Asks a process to end, ever more firmly, until it has.
///
/// mpv outlives its socket, so closing that is not enough (`50-journal-and-playback.md` B7). This keeps itself
/// and the loop alive until the process is gone, so a player may be let go of at any time.
final class ProcessEnding: Sendable {
    private struct State {
        var timer: LoopTimer?
        var signal: Int32?
    }

    private let process: ChildProcess
    private let loop: EventLoop
    private let began: Instant
    private let isDone: @Sendable () -> Void
    private let state = Mutex(State())

    /// How long it may take after having been asked, and after SIGTERM.
    private static let patience: (asked: Duration, terminated: Duration) = (
        .seconds(1), .seconds(3)
    )

    /// Begins with a process that was asked to quit; `isDone` is called on the loop's thread.
    init(of process: ChildProcess, on loop: EventLoop, isDone: @escaping @Sendable () -> Void) {
        self.process = process
        self.loop = loop
        self.isDone = isDone
        began = loop.now
        let timer = loop.makeTimer { self.step() }
        state.withLock { $0.timer = timer }
        loop.arm(timer, at: began)
    }

    private func step() {
        let age = loop.now - began
        let hasEnded = process.reap() != nil
        let (timer, signal) = state.withLock { state in
            let due: Int32? =
                if age >= Self.patience.terminated {
                    SIGKILL
                } else if age >= Self.patience.asked { SIGTERM } else { nil }
            defer { state.signal = due }
            return (state.timer, due == state.signal ? nil : due)
        }
        guard let timer else { return }
        guard !hasEnded else {
            loop.remove(timer)
            return isDone()
        }
        if let signal { process.signal(signal) }
        loop.arm(timer, at: loop.now + .milliseconds(10))
    }
}
