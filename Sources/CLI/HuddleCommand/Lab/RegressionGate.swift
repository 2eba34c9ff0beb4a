import Huddle
import HuddleConsole
import HuddleLab
import MeshFaults
import MeshWire

/// Decides the outcome of `huddle lab diff --fail-over`.
struct RegressionGate {
    /// From the best to the worst.
    enum Outcome: String, Encodable { case within, inconclusive, over }

    /// One metric of one run or cell, in both results.
    struct Difference {
        let metric: String
        /// The first result's value or mean.
        let base: Double?
        /// The changes that fit the evidence; `nil` if nothing limits them.
        let interval: ClosedRange<Double>?
        /// Whether only one result has the metric.
        var isOneSided: Bool = false
    }

    /// A name of `--metrics`, which also selects the keys below it.
    private struct Choice {
        let name: String
        let isHigherBetter: Bool?

        func matches(_ key: String) -> Bool {
            [key, Metric.withoutFlow(key)].contains { "\($0).".hasPrefix("\(name).") }
        }
    }

    private let limit: Double
    private let isStrict: Bool
    private var choices: [Choice] = []

    /// Returns `nil` without `--fail-over`; `keys` are the metrics of both results.
    init?(_ invocation: Invocation, keys: Set<String>) throws(Failure) {
        guard let text = invocation.value("--fail-over") else {
            guard let option = ["--strict", "--metrics"].first(where: invocation.has) else {
                return nil
            }
            throw .usage("\(option) needs --fail-over PERCENT", command: "lab")
        }
        do {
            limit = try FaultUnits.probability(text, "--fail-over")
        } catch {
            throw .usage("\(error)", command: "lab")
        }
        isStrict = invocation.has("--strict")
        for item in invocation.value("--metrics")?.split(
            separator: ",",
            omittingEmptySubsequences: false
        ) ?? [] {
            let parts: [Substring] = item.lowercased().filter { !$0.isWhitespace }.split(
                separator: ":",
                maxSplits: 1
            )
            let choice: Choice = Choice(
                name: String(parts.first ?? ""),
                isHigherBetter: parts.dropFirst().first.flatMap {
                    ["higher": true, "lower": false][$0]
                }
            )
            guard parts.count < 2 || choice.isHigherBetter != nil else {
                throw .usage(
                    "--metrics: after a colon, say whether 'higher' or 'lower' is better",
                    command: "lab"
                )
            }
            guard keys.contains(where: choice.matches) else {
                throw .usage(
                    "--metrics: neither result has a metric '\(choice.name.printable)'",
                    hint: suggestion(for: choice.name, among: keys.sorted()).map {
                        "did you mean '\($0.printable)'?"
                    },
                    command: "lab"
                )
            }
            choices.append(choice)
        }
    }

    func judge(_ difference: Difference) -> Outcome {
        let choice: Choice? = choices.last { $0.matches(difference.metric) }
        guard choices.isEmpty || choice != nil else { return .within }
        guard !difference.isOneSided else { return .over }
        guard let interval = difference.interval, let base = difference.base else {
            return .inconclusive
        }
        let isHigherBetter: Bool? =
            choice?.isHigherBetter ?? (isStrict ? Metric.isHigherBetter(difference.metric) : nil)
        let margin: Double = limit * abs(base)
        let (lowest, highest): (Double, Double) = (
            isHigherBetter == false ? -.infinity : -margin,
            isHigherBetter == true ? .infinity : margin
        )
        if interval.lowerBound > highest || interval.upperBound < lowest { return .over }
        return interval.lowerBound >= lowest && interval.upperBound <= highest
            ? .within : .inconclusive
    }

    /// Judges a whole comparison; `doubt` says why its figures cannot show that nothing changed.
    func conclude(
        _ differences: [Difference],
        hasUnpairedRun: Bool,
        doubt: String?
    ) -> (outcome: Outcome, text: String, exitCode: Int32) {
        func names(_ outcome: Outcome) -> String? {
            let keys: [String] = Set(differences.filter { judge($0) == outcome }.map(\.metric))
                .sorted()
            return keys.isEmpty
                ? nil : (keys.prefix(6) + (keys.count > 6 ? ["…"] : [])).joined(separator: ", ")
        }
        if let cause = names(.over) ?? (hasUnpairedRun ? "a run has no counterpart" : nil) {
            return (.over, "over the limit: \(cause)", ExitCode.expectation)
        }
        let tooFew: String? = names(.inconclusive).map {
            "too few seeds to decide \($0); raise 'repeat'"
        }
        guard let cause = doubt ?? tooFew else {
            return (.within, "within the limit", ExitCode.success)
        }
        return (
            .inconclusive, "inconclusive: \(cause)" + (isStrict ? "" : " (--strict fails on this)"),
            isStrict ? ExitCode.expectation : ExitCode.success
        )
    }
}
