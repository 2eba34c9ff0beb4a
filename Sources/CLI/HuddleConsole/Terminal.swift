import Foundation
import Glibc
import HuddleText
import MeshWire
package import Synchronization

/// The three streams of the process, and whether a person with a colour screen looks at them.
package enum Terminal {
    /// Whether stdout takes colours: a terminal, `NO_COLOR` unset, not dumb.
    package static let hasColor =
        isScreen && environment("NO_COLOR") == nil
        && environment("TERM") != "dumb"

    /// Whether stdout is a terminal, other than the one through which an experiment reads its programs.
    package static let isScreen = isatty(1) == 1 && environment("HUDDLE_INCARNATION") == nil

    /// Whether stdin is a terminal.
    package static let isInteractive = isatty(0) == 1

    /// Writes a line to stdout at once.
    package static func print(_ line: String = "") { show(line + "\n") }

    /// Writes text without a newline to stdout at once.
    package static func show(_ text: String) { write(text.utf8) }

    /// Writes bytes to stdout unchanged.
    package static func write(_ bytes: some Collection<UInt8>) {
        let failure = writeAll(bytes, to: 1)
        guard failure != 0, refusal.exchange(failure, ordering: .relaxed) == 0 else { return }
        // Whoever read it is gone: a command that would go on for ever ends.
        if failure == EPIPE { Signals.note(SIGPIPE) }
    }

    /// The `errno` with which stdout refused something; 0 if it took all.
    package static let refusal = Atomic<Int32>(0)

    /// Whether stderr is a node's log, read by nobody now and by somebody later.
    private static let isLogFile = Atomic(false)

    private static let logFile: Mutex<String?> = Mutex(nil)

    /// Whether ``log(_:)`` writes into a node's log.
    package static var isLog: Bool { isLogFile.load(ordering: .relaxed) }

    /// Begins every further line of ``log(_:)`` with the time.
    ///
    /// If stderr is `file`, it is rotated at 1 MiB, and one older file is kept.
    package static func stampLog(file: String?) {
        logFile.withLock { $0 = file }
        isLogFile.store(true, ordering: .relaxed)
    }

    /// Writes a line to stderr at once; into a node's log with the time before it (ISO 8601, UTC).
    package static func log(_ line: String) {
        let stamp = isLogFile.load(ordering: .relaxed) ? "\(timestamp(Date())) " : ""
        logFile.withLock { file in
            if let file { rotateErrorFile(file, above: 1 << 20) }
            writeAll("\(stamp)\(line)\n".utf8, to: 2)
        }
    }
}

/// A moment as a log tells it, in UTC with milliseconds: `2026-03-01T09:05:07.042Z`.
func timestamp(_ moment: Date) -> String {
    moment.formatted(Date.ISO8601FormatStyle(includingFractionalSeconds: true))
}

/// How a piece of text looks on a terminal with colours; elsewhere it is plain.
package enum Style: String {
    case bold = "1"
    case dim = "2"
    case red = "31"
    case green = "32"
    case yellow = "33"
    case cyan = "36"

    package func callAsFunction(_ text: String) -> String {
        Terminal.hasColor ? "\u{1b}[\(rawValue)m\(text)\u{1b}[0m" : text
    }
}

extension String {
    /// The text on one line, with control characters and direction overrides escaped.
    ///
    /// Text from peers passes through here before it reaches a terminal. Joiners and other format
    /// characters stay, because many scripts and emoji need them.
    package var printable: String { escaped(keeping: []) }

    /// Like ``printable``, but keeps tabs and newlines.
    package var printableLines: String { escaped(keeping: ["\t", "\n"]) }

    private func escaped(keeping kept: [Unicode.Scalar]) -> String {
        guard !utf8.allSatisfy({ (0x20..<0x7f).contains($0) }) else { return self }
        return unicodeScalars.reduce(into: "") { text, scalar in
            switch scalar.value {
            case 0..<0x20 where !kept.contains(scalar), 0x7f...0x9f, 0x2028...0x202e,
                0x2066...0x206f:
                text += scalar.escaped(asASCII: true)
            default: text.unicodeScalars.append(scalar)
            }
        }
    }

    /// The text with spaces behind it up to `width` columns.
    package func padded(_ width: Int) -> String {
        self + String(repeating: " ", count: max(0, width - displayWidth))
    }

    /// The text with spaces before it up to `width` columns.
    package func leading(_ width: Int) -> String {
        String(repeating: " ", count: max(0, width - displayWidth)) + self
    }
}

/// A duration as a person reads it: `340 µs`, `12.3 ms`, `2.41 s`.
package func shown(_ duration: Duration) -> String {
    let milliseconds = duration.milliseconds
    if abs(milliseconds) < 1 { return "\(Int((milliseconds * 1000).rounded())) µs" }
    if abs(milliseconds) < 100 { return "\(decimals(milliseconds, 1)) ms" }
    if abs(milliseconds) < 1000 { return "\(Int(milliseconds.rounded())) ms" }
    if abs(milliseconds) < 100_000 { return "\(decimals(milliseconds / 1000, 2)) s" }
    let seconds = Int(milliseconds / 1000)
    if seconds < 7200 { return "\(seconds / 60) min" }
    return "\(seconds / 3600) h"
}

/// `value` with `count` decimals, a point between.
package func decimals(_ value: Double, _ count: Int) -> String {
    let scale = (0..<count).reduce(1.0) { power, _ in power * 10 }
    guard let whole = Int(exactly: (abs(value) * scale).rounded()) else { return "\(value)" }
    let sign = value < 0 && whole > 0 ? "-" : ""
    guard count > 0 else { return "\(sign)\(whole)" }
    let fraction = String(whole % Int(scale))
    let zeros = String(repeating: "0", count: count - fraction.count)
    return "\(sign)\(whole / Int(scale)).\(zeros)\(fraction)"
}

/// `value` with about three significant digits.
package func significant(_ value: Double) -> String {
    if value == value.rounded() || value >= 100 { return "\(Int(value.rounded()))" }
    return String(format: value < 0.1 ? "%.3f" : value < 10 ? "%.2f" : "%.1f", value)
}
