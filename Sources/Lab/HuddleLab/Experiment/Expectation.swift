import Foundation
import MeshFaults

/// A claim about a metric, such as `rtt.p99 < 120ms during 5s..20s`.
struct Expectation: Sendable {
    private static let comparisons: [String: @Sendable (Double, Double) -> Bool] = [
        "==": { $0 == $1 }, "!=": { $0 != $1 }, "<": { $0 < $1 }, "<=": { $0 <= $1 },
        ">": { $0 > $1 }, ">=": { $0 >= $1 },
    ]

    let text: String
    let metric: Metric
    private var nodes: [Int] = []
    private var statistic: Statistic?
    private let comparison: @Sendable (Double, Double) -> Bool
    private var bound: Double = 0
    private var window: ClosedRange<Double>
    /// Whether a gauge must have the value at some time in the window, instead of throughout.
    private var isEventual: Bool = false
    /// Until when a gauge must then keep the value.
    private var holdsUntil: Double?

    init(
        _ place: JSON5,
        nodes names: NodeNames,
        timeline: Timeline,
        warmup: Double
    ) throws(FileError) {
        text = try place.text()
        window = warmup...Double.infinity
        let grammar: Regex = /([\w.]+?)(?:\((.+)\))?(?:\.(\w+))?\s*([=!<>]=|<|>)\s*(.+)/
        guard text.utf8.count <= 256, let match = text.wholeMatch(of: grammar),
            let comparison = Self.comparisons[String(match.4)]
        else { throw place.error("expected METRIC OPERATOR VALUE, such as \"rtt.p99 < 120ms\"") }
        self.comparison = comparison
        var name: String = match.1.lowercased()
        var suffix: String? = match.3?.lowercased()
        if let whole = suffix.map({ "\(name).\($0)" }), Statistic(rawValue: suffix ?? "") == nil,
            !Metric.all.contains(where: { $0.name == name })
        {
            (name, suffix) = (whole, nil)
        }
        guard let metric = Metric.all.first(where: { $0.name == name }) else {
            throw place.unknown("metric", name, among: Metric.all.map(\.name))
        }
        self.metric = metric
        try readStatistic(suffix, at: place)
        for node in match.2?.split(separator: ",", maxSplits: 1) ?? [] {
            guard !metric.name.hasPrefix("room.") else {
                throw place.error("\(name) takes no nodes")
            }
            nodes.append(try names.node(node.trimmingCharacters(in: .whitespaces), at: place))
        }
        let words: [String] = FaultUnits.joiningUnits(
            match.5.replacing("..", with: " .. ").split(whereSeparator: \.isWhitespace)
        )
        try readBound(words.first ?? "", at: place)
        try readWindow(Array(words.dropFirst()), timeline: timeline, at: place)
    }

    func check(_ all: [Sample]) -> Check {
        let samples: [Sample] = all.filter { metric.matches($0) && hasNodes($0) }
        guard metric.kind != .gauge else { return checkGauge(samples) }
        if metric.kind == .counter, let basis = metric.basis,
            !all.contains(where: { $0.metric == basis && hasNodes($0) && window.contains($0.time) })
        {
            return Check(text, passed: false, observed: "no samples")
        }
        let values: [Double] = samples.filter { window.contains($0.time) }.map(\.value).sorted()
        guard let value = statistic.map({ $0.value(ofSorted: values) }) ?? values.reduce(0, +)
        else {
            return Check(
                text,
                passed: false,
                observed: values.isEmpty ? "no samples" : "fewer than 1000 samples"
            )
        }
        let observed: String = Metric.text(value, of: "\(metric.name).\(statistic?.rawValue ?? "")")
        return Check(text, passed: comparison(value, bound), observed: observed)
    }

    private func hasNodes(_ sample: Sample) -> Bool {
        zip(nodes, [sample.from, sample.to]).allSatisfy { $0 == $1 }
    }

