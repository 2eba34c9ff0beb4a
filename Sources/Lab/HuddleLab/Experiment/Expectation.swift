import Foundation
import MeshFaults

/// A claim about a metric, such as `rtt.p99 < 120ms during 5s..20s`.
struct Expectation: Sendable {
    enum Comparison: String {
        case equal = "=="
        case unequal = "!="
        case less = "<"
        case atMost = "<="
        case greater = ">"
        case atLeast = ">="
    }

    let text: String
    let metric: Metric
    let comparison: Comparison
    let window: Window
    private(set) var statistic: Statistic?
    private(set) var bound: Double = 0
    private var nodes: [Int] = []
    private var flow: String?

    init(
        _ place: JSON5,
        nodes names: NodeNames,
        flows: [String],
        timeline: Timeline,
        warmup: Double
    ) throws(FileError) {
        text = try place.text()
        let grammar: Regex = /([\w.]+?)(?:\((.+)\))?(?:\.(\w+))?\s*([=!<>]=|<|>)\s*(.+)/
        guard text.utf8.count <= 256, let match = text.wholeMatch(of: grammar),
            let comparison = Comparison(rawValue: String(match.4))
        else { throw place.error("expected METRIC OPERATOR VALUE, such as \"rtt.p99 < 120ms\"") }
        self.comparison = comparison
        var name: String = match.1.lowercased()
        var suffix: String? = match.3?.lowercased()
        if let whole = suffix.map({ "\(name).\($0)" }), Statistic(rawValue: suffix ?? "") == nil,
            Metric.named(name) == nil
        {
            (name, suffix) = (whole, nil)
        }
        guard let metric = Metric.named(name) else {
            throw place.unknown("metric", name, among: Metric.all.map(\.name) + ["program.NAME"])
        }
        self.metric = metric
        let words: [String] = FaultUnits.joiningUnits(
            match.5.replacing("..", with: " .. ").split(whereSeparator: \.isWhitespace)
        )
        window = try Window(
            Array(words.dropFirst()),
            isGauge: metric.kind == .gauge,
            timeline: timeline,
            warmup: warmup,
            at: place
        )
        try readStatistic(suffix, at: place)
        var selectors: Substring = match.2 ?? ""
        if let first = selectors.split(separator: ",").first,
            case let word = first.trimmingCharacters(in: .whitespaces), flows.contains(word)
        {
            flow = word
            selectors = selectors[first.endIndex...].dropFirst()
        }
        if match.2 != nil, metric.family == "room" { throw place.error("\(name) takes no nodes") }
        for node in selectors.split(separator: ",", maxSplits: 1) {
            nodes.append(
                try names.node(node.trimmingCharacters(in: .whitespaces), at: place, or: flows)
            )
        }
        try readBound(words.first ?? "", at: place)
    }

    /// Whether a sample has the flow and the nodes that the expectation names.
    func selects(_ sample: Sample) -> Bool {
        (flow == nil || flow == sample.flow)
            && zip(nodes, [sample.from, sample.to]).allSatisfy { $0 == $1 }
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
}
