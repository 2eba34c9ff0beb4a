import DaemonSimulator
import Huddle
import HuddleClient
import HuddleConsole
import MeshConsensus
import MeshFaults
import MeshSimulator
import MeshWire

/// `huddle sim` with whole daemons; a process has one virtual clock, so its seeds run one after another.
enum SimDaemon {
    enum Layer: String { case daemon, office, apps, merges }

    @MainActor
    static func run(_ layer: Layer, _ options: SimOptions) async throws(Failure) -> Int32 {
        let sizes: ClosedRange<Int> =
            switch layer {
            case .apps: AppsRun.nodeCounts
            case .merges: MergesRun.nodeCounts
            case .daemon, .office: DaemonRun.nodeCounts
            }
        guard options.nodes.map(sizes.contains) != false,
            options.scenarios.isEmpty, options.script == nil, !options.explores,
            !options.showsFigures
        else {
            throw .usage(
                "--layer \(layer) takes --seeds or --replay, with --time, --policy and \(sizes.lowerBound) to \(sizes.upperBound) --nodes",
                command: "sim"
            )
        }
        guard layer != .office || options.nodes == nil && options.time == nil else {
            throw .usage(
                "--layer office draws its machines and lasts a week, so it takes neither --nodes nor --time",
                command: "sim"
            )
        }
        var (count, failures): (Int, Int) = (0, 0)
        for seed in options.replay.map({ $0...$0 }) ?? options.seeds {
            let report: DaemonRun.Report
            do {
                report = try await run(seed, layer, options)
            } catch {
                throw Failure("system", "seed \(seed) cannot run: \(error)")
            }
            print(options.isJSON ? json(report).description : text(report, layer, options))
            (count, failures) = (count + 1, failures + (report.violation == nil ? 0 : 1))
            if failures > 0, options.endsAtFailure { break }
        }
        if !options.isJSON, options.replay == nil {
            print(
                "\(count) seeds, \(failures == 0 ? "every invariant held" : "\(failures) failed")"
            )
        }
        return failures == 0 ? ExitCode.success : 1
    }

    private static func run(
        _ seed: UInt64,
        _ layer: Layer,
        _ options: SimOptions
    ) async throws -> DaemonRun.Report {
        let trace: (@Sendable (String) -> Void)? =
            options.replay == nil ? nil : { @Sendable in print($0) }
        let policy: Huddle.PartitionPolicy? = policy(of: options)
        switch layer {
        case .daemon:
            return try await DaemonRun(
                seed: seed,
                nodes: options.nodes,
                duration: options.time,
                policy: policy
            )
            .run(trace: trace)
        case .office: return try await OfficeRun(seed: seed, policy: policy).run(trace: trace)
        case .merges:
            return try await MergesRun(
                seed: seed,
                nodes: options.nodes,
                duration: options.time,
                policy: policy
            ).run(trace: trace)
        case .apps:
            return try await AppsRun(
                seed: seed,
                nodes: options.nodes,
                duration: options.time,
                policy: policy
            )
            .run(trace: trace)
        }
    }

    private static func policy(of options: SimOptions) -> Huddle.PartitionPolicy? {
        switch options.policy {
        case nil: nil
        case .available: .available
        case .majority(let survivor): .majority(survivor: survivor)
        }
    }

    private static func text(
        _ report: DaemonRun.Report,
        _ layer: Layer,
        _ options: SimOptions
    ) -> String {
        let line: String =
            "seed \(report.seed)  \(report.violation == nil ? "ok" : "FAILED")  "
            + "trace \(hexadecimal(report.trace))  n=\(report.nodes)  "
            + "\(report.simulated.components.seconds) s  \(report.checks) checks"
        guard let (rule, detail) = report.violation else { return line }
        let nodes: String = options.nodes.map { " --nodes \($0)" } ?? ""
        let time: String = options.time.map { " --time \(FaultUnits.text($0))" } ?? ""
        let policy: String =
            switch policy(of: options) {
            case nil: ""
            case .majority(_?): " --policy survivor"
            case let policy?: " --policy \(policy.word)"
            }
        return """
            \(line)
              seed \(report.seed) breaks the invariant: \(rule)
              seen: \(detail)
              commit: \(SourceCommit.name)
              replay it: huddle sim --replay \(report.seed)\(nodes)\(time)\(policy) --layer \(layer)
            """
    }

    private static func json(_ report: DaemonRun.Report) -> JSON {
        .record([
            "seed": Int64(exactly: report.seed).map(JSON.integer) ?? .number(Double(report.seed)),
            "ok": .bool(report.violation == nil),
            "trace": .string(hexadecimal(report.trace)),
            "nodes": .count(report.nodes),
            "simulatedSeconds": .number(report.simulated.milliseconds / 1000),
            "checks": .count(report.checks),
            "invariant": report.violation.map { .string($0.rule) },
            "seen": report.violation.map { .string($0.detail) },
        ])
    }
}
