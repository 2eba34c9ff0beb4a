import HuddleConsole

/// What a run shows about the quantity in one expectation.
///
/// - A failover, rejoin, transfer, write or reliable message that does not finish took at least as
///   long as it waited, with no upper limit. It fails a percentile that it could change, and may or
///   may not add to `count`.
/// - A message or write has no time if its node stops while it is in flight, or is down when it is
///   due. In flight means at most 1 s longer than the slowest that succeeded.
/// - A lost fast message counts in `fast.loss`, and has no time.
/// - `reliable.missing` has no observation if no reliable message arrives or goes missing.
/// - A goodput must hold for each transfer.
/// - The final `state` metrics have none if no write is acknowledged or no replica is left, and
///   `state.divergent` needs two replicas.
struct Evidence {
    /// The number of messages, writes, replicas or views that were examined.
    private(set) var observations: Int = 0
    /// The values that the quantity may have; more than one if something did not finish or is in doubt.
    private(set) var values: ClosedRange<Double>?
    private(set) var text: String = "no samples"

    init(
        for expectation: Expectation,
        in samples: [Sample],
        observedUntil: Double,
        duration: Double
    ) {
        let window: Window = expectation.window
        guard window.isCovered(until: observedUntil, duration: duration) else {
            text =
                observedUntil < duration
                ? "no node ran after \(significant(observedUntil)) s"
                : "the window is not within the run of \(significant(duration)) s"
            return
        }
        let metric: Metric = expectation.metric
        let own: [Sample] = samples.filter { metric.matches($0) && expectation.selects($0) }
        guard metric.kind != .gauge else {
            readGauge(window.states(of: own), for: expectation)
            return
        }
        let selected: [Sample] = own.filter(window.contains)
        func weight(of names: [String]) -> Int {
            samples.filter {
                names.contains($0.metric) && expectation.selects($0) && window.contains($0)
            }
            .totalWeight
        }
        switch metric.basis(of: expectation.statistic) {
        case .own: observations = selected.totalWeight
        case .samples(let names): observations = weight(of: names)
        case .views:
            observations =
                window.states(of: samples.filter { $0.metric == "room.members" }).totalWeight
        }
        if observations > 0 { summarize(selected, for: expectation) }
        if metric.name == "fast.loss", case let dropped = weight(of: ["fast.dropped"]), dropped > 0
        {
            text += ", \(dropped) dropped by a sender"
        }
    }

    private mutating func summarize(_ samples: [Sample], for expectation: Expectation) {
        let unfinished: Int = samples.count(where: \.isUnfinished)
        let statistic: Statistic? = expectation.statistic
        let low: Double?
        let high: Double?
        if statistic == .count {
            (low, high) = (Double(samples.count - unfinished), Double(samples.count))
        } else if let statistic, expectation.metric.isGoodput {
            // A mean over all transfers would hide one that starves.
            let each: [Double] = Dictionary(grouping: samples) {
                [$0.flow, "\($0.from ?? 0) \($0.to ?? 0)"]
            }
            .values.compactMap { statistic.value(ofSorted: $0.map(\.value).sorted()) }
            low = each.min()
            high = each.max()
        } else if let statistic {
            low = statistic.value(ofSorted: samples.map(\.value).sorted())
            high = statistic.value(ofSorted: samples.map(\.values.upperBound).sorted())
        } else {
            low = samples.reduce(0) { $0 + $1.value }
            high = low
        }
        guard let low, let high else {
            text = "fewer than 1000 samples"
            return
        }
        values = low...high
        text =
            (high.isFinite ? "" : "at least ")
            + Metric.text(low, of: "\(expectation.metric.name).\(statistic?.rawValue ?? "")")
            + (expectation.metric.isGoodput && high > low
                ? " to \(Metric.text(high, of: expectation.metric.name))" : "")
            + (unfinished > 0 ? ", \(unfinished) unfinished" : "")
    }

    /// Takes the deciding state: the first that satisfies `within`, or else the first that fails.
    private mutating func readGauge(_ states: [Sample], for expectation: Expectation) {
        let isOnce: Bool = expectation.window.demand == .once
        let deciding: Sample? = states.first {
            Check.passes(expectation, values: $0.values, observations: $0.weight) == isOnce
        }
        guard let state = deciding ?? states.last else { return }
        let since: String = "since \(significant(state.time)) s"
        guard state.weight > 0 else {
            text = "no node had a view \(since)"
            return
        }
        (observations, values) = (states.totalWeight, state.values)
        let limit: String = state.limit.map { " to \(significant($0))" } ?? ""
        text = "\(significant(state.value))\(limit) \(since)"
    }
}

/// The outcome of one expectation in one run.
package struct Check: Codable, Sendable {
    package let expectation: String
    package let passed: Bool
    package let observed: String
    /// How many observations the outcome rests on; older results do not say.
    package let observations: Int?
    /// The last lines of a program that failed.
    package var output: [String]?
    /// Why it failed, without what differs between runs with the same failure.
    var cause: String = ""
    /// Whether a command failed before it had done anything, which points to a mistake in the file.
    var isAtStart: Bool = false
    /// The operations that a built-in checker has found to contradict each other.
    var witness: [ClientOperation] = []

    private enum CodingKeys: CodingKey { case expectation, passed, observed, observations, output }
}

extension Check {
    init(_ expectation: Expectation, evidence: Evidence) {
        self.expectation = expectation.text
        passed = Self.passes(
            expectation,
            values: evidence.values,
            observations: evidence.observations
        )
        (observed, observations) = (evidence.text, evidence.observations)
        cause = evidence.values == nil ? "no evidence" : ""
    }

    /// The rule for every verdict: something was observed, and every value that is consistent with it
    /// satisfies the comparison.
    fileprivate static func passes(
        _ expectation: Expectation,
        values: ClosedRange<Double>?,
        observations: Int
    ) -> Bool {
        guard observations > 0, let values else { return false }
        let bound: Double = expectation.bound
        return switch expectation.comparison {
        case .equal: values == bound...bound
        case .unequal: !values.contains(bound)
        case .less: values.upperBound < bound
        case .atMost: values.upperBound <= bound
        case .greater: values.lowerBound > bound
        case .atLeast: values.lowerBound >= bound
        }
    }

    /// The number of observations in words.
    package var support: String {
        observations.map { $0 == 1 ? "1 observation" : "\($0) observations" } ?? ""
    }
}

extension [Sample] {
    fileprivate var totalWeight: Int { reduce(0) { $0 + $1.weight } }
}
