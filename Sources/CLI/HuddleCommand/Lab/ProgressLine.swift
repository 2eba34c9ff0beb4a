import Glibc
import HuddleConsole
import MeshNet
import MeshWire
import Synchronization

/// Shows progress on standard error: in place on a terminal, and otherwise as a line every 10 s.
final class ProgressLine: Sendable {
    private let isTerminal: Bool = isatty(2) == 1
    private let last: Mutex<Instant> = Mutex(SystemClock.now())

    func show(_ line: @autoclosure () -> String) {
        last.withLock { last in
            guard SystemClock.now() - last >= .milliseconds(isTerminal ? 200 : 10_000) else {
                return
            }
            last = SystemClock.now()
            writeAll((isTerminal ? "\r\(line())\u{1b}[K" : line() + "\n").utf8, to: 2)
        }
    }

    func clear() {
        if isTerminal { writeAll("\r\u{1b}[K".utf8, to: 2) }
    }
}
