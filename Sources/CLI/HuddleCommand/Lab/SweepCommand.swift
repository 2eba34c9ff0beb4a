import Huddle
import HuddleConsole
import HuddleLab
import MeshFaults
import MeshWire

/// `huddle lab sweep`: compares both lanes over a matrix of loss and round-trip time.
enum SweepCommand {
    private static let columns: KeyValuePairs<String, String> = [
        "reliable p50": "reliable.rtt.p50", "p99": "reliable.rtt.p99", "p999": "reliable.rtt.p999",
        "fast p50": "fast.rtt.p50",
        "p99": "fast.rtt.p99", "p999": "fast.rtt.p999",
        "fast lost": "fast.loss", "dropped": "fast.dropped",
        "goodput": "bulk.goodput",
    ]

    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let duration: Duration = try invocation.duration("--duration") ?? .seconds(15)
        guard duration >= .seconds(1) else {
            throw .usage("--duration must be at least 1s", command: "lab")
        }
        func list(_ key: String, _ usual: String) throws(Failure) -> String {
            let values: [String] = (invocation.value("--\(key)") ?? usual).split(separator: ",").map
            {
                $0.filter { !$0.isWhitespace }
            }
            for value in values {
                do {
                    _ = try ConditionsParser("\(key) \(value)")
                } catch {
                    throw .usage("--\(key): \(error.reason.printable)", command: "lab")
                }
            }
            return RunDirectory.json(values)
        }
        let hasRates: Bool = invocation.has("--rate")
        // Latency is measured on the idle link first, and goodput in the last third.
        let idle: String = FaultUnits.text(.milliseconds(Int(duration.milliseconds * 2 / 3)))
        let text: String = try """
        { name: "sweep", duration: "\(FaultUnits.text(duration))", nodes: ["a", "b"],
          links: [{ rate: "10Mbit/s" }],
          workload: [
            { kind: "echo", lane: "reliable", rate: "50/s", for: "\(idle)" },
            { kind: "echo", lane: "fast", rate: "50/s", for: "\(idle)" },
            { kind: "bulk", at: "\(idle)" }],
          expect: ["reliable.missing == 0", "reliable.duplicates == 0"],
          matrix: { \(hasRates ? "rate: \(list("rate", ""))," : "")
            loss: \(list("loss", "0%,5%,20%")), rtt: \(list("rtt", "10ms,100ms")) } }
        """
        let experiment: Experiment
        do {
            experiment = try Experiment(parsing: text)
        } catch {
            throw .usage(error.message, command: "lab")
        }
        return try await ExperimentCommand.perform(experiment, invocation, describe: table)
    }

    private static func table(_ summary: ExperimentSummary) -> String {
        // A short sweep has too few samples for p999.
        let shown: [(key: String, value: String)] = columns.filter { column in
            column.key != "p999" || summary.runs.contains { $0.metrics[column.value] != nil }
        }
        var grid: Grid = Grid(
            summary.runs[0].parameters.map(\.key) + shown.map(\.key) + ["observations"]
        )
        for run in summary.runs {
            let failures: [String] =
                run.problems
                + run.expectations.filter { !$0.passed }.map {
                    "failed: \($0.expectation): \($0.observed)"
                }
            let observations: Int = run.expectations.compactMap(\.observations).min() ?? 0
            grid.add(
                run.parameters.map(\.value.printable)
                    + shown.map { Metric.text(run.metrics[$1], of: $1) } + ["\(observations)"]
                    + failures.map(\.printable)
            )
        }
        return grid.text + "\n"
            + Style.dim(
                "times are round trips; loss applies to each direction; lost includes dropped"
            )
    }
}
