import Foundation
import MeshNet
import MeshWire
import Synchronization

/// The end of a real node's pause, which another thread can postpone while the node's own is blocked.
final class PauseDeadline: Sendable {
    private let deadline: Mutex<Instant> = Mutex(.distantPast)

    /// When the latest pause ends or ended.
    var end: Instant { deadline.withLock { $0 } }

    /// Overlapping pauses end with the later one.
    func extend(by seconds: Double) {
        deadline.withLock { $0 = max($0, SystemClock.now() + .seconds(seconds)) }
    }

    /// Blocks the calling thread until the pause is over, and stops the programs for that time.
    func wait(stopping programs: ProgramSet) {
        guard SystemClock.now() < end else { return }
        programs.setPaused(true)
        while case let now = SystemClock.now(), now < end {
            Thread.sleep(forTimeInterval: (end - now).milliseconds / 1000)
        }
        programs.setPaused(false)
    }
}
