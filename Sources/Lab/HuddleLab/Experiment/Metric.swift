import Foundation
import HuddleConsole

/// A quantity that a run measures.
package struct Metric: Sendable {
    enum Kind: Equatable {
        /// Samples, which a statistic summarizes; some have an obvious one.
        case distribution(Statistic? = nil)
        /// Samples that are summed.
        case counter
        /// A value that holds until its next sample.
        case gauge
    }

    enum Unit: String {
        case milliseconds = "ms"
        case bitsPerSecond = "bit/s"
        case bytes = "B"
        case percent = "%"
        case count = ""
    }

    /// The observations that a value rests on.
    enum Basis {
        /// The metric's own samples.
        case own
        /// The samples of these metrics, which make a count of zero a measurement.
        case samples([String])
        /// The views of the running nodes.
        case views
    }

    static let all: [Metric] =
        [
            "rtt", "reliable.rtt", "fast.rtt", "reliable.latency", "fast.age", "state.latency",
            "bulk.time", "failover.time", "rejoin.time", "tcp.rtt", "tcp.latency", "tcp.time",
            "queue.delay",
        ].map { Metric(name: $0, kind: .distribution(), unit: .milliseconds) }
        + [
            "reliable.sent", "reliable.delivered", "reliable.missing", "reliable.duplicates",
            "reliable.out_of_order", "fast.sent", "fast.delivered", "fast.dropped",
            "state.writes", "state.acked",
            "state.lost_writes", "state.conflicts", "state.divergent", "room.view_changes",
            "tcp.sent", "tcp.delivered", "tcp.missing", "queue.drops", "queue.marks",
        ].map { Metric(name: $0, kind: .counter, unit: .count) } + [
            Metric(name: "fast.loss", kind: .distribution(.mean), unit: .percent),
            Metric(name: "room.components", kind: .gauge, unit: .count),
            Metric(name: "room.members", kind: .gauge, unit: .count),
        ] + transfers

    private static let transfers: [Metric] = ["bulk", "tcp"].flatMap { family in
        [
            Metric(name: "\(family).goodput", kind: .distribution(.mean), unit: .bitsPerSecond),
            Metric(name: "\(family).bytes", kind: .counter, unit: .bytes),
            Metric(name: "\(family).hash_ok", kind: .distribution(.min), unit: .count),
        ]
    }

    let name: String
    let kind: Kind
    let unit: Unit

    /// The part of the name before its dot.
    var family: String { String(name.prefix { $0 != "." }) }

    var isGoodput: Bool { unit == .bitsPerSecond }

    /// Returns a key of a result without the flow that it may name, as in `tcp.goodput(cubic)`.
    package static func withoutFlow(_ key: String) -> String {
        guard let start = key.firstIndex(of: "("), let end = key.lastIndex(of: ")"), start < end
        else { return key }
        return String(key[..<start] + key[end...].dropFirst())
    }

    /// Returns the unit in which a key's values are plotted, and the factor that leads there.
    static func plotUnit(of key: String) -> (scale: Double, name: String) {
        unit(of: key) == .bitsPerSecond ? (1e-6, "Mbit/s") : (1, unit(of: key).rawValue)
    }

    private static func unit(of key: String) -> Unit {
        all.first { "\(withoutFlow(key)).".hasPrefix("\($0.name).") }?.unit ?? .count
    }

    /// Returns a built-in metric, or that of a program's samples.
    static func named(_ name: String) -> Metric? {
        guard name.hasPrefix("program.") else { return all.first { $0.name == name } }
        let own: Substring = name.dropFirst("program.".count)
        let isValid: Bool =
            (1...64).contains(own.count)
            && own.allSatisfy { $0.isASCII && ($0.isLowercase || $0.isNumber || $0 == "_") }
        return isValid ? Metric(name: name, kind: .distribution(), unit: .count) : nil
    }

    func basis(of statistic: Statistic?) -> Basis {
        switch (name, statistic) {
        case ("room.view_changes", _), ("failover.time", .count), ("rejoin.time", .count): .views
        case ("reliable.missing", _): .samples(["reliable.delivered", "reliable.missing"])
        case ("reliable.duplicates", _), ("reliable.out_of_order", _):
            .samples(["reliable.delivered"])
        case ("reliable.delivered", _), ("reliable.rtt", .count), ("reliable.latency", .count):
            .samples(["reliable.sent"])
        case ("fast.delivered", _), ("fast.dropped", _), ("fast.rtt", .count), ("fast.age", .count):
            .samples(["fast.sent"])
        case ("tcp.missing", _): .samples(["tcp.delivered", "tcp.missing"])
        case ("tcp.delivered", _), ("tcp.rtt", .count), ("tcp.latency", .count):
            .samples(["tcp.sent"])
        case ("rtt", .count): .samples(["reliable.sent", "fast.sent", "tcp.sent"])
        case ("queue.drops", _), ("queue.marks", _): .samples(["queue.delay"])
        case ("state.acked", _): .samples(["state.writes"])
        default: .own
        }
    }

    func matches(_ sample: Sample) -> Bool {
        sample.metric == name
            || name == "rtt" && ["reliable.rtt", "fast.rtt", "tcp.rtt"].contains(sample.metric)
    }

    /// Returns zero for the counts that a result omits when they are zero.
    package static func valueIfOmitted(_ key: String) -> Double? {
        key.hasSuffix(".unfinished")
            || ["fast.dropped", "queue.drops", "queue.marks"].contains(withoutFlow(key)) ? 0 : nil
    }

    /// Returns whether a higher value of a key is better, or `nil` if only the user knows.
    package static func isHigherBetter(_ key: String) -> Bool? {
        let benefits: [String] = [
            "bulk.goodput", "bulk.bytes", "bulk.hash_ok", "reliable.delivered", "fast.delivered",
            "state.acked",
            "room.members", "reliable.sent", "fast.sent", "state.writes", "tcp.goodput",
            "tcp.bytes",
            "tcp.hash_ok", "tcp.sent", "tcp.delivered",
        ]
        return key.hasPrefix("program.") ? nil : benefits.contains(withoutFlow(key))
    }

    /// Formats the value of a key such as `fast.rtt.p99`.
    package static func text(_ value: Double?, of key: String) -> String {
        guard let value else { return "-" }
        let unit: Unit = unit(of: key)
        // A result file may hold any number.
        guard abs(value) < 1e18 else { return "\(value)" }
        // A program chooses its own scale.
        if key.hasPrefix("program."), value != value.rounded() {
            return String(format: abs(value) < 1000 ? "%.4g" : "%.0f", value)
        }
        if key.hasSuffix(".unfinished") { return significant(value) }
        if unit == .bitsPerSecond { return "\(significant(value / 1e6)) Mbit/s" }
        let isCount: Bool = unit == .count || key.hasSuffix(".count")
        return significant(value) + (isCount ? "" : " \(unit.rawValue)")
    }
}

