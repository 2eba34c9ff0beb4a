import Foundation
import Huddle
import HuddleClient
import HuddleConsole
import HuddleLab

/// `huddle lab run`: performs an experiment, prints its outcome and writes its results.
enum ExperimentCommand {
    static let ownSocketsNote: String =
        "only Huddle's traffic was impaired; --backend namespaces includes the programs' own sockets"

    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let experiment: Experiment = try ExperimentFile.read(invocation.operands[1])
        return try await perform(experiment, invocation) {
            $0.runs.map(text).joined(separator: "\n\n")
        }
    }

    /// Applies the options of `invocation` to the experiment, runs it, and returns the exit code.
    static func perform(
        _ given: Experiment,
        _ invocation: Invocation,
        describe: (ExperimentSummary) -> String
    ) async throws(Failure) -> Int32 {
        var experiment: Experiment = given
        let hosts: RemoteHosts? = try apply(invocation, to: &experiment)
        guard invocation.has("--out") || !invocation.has("--pcap") else {
            throw .usage("--pcap needs --out DIR for its files", command: "lab")
        }
        let directory: RunDirectory? = invocation.value("--out").map(RunDirectory.init)
        try directory?.prepare()
        let replay: [String] =
            ["huddle", "lab"] + invocation.operands
            + invocation.words(except: ["--out", "--pcap", "--json", "--seed"])
            + ["--seed", "\(experiment.seed)"]
        let progress: ProgressLine = ProgressLine()
        let runs: Int = experiment.runCount
        let result: ExperimentResult
        do {
            defer { progress.clear() }
            result = try await ExperimentResult(
                running: experiment,
                hosts: hosts,
                directory: directory,
                capturesPackets: invocation.has("--pcap"),
                replay: replay.map(quoted).joined(separator: " ")
            ) { run, state in
                progress.show("run \(run + 1) of \(runs): \(state)")
            }
        }
        let summary: ExperimentSummary = result.summary
        if !invocation.wantsJSON {
            let source: String =
                summary.backend == .simulated ? "simulated" : "real, \(summary.backend)"
            let caveat: String =
                result.isPunctual ? "" : "; warning: the machine did not keep the requested times"
            Terminal.print(
                "\(describe(summary))\n\n\(summary.name.printable): \(summary.verdict) (\(source))\(caveat)"
            )
            if !experiment.commands.isEmpty, summary.backend != .namespaces {
                Terminal.print(Style.dim(ownSocketsNote))
            }
            Terminal.print(Style.dim("replay: \(summary.replay.printable)"))
        }
        try directory?.write(result)
        if invocation.wantsJSON {
            Terminal.print(RunDirectory.json(summary))
        } else if let directory {
            Terminal.print("report: \(directory.path.printable)/report.html")
        }
        return summary.verdict.exitCode
    }

    /// Applies the seed and the backend of `invocation`, checks that programs may run, and returns any hosts.
    static func apply(
        _ invocation: Invocation,
        to experiment: inout Experiment
    ) throws(Failure) -> RemoteHosts? {
        experiment.seed = try invocation.number("--seed", in: 0...UInt64.max) ?? experiment.seed
        experiment.backend =
            try invocation.choice("--backend", BackendKind.init)
            ?? (invocation.has("--hosts") ? .ssh : experiment.backend)
        let hosts: RemoteHosts? = try hosts(invocation, backend: experiment.backend)
        if let problem = experiment.backendProblem {
            throw .usage(problem.printable, command: "lab")
        }
        try checkPrograms(of: experiment, isAllowed: invocation.has("--allow-programs"))
        return hosts
    }

    /// Quotes a word for the shell, if it needs that.
    static func quoted(_ word: String) -> String {
        let isPlain: Bool =
            !word.isEmpty
            && word.allSatisfy {
                $0.isASCII && ($0.isLetter || $0.isNumber || "%,./:@_-".contains($0))
            }
        return isPlain
            ? word
            : "'" + word.unicodeScalars.map { $0 == "'" ? #"'\''"# : String($0) }.joined() + "'"
    }

    private static func checkPrograms(of experiment: Experiment, isAllowed: Bool) throws(Failure) {
        guard !experiment.commands.isEmpty else { return }
        guard experiment.backend != .simulated else {
            throw Failure(
                "usage",
                "the simulated backend cannot run programs, because they do not follow its virtual time",
                hint:
                    "add --backend processes --allow-programs, or test a Swift program in virtual time with HuddleTesting",
                exit: ExitCode.usage
            )
        }
        guard !isAllowed else { return }
        throw Failure(
            "usage",
            (["this experiment starts programs with your rights:"]
                + experiment.commands.map { "          \($0.printable)" }).joined(separator: "\n"),
            hint: "if you trust the file and these programs, add --allow-programs",
            exit: ExitCode.usage
        )
    }

    private static func hosts(
        _ invocation: Invocation,
        backend: BackendKind
    ) throws(Failure) -> RemoteHosts? {
        guard backend == .ssh else {
            guard
                let option = ["--hosts", "--remote-huddle", "--ssh-config"].first(
                    where: invocation.has
                )
            else { return nil }
            throw .usage("\(option) needs --backend ssh", command: "lab")
        }
        let names: [String] =
            invocation.value("--hosts")?.split { $0 == "," || $0.isWhitespace }.map(String.init)
            ?? []
        guard !names.isEmpty else {
            throw .usage("the ssh backend needs --hosts HOST,HOST", command: "lab")
        }
        return RemoteHosts(
            names: names,
            command: quoted(invocation.value("--remote-huddle") ?? "huddle"),
            configurationFile: invocation.value("--ssh-config")
        )
    }

    private static func text(_ run: RunResult) -> String {
        var checks: Grid = Grid()
        for check in run.expectations {
            checks.add([
                check.passed ? Style.green("passed") : Style.red("FAILED"),
                check.expectation.printable, check.observed, Style.dim(check.support),
            ])
        }
        var figures: Grid = Grid()
        // A figure over several flows is shown for each of them instead.
        let divided: Set<String> = Set(
            run.metrics.keys.filter { $0.contains("(") }.map(Metric.withoutFlow)
        )
        for key in run.metrics.keys.sorted() where !divided.contains(key) {
            let whole: String = Metric.withoutFlow(key)
            guard
                key.hasSuffix(".p50") || whole.hasSuffix(".goodput")
                    || ["fast.loss", "queue.drops", "queue.marks"].contains(whole)
            else { continue }
            let name: String = key.hasSuffix(".p50") ? String(key.dropLast(4)) : key
            let percentiles: [String] = ["p50", "p95", "p99", "p999", "max"].map {
                "\($0) \(Metric.text(run.metrics["\(name).\($0)"], of: key))"
            }
            let unfinished: [String] =
                run.metrics["\(name).unfinished"].map { ["or more: \(significant($0)) unfinished"] }
                ?? []
            figures.add(
                [name] + (name == key ? [Metric.text(run.metrics[key], of: key)] : percentiles)
                    + unfinished
            )
        }
        if let dropped = run.metrics["fast.dropped"], dropped > 0 {
            figures.add(["fast.dropped", significant(dropped)])
        }
        let links: [String] = run.links.map {
            "\($0.links), \($0.conditions): realized loss \(decimals($0.realizedLossPercent, 2)) %, "
                + "delay \(decimals($0.realizedDelayMilliseconds, 1)) ms"
                + ($0.programPackets.map { "; \($0) packets of programs" } ?? "")
        }
        let tcp: [String] = run.congestionControl.map { ["TCP's congestion control: \($0)"] } ?? []
        let heading: String = run.label.isEmpty ? "" : Style.bold(run.label.printable)
        let verdicts: String = run.expectations.isEmpty ? "no expectations to check" : checks.text
        let output: [String] = run.expectations.flatMap { check in
            let lines: [String] = (check.output ?? []).map { "  | \($0)" }
            let title: String =
                check.expectation.hasPrefix("the history") ? "operations" : "last output"
            return (lines.isEmpty ? [] : ["\(title) (\(check.expectation)):"] + lines).map(
                \.printable
            )
        }
        let faults: [String] = (run.faults ?? []).map { "random fault: \($0)".printable }
        let notes: [String] =
            links + tcp + run.problems + (run.warnings ?? []).map { "warning: \($0)" }
        let parts: [[String]] = [
            [heading], faults, [verdicts], output, [figures.text], notes.map(\.printable),
        ]
        return parts.joined()
            .filter { !$0.isEmpty }
            .joined(separator: "\n")
    }
}