    private func checkGauge(_ samples: [Sample]) -> Check {
        let first: Int = samples.lastIndex { $0.time <= window.lowerBound } ?? 0
        var relevant: [Sample] = samples.dropFirst(first).filter {
            $0.time <= max(window.upperBound, holdsUntil ?? 0)
        }
        if holdsUntil != nil {
            relevant.removeFirst(relevant.lastIndex { $0.time <= window.upperBound } ?? 0)
        }
        let isAny: Bool = isEventual && holdsUntil == nil
        // The deciding sample is the first that satisfies `within`, or else the first that fails.
        guard
            let sample = relevant.first(where: { comparison($0.value, bound) == isAny })
                ?? relevant.last
        else { return Check(text, passed: false, observed: "no samples") }
        let since: String = Metric.text(max(sample.time, 0), of: "")
        let observed: String = "\(Metric.text(sample.value, of: metric.name)) since \(since) s"
        return Check(text, passed: comparison(sample.value, bound), observed: observed)
    }

    private mutating func readStatistic(_ name: String?, at place: JSON5) throws(FileError) {
        guard case .distribution(let usual) = metric.kind else {
            guard name == nil else { throw place.error("\(metric.name) takes no statistic") }
            return
        }
        statistic = name.map(Statistic.init) ?? usual
        guard statistic == nil else { return }
        guard let name else { throw place.error("add a statistic, as in \(metric.name).p99") }
        throw place.unknown("statistic", name, among: Statistic.allCases.map(\.rawValue))
    }

    private mutating func readBound(_ word: String, at place: JSON5) throws(FileError) {
        switch statistic == .count ? .count : metric.unit {
        case .milliseconds: bound = try place.seconds(word) * 1000
        case .bitsPerSecond: bound = try Double(place.quantity(word, FaultUnits.rate))
        case .bytes: bound = try Double(place.quantity(word, FaultUnits.size))
        case .percent: bound = try place.quantity(word, FaultUnits.probability) * 100
        case .count:
            guard let number = ["true": 1, "false": 0][word] ?? Double(word), number.isFinite else {
                throw place.error("expected a number without a unit, not '\(word)'")
            }
            bound = number
        }
    }

    private mutating func readWindow(
        _ words: [String],
        timeline: Timeline,
        at place: JSON5
    ) throws(FileError) {
        let keywords: [String] = words.map { $0.lowercased() }
        let holds: Bool = keywords.last == "holds" && metric.kind == .gauge
        switch (keywords.first, words.count - (holds ? 1 : 0)) {
        case (nil, _): break
        case ("at", 2) where keywords[1] == "end":
            if metric.kind == .gauge { window = Double.infinity...Double.infinity }
        case ("after", 2): window = try timeline.time(of: words[1], at: place)...Double.infinity
        case ("during", 4) where words[2] == "..":
            let (start, end): (Double, Double) = try (
                place.seconds(words[1]), place.seconds(words[3])
            )
            guard start < end else { throw place.error("the window must end after it starts") }
            window = start...end
        case ("within", let count) where count == 2 || count == 4 && keywords[2] == "of":
            let start: Double = count == 4 ? try timeline.time(of: words[3], at: place) : 0
            window = try start...(start + place.seconds(words[1]))
            isEventual = true
            let next: Double? = timeline.faults.first { $0.start > window.upperBound }?.start
            if holds { holdsUntil = next?.nextDown ?? .infinity }
        default:
            throw place.error(
                "after the value, use 'within 2s of ID.end', 'during 5s..20s', 'after ID.start' or 'at end'"
            )
        }
    }
}

/// The outcome of one expectation in one run.
package struct Check: Codable, Sendable {
    package let expectation: String
    package let passed: Bool
    package let observed: String

    init(_ expectation: String, passed: Bool, observed: String) {
        (self.expectation, self.passed, self.observed) = (expectation, passed, observed)
    }
}