/// A summary of samples; percentiles use the nearest rank.
package enum Statistic: String, CaseIterable, Sendable {
    case min, p50, p90, p95, p99, p999, max, mean, count

    /// Returns `nil` if there are too few samples.
    package func value(ofSorted samples: [Double]) -> Double? {
        guard self != .count else { return Double(samples.count) }
        guard samples.count >= (self == .p999 ? 1000 : 1) else { return nil }
        let permille: [Statistic: Int] = [
            .p50: 500, .p90: 900, .p95: 950, .p99: 990, .p999: 999, .max: 1000,
        ]
        if let share = permille[self] { return samples[(samples.count * share + 999) / 1000 - 1] }
        return self == .min ? samples[0] : samples.reduce(0, +) / Double(samples.count)
    }
}

/// One measurement; `time` is in seconds since the start of the run.
struct Sample: Sendable {
    let time: Double
    let metric: String
    let value: Double
    var from: Int?
    var to: Int?
    /// The name of its workload or bottleneck.
    var flow: String?
    /// The most that the value may be, if it is not exact; infinite for a time that never ended.
    var limit: Double?
    /// The number of observations behind the value.
    var weight: Int = 1
    /// The start of what was measured, if that spans the time until `time`.
    var since: Double?

    var values: ClosedRange<Double> { value...max(value, limit ?? value) }
    var isUnfinished: Bool { limit == .infinity }

    /// The sample as the time so far of something that did not finish.
    var unfinished: Sample {
        var sample: Sample = self
        sample.limit = .infinity
        return sample
    }
}
