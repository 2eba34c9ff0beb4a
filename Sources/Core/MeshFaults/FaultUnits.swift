import MeshWire

/// The quantities of fault texts and how they are written (`60-lab.md` §2.1).
package enum FaultUnits {
    private static let times: [String: Double] = [
        "ns": 1, "us": 1e3, "µs": 1e3, "μs": 1e3, "usec": 1e3, "usecs": 1e3, "ms": 1e6,
        "msec": 1e6, "msecs": 1e6, "s": 1e9, "sec": 1e9, "secs": 1e9, "min": 60e9, "h": 3600e9,
    ]
    /// Units with a capital letter must match exactly, because the case tells bits from bytes.
    private static let rates: [String: Double] = [
        "bit/s": 1, "kbit/s": 1e3, "mbit/s": 1e6, "gbit/s": 1e9,
        "bit": 1, "kbit": 1e3, "mbit": 1e6, "gbit": 1e9,
        "kibit": 1024, "mibit": 1_048_576, "gibit": 1_073_741_824,
        "Kb/s": 1e3, "Mb/s": 1e6, "Gb/s": 1e9,
        "B/s": 8, "kB/s": 8e3, "KB/s": 8e3, "MB/s": 8e6, "GB/s": 8e9,
    ]
    private static let ambiguousRates: [String] = [
        "bps", "kbps", "mbps", "gbps", "b/s", "kb/s", "mb/s", "gb/s",
    ]
    private static let sizes: [String: Double] = [
        "b": 1, "kb": 1e3, "mb": 1e6, "kib": 1024, "mib": 1_048_576,
    ]

    /// Whether `word` is the unit of some quantity.
    package static func isUnit(_ word: some StringProtocol) -> Bool {
        let word: String = word.lowercased()
        return (times[word] ?? rates[word] ?? sizes[word]) != nil || ambiguousRates.contains(word)
            || word == "%" || word == "pkt"
    }

    /// Joins each number to a unit that follows it as a separate word.
    package static func joiningUnits(_ words: [Substring]) -> [String] {
        words.reduce(into: []) { result, word in
            if result.last?.last?.isNumber == true, isUnit(word) {
                result[result.count - 1] += word
            } else {
                result.append(String(word))
            }
        }
    }

    /// A time with its unit, `40ms` or `1.5s`; at most 24 h.
    package static func time(_ text: String, _ key: String) throws(FaultSyntaxError) -> Duration {
        try requireUnit(text, key, choices: ["ms", "us", "s"])
        let nanoseconds = try number(text, key, times, "a time such as 40ms")
        guard nanoseconds <= 86_400e9 else {
            throw FaultSyntaxError(key: key, reason: "`\(text)` is over 24h")
        }
        return .nanoseconds(whole(nanoseconds))
    }

    /// A share in percent, `0.5%`; a number above 1 cannot be a fraction, so it needs no sign.
    package static func probability(
        _ text: String,
        _ key: String
    ) throws(FaultSyntaxError) -> Double {
        if let bare = bareNumber(text), bare > 0, bare <= 1 {
            throw FaultSyntaxError(
                key: key,
                reason: "`\(text)` is ambiguous without a unit; write \(percent(bare)) or \(text)%"
            )
        }
        let value = try number(text, key, ["%": 1, "": 1], "a percentage such as 2%")
        guard value <= 100 else {
            throw FaultSyntaxError(key: key, reason: "`\(text)` is over 100%")
        }
        return value / 100
    }

    /// A rate in bits or bytes per second, decimal; above zero.
    package static func rate(_ text: String, _ key: String) throws(FaultSyntaxError) -> Int64 {
        let unit: String = String(text.drop { $0.isNumber || $0 == "." })
        guard rates[unit] != nil || !ambiguousRates.contains(unit.lowercased()) else {
            throw FaultSyntaxError(
                key: key,
                reason: "`\(unit)` means bytes to tc and bits to other tools; write Mbit/s or MB/s"
            )
        }
        try requireUnit(text, key, choices: ["Mbit/s", "kbit/s", "bit/s"])
        let value = try number(text, key, rates, "a rate such as 10Mbit/s")
        guard value >= 1, value <= 1e12 else {
            throw FaultSyntaxError(
                key: key,
                reason: "`\(text)` is below 1bit/s; use `down` to block the link"
            )
        }
        return whole(value)
    }

    /// A size in bytes, at most 64 MiB; a whole number needs no unit.
    package static func size(_ text: String, _ key: String) throws(FaultSyntaxError) -> Int {
        if text.contains(".") { try requireUnit(text, key, choices: ["kB", "MB"]) }
        let spelled: String = bareNumber(text) == nil ? text : text + "B"
        let value = try number(spelled, key, sizes, "a size such as 1280B")
        guard value <= 67_108_864 else {
            throw FaultSyntaxError(key: key, reason: "`\(text)` is over 64MiB")
        }
        return Int(whole(value))
    }

    /// A queue limit: a size, a number of datagrams (`25pkt`) or a time.
    static func queue(_ text: String, _ key: String) throws(FaultSyntaxError) -> QueueLimit {
        try requireUnit(text, key, choices: ["pkt", "B", "ms"])
        if text.lowercased().hasSuffix("pkt") {
            let count = try number(text, key, ["pkt": 1], "a number of datagrams such as 25pkt")
            guard count >= 1, count <= 100_000 else {
                throw FaultSyntaxError(key: key, reason: "`\(text)` must be from 1pkt to 100000pkt")
            }
            return .packets(Int(count))
        }
        if text.lowercased().hasSuffix("b") { return .bytes(try size(text, key)) }
        return .time(try time(text, key))
    }

    /// A plain number within `range`.
    static func count(
        _ text: String,
        _ key: String,
        in range: ClosedRange<Double>
    ) throws(FaultSyntaxError) -> Double {
        guard let value = Double(text), range.contains(value) else {
            let low = Int(range.lowerBound)
            let high = Int(range.upperBound)
            throw FaultSyntaxError(
                key: key,
                reason: "`\(text)` is not a number from \(low) to \(high)"
            )
        }
        return value
    }

    /// The time in the largest unit that shows it whole.
    package static func text(_ time: Duration) -> String {
        let nanoseconds = time.wholeNanoseconds
        for (unit, size) in [("s", Int64(1_000_000_000)), ("ms", 1_000_000), ("us", 1000)]
        where nanoseconds % size == 0 {
            return "\(nanoseconds / size)\(unit)"
        }
        return "\(nanoseconds)ns"
    }

    /// The share in percent, without a needless fraction.
    package static func percent(_ probability: Double) -> String {
        guard (0...1).contains(probability) else { return "\(probability * 100)%" }
        // Ten digits after the point bring the same double back in all but the last bits, and show
        // no 7.000000000000001 %.
        let scaled = Double(whole(probability * 1e12)) / 1e10
        return scaled == Double(Int(scaled)) ? "\(Int(scaled))%" : "\(scaled)%"
    }

    /// The nearest whole number of one that is not negative and far below 2^63; `rounded()` would
    /// need the C mathematics library, which this layer does not link.
    private static func whole(_ value: Double) -> Int64 { Int64(value + 0.5) }

    /// Returns the value of a text that has only digits and a decimal point.
    private static func bareNumber(_ text: String) -> Double? {
        text.allSatisfy { $0.isASCII && ($0.isNumber || $0 == ".") } ? Double(text) : nil
    }

    /// Throws for a bare number other than zero, and offers it with each of `choices`.
    private static func requireUnit(
        _ text: String,
        _ key: String,
        choices: [String]
    ) throws(FaultSyntaxError) {
        guard let bare = bareNumber(text), bare != 0 else { return }
        let spellings: String = choices.map { text + $0 }.joined(separator: " or ")
        throw FaultSyntaxError(
            key: key,
            reason: "`\(text)` is ambiguous without a unit; write \(spellings)"
        )
    }

    private static func number(
        _ text: String,
        _ key: String,
        _ units: [String: Double],
        _ wanted: String
    ) throws(FaultSyntaxError) -> Double {
        let digits = text.prefix { $0.isASCII && ($0.isNumber || $0 == ".") }
        let unit = String(text.dropFirst(digits.count))
        if unit.isEmpty, Double(digits) == 0 { return 0 }
        guard let value = Double(digits), let size = units[unit] ?? units[unit.lowercased()] else {
            throw FaultSyntaxError(key: key, reason: "`\(text)` is not \(wanted)")
        }
        return value * size
    }
}
