import Huddle
import HuddleClient
import HuddleConsole
import HuddleLab

/// `huddle lab hunt`: looks for a schedule of faults that makes an experiment fail.
enum HuntCommand {
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        guard !invocation.has("--runs") || !invocation.has("--for") else {
            throw .usage("--runs and --for cannot be used together", command: "lab")
        }
        var experiment: Experiment = try ExperimentFile.read(invocation.operands[1])
        if !experiment.hasSeed { experiment.seed = .random(in: 1..<1_000_000_000) }
        let flags: [String] = invocation.words(except: [
            "--out", "--json", "--seed", "--runs", "--for", "--jobs",
        ])
        var options: Hunt.Options = Hunt.Options { file in
            (["huddle", "lab", "run", file] + flags).map(ExperimentCommand.quoted).joined(
                separator: " "
            )
        }
        options.hosts = try ExperimentCommand.apply(invocation, to: &experiment)
        let words: [String] =
            invocation.operands + invocation.words(except: ["--out", "--json", "--seed"])
        options.repetition = (["huddle", "lab"] + words + ["--seed", "\(experiment.seed)"])
            .map(ExperimentCommand.quoted).joined(separator: " ")
        options.time = try invocation.duration("--for")
        options.runs =
            try invocation.number("--runs", in: 1...1_000_000) ?? (options.time == nil ? 100 : nil)
        options.jobs = try invocation.number("--jobs", in: 1...64)
        options.directory = invocation.value("--out").map(RunDirectory.init)
        let progress: ProgressLine = ProgressLine()
        var hunt: Hunt = try Hunt(experiment, options: options) { progress.show($0) }
        var code: Int32 = ExitCode.success
        do {
            defer { progress.clear() }
            try await hunt.run()
        } catch {
            guard hunt.summary.isInterrupted else { throw error }
            code = error.exit
        }
        if !invocation.wantsJSON, !experiment.commands.isEmpty, experiment.backend != .namespaces {
            Terminal.print(Style.dim(ExperimentCommand.ownSocketsNote))
        }
        Terminal.print(invocation.wantsJSON ? RunDirectory.json(hunt.summary) : text(hunt.summary))
        return hunt.summary.finding == nil ? code : ExitCode.expectation
    }

    private static func count(_ number: Int, _ noun: String) -> String {
        "\(number) \(noun)\(number == 1 ? "" : "s")"
    }

    private static func text(_ summary: HuntSummary) -> String {
        let source: String =
            summary.backend == .simulated ? "simulated" : "real, \(summary.backend)"
        var lines: [String] = []
        if let problem = summary.lastProblem {
            lines.append(
                "\(count(summary.invalidRuns, "invalid run")) did not count; in the last, \(problem)"
                    .printable
            )
        }
        if summary.lateRuns > 0 {
            lines.append(
                "warning: in \(count(summary.lateRuns, "run")), the machine was too busy to keep the requested times"
            )
        }
        if let warning = summary.lastWarning {
            lines.append("warning: in a run that passed, \(warning)".printable)
        }
        if let check = summary.failureWithoutFaults {
            lines.append(
                "warning: without faults, this always fails: \(check.expectation): \(check.observed)"
                    .printable
            )
            lines += (check.output ?? []).map { "  | \($0)".printable }
        }
        let state: String = summary.isInterrupted ? "interrupted; " : ""
        guard let finding = summary.finding else {
            lines.append(
                "\(summary.name.printable): \(state)no failure in \(count(summary.passedRuns, "run")) from seed \(summary.firstSeed) (\(source))"
            )
            return lines.joined(separator: "\n")
        }
        if let check = finding.check {
            lines.append(
                Style.red("FAILED") + "  \(check.expectation)  \(check.observed)".printable
            )
            lines += (check.output ?? []).map { "  | \($0)".printable }
        }
        lines.append(
            finding.faults.isEmpty
                ? "it fails without any random fault"
                : "\(finding.faults.count) of \(count(finding.originalFaultCount, "random fault")) left after shrinking:"
        )
        lines += finding.faults.map { "  \($0)".printable }
        if finding.replays > 0 {
            lines.append(
                "this schedule failed in \(finding.failedReplays) of \(count(finding.replays, "replay"))"
            )
        }
        lines += [
            "",
            "\(summary.name.printable): \(state)seed \(finding.seed) failed, after \(count(summary.passedRuns, "passed run")) (\(source))",
            "replay: \(finding.replay.printable)",
            "report: \(finding.folder.printable)/report.html",
        ]
        return lines.joined(separator: "\n")
    }
}
