import Huddle
import HuddleConsole
import HuddleLab
import MeshFaults
import MeshWire

/// `huddle lab sweep`: compares both lanes, and TCP if asked, over a matrix of loss and round-trip time.
enum SweepCommand {
    private typealias Column = (title: String, key: String)

    private static let columns: [Column] = [
        ("reliable p50", "reliable.rtt.p50"), ("p99", "reliable.rtt.p99"),
        ("p999", "reliable.rtt.p999"),
        ("fast p50", "fast.rtt.p50"), ("p99", "fast.rtt.p99"), ("p999", "fast.rtt.p999"),
        ("fast lost", "fast.loss"), ("dropped", "fast.dropped"), ("goodput", "bulk.goodput"),
    ]
    private static let comparedColumns: [Column] = [
        ("reliable p50", "reliable.rtt.p50"), ("p99", "reliable.rtt.p99"),
        ("TCP p50", "tcp.rtt.p50"), ("p99", "tcp.rtt.p99"),
        ("fast p50", "fast.rtt.p50"), ("p99", "fast.rtt.p99"), ("fast lost", "fast.loss"),
        ("goodput", "bulk.goodput"), ("TCP goodput", "tcp.goodput"),
    ]

    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let tcp: String? = try tcpKeys(invocation)
        let duration: Duration =
            try invocation.duration("--duration") ?? .seconds(tcp == nil ? 15 : 20)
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
        func time(_ share: Int, of whole: Int) -> String {
            FaultUnits.text(
                .milliseconds(Int(duration.milliseconds * Double(share) / Double(whole)))
            )
        }
        // Latency is measured on the idle link first, and then each transfer has the link to itself.
        // TCP's comes first, because it has little left to send when its time is over.
        let idle: String = tcp == nil ? time(2, of: 3) : time(1, of: 2)
        let rival: String? = tcp.map {
            """
            { kind: "echo", \($0), rate: "50/s", for: "\(idle)" },
            { kind: "bulk", \($0), at: "\(idle)", for: "\(time(9, of: 40))" },
            """
        }
        let text: String = try """
        { name: "sweep", duration: "\(FaultUnits.text(duration))", nodes: ["a", "b"],
          links: [{ rate: "10Mbit/s" }],
          workload: [
            { kind: "echo", lane: "reliable", rate: "50/s", for: "\(idle)" },
            { kind: "echo", lane: "fast", rate: "50/s", for: "\(idle)" },
            \(rival ?? "")
            { kind: "bulk", at: "\(tcp == nil ? idle : time(31, of: 40))" }],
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

    /// Returns the keys of a workload that `--compare` asks for.
    private static func tcpKeys(_ invocation: Invocation) throws(Failure) -> String? {
        guard let value = invocation.value("--compare") else { return nil }
        guard let match = value.lowercased().wholeMatch(of: /tcp(?::([a-z][a-z0-9_]{0,14}))?/)
        else {
            throw .usage(
                "--compare takes tcp, or tcp:NAME for a congestion control such as cubic",
                command: "lab"
            )
        }
        return #"lane: "tcp""# + (match.1.map { #", congestion: "\#($0)""# } ?? "")
    }

    private static func table(_ summary: ExperimentSummary) -> String {
        let tcp: String? = summary.runs[0].congestionControl
        // A short sweep has too few samples for p999.
        let shown: [Column] = (tcp == nil ? columns : comparedColumns).filter { column in
            column.title != "p999" || summary.runs.contains { $0.metrics[column.key] != nil }
        }
        var grid: Grid = Grid(
            summary.runs[0].parameters.map(\.key) + shown.map(\.title) + ["observations"]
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
                    + shown.map { cell($0.key, of: run) } + ["\(observations)"]
                    + failures.map(\.printable)
            )
        }
        return grid.text + "\n"
            + Style.dim(
                "times are round trips; loss applies to each direction; lost includes dropped"
                    + (tcp.map { "; TCP's congestion control is \($0)" } ?? "")
            )
    }

    /// Marks a time that is only a lower bound, because some messages never arrived.
    private static func cell(_ key: String, of run: RunResult) -> String {
        let metric: String = key.split(separator: ".").dropLast().joined(separator: ".")
        return (run.metrics["\(metric).unfinished"] == nil ? "" : "≥ ")
            + Metric.text(run.metrics[key], of: key)
    }
}
