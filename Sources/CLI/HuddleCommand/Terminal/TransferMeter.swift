import Glibc
import HuddleConsole
import HuddleText

/// A line on standard error with a transfer's progress, rate and time left.
///
/// A terminal has it rewritten in place; anything else gets a new line every five seconds.
struct TransferMeter {
    private let isLive: Bool = isatty(2) == 1
    /// The last three seconds.
    private var samples: [(time: ContinuousClock.Instant, bytes: UInt64)] = []
    private var nextPrint: ContinuousClock.Instant = .now + .seconds(1)

    mutating func show(_ label: String, done: UInt64, of total: UInt64, note: String? = nil) {
        let now: ContinuousClock.Instant = .now
        samples.removeAll { now - $0.time > .seconds(3) || $0.bytes > done }
        samples.append((now, done))
        let seconds: Double = (now - samples[0].time) / .seconds(1)
        let rate: Double = seconds > 0 ? Double(done - samples[0].bytes) / seconds : 0
        var parts: [String] = [
            label.printable, "\(total == 0 ? 100 : done * 100 / total)% of \(shown(bytes: total))",
        ]
        if rate >= 1 {
            let left: Double = min(Double(total - min(done, total)) / rate, 1e7).rounded(.up)
            parts += ["\(shown(bytes: UInt64(rate)))/s", "\(clock(Int64(left * 1e9))) left"]
        }
        let line: String = (parts + [note?.printable].compactMap(\.self)).joined(separator: " · ")
        if isLive {
            writeAll("\r\u{1b}[K\(line.prefix(columns: terminalWidth() - 1))".utf8, to: 2)
        } else if now >= nextPrint {
            nextPrint = now + .seconds(5)
            Terminal.log(line)
        }
    }

    func clear() { if isLive { writeAll("\r\u{1b}[K".utf8, to: 2) } }
}

/// A size in decimal units, such as `1.50 GB`.
func shown(bytes: UInt64) -> String {
    let exponent: Int = min((String(bytes).count - 1) / 3, 3)
    let value: Double = Double(bytes) / [1, 1e3, 1e6, 1e9][exponent]
    return "\(significant(value)) \(["B", "kB", "MB", "GB"][exponent])"
}
