import Huddle
package import HuddleConsole

/// The judgment of a run; `invalid` means that the requested faults did not happen.
package enum Verdict: String, Codable, Sendable { case passed, failed, invalid }

/// The figures and the verdict of one run.
package struct RunResult: Codable, Sendable {
    /// The cell of the matrix, and the seed if the experiment is repeated.
    package private(set) var parameters: [Parameter]
    package let seed: UInt64
    package let verdict: Verdict
    package let problems: [String]
    /// What makes the figures less accurate, such as a machine that was too busy.
    package let warnings: [String]?
    /// The timeline entries that the seed drew for the file's random faults.
    package let faults: [String]?
    package let expectations: [Check]
    /// Keyed as in expectations; times are in milliseconds and rates in bits per second.
    ///
    /// If `METRIC.unfinished` is present, the statistics of that metric are lower bounds.
    package let metrics: [String: Double]
    package let links: [LinkResult]
    package let blockedPackets: UInt64
    /// How many of those came from the programs' own sockets; only the `namespaces` backend sees them.
    package let blockedProgramPackets: UInt64?
    /// The congestion control of the TCP workloads.
    package let congestionControl: String?

    var labeledWithSeed: RunResult {
        var labeled: RunResult = self
        labeled.parameters =
            parameters.filter { $0.key != "seed" } + [Parameter(key: "seed", value: "\(seed)")]
        return labeled
    }

    package var label: String { parameters.map { "\($0.key) \($0.value)" }.joined(separator: ", ") }
}

/// A run with everything that its plots need.
struct Run: Sendable {
    let result: RunResult
    let samples: [Sample]
    let history: RoomHistory
    let schedule: LinkSchedule
    /// The JSON lines of the programs.
    let lines: [History.Line]
    /// Whether the machines kept the requested times.
    let isPunctual: Bool
    /// The warnings that are not about that.
    let caveats: [String]
    /// What has failed; nothing, if the lab itself has lost packets and may be to blame.
    let failures: [FailureSignature]
    /// The end of the time axis, which includes what programs print while they end.
    let end: Double
    /// If not, the room's figures are left out, because a reader would take them for those of a database.
    let usesHuddle: Bool
    /// The logs, captures and data in the run's folder.
    var files: [String] = []

    init(_ records: [Record], of trial: Trial, printed: History? = nil, check: Check? = nil) {
        let experiment: Experiment = trial.experiment
        let lines: [History.Line] = printed?.lines ?? []
        let history: RoomHistory = RoomHistory(records, of: experiment)
        let programs: ProgramResults = ProgramResults(records, of: experiment, history: history)
        let traffic: ProgramTraffic = ProgramTraffic(records, of: experiment)
        let queues: QueueSamples = QueueSamples(records, of: experiment)
        let disks: DiskEvidence = DiskEvidence(records, of: experiment)
        let model: ModelCheck = ModelCheck(printed, of: experiment, faults: history.orderedFaults)
        let doubts: [String] = programs.doubts + disks.doubts + model.doubts
        usesHuddle = !traffic.isAllThatCounts
        let roomSamples: [Sample] = usesHuddle ? history.samples : []
        let samples: [Sample] =
            (roomSamples + programs.samples + queues.samples
            + MessageSamples(records, of: experiment, links: trial.links, history: history).samples
            + WriteSamples(records, of: experiment, history: history).samples)
            .sorted { $0.time < $1.time }
        (self.history, self.samples, schedule, self.lines) = (history, samples, trial.links, lines)
        let audit: LinkAudit = LinkAudit(
            records,
            of: experiment,
            schedule: trial.links,
            needsPrograms: traffic.isAllThatCounts
        )
        let timing: Punctuality = Punctuality(records, of: experiment, links: trial.links)
        let checks: [Check] =
            programs.checks + [check, model.check].compactMap(\.self)
            + experiment.expectations.map { expectation in
                let evidence: Evidence = Evidence(
                    for: expectation,
                    in: samples,
                    observedUntil: history.observedUntil,
                    duration: experiment.duration
                )
                return Check(expectation, evidence: evidence)
            }
        let failed: [Check] = checks.filter { !$0.passed }
        let problems: [String] = [
            traffic.problems, audit.problems, history.problems, timing.problems, queues.problems,
            experiment.timeline.omissions.map(\.message), failed.isEmpty ? doubts : [],
        ].flatMap(\.self)
        caveats =
            programs.warnings + traffic.warnings + disks.warnings + (failed.isEmpty ? [] : doubts)
        failures =
            traffic.isOverloaded
            ? [] : failed.map { FailureSignature($0, names: experiment.nodes.all) }
        end = max(experiment.duration, lines.last?.time ?? 0)
        let warnings: [String] = timing.warnings + caveats
        isPunctual = timing.warnings.isEmpty
        result = RunResult(
            parameters: trial.parameters,
            seed: trial.seed,
            verdict: !problems.isEmpty ? .invalid : failed.isEmpty ? .passed : .failed,
            problems: problems,
            warnings: warnings.isEmpty ? nil : warnings,
            faults: trial.drawnFaults?.map(\.compactText),
            expectations: checks,
            metrics: RunFigures(samples, of: experiment).values,
            links: audit.links,
            blockedPackets: audit.blocked,
            blockedProgramPackets: traffic.blocked,
            congestionControl: traffic.congestionControl
        )
    }
}

/// The contents of `result.json`.
package struct ExperimentSummary: Codable, Sendable {
    package var schema: Int = 1
    package let name: String
    package let backend: BackendKind
    package let seed: UInt64
    package let verdict: Verdict
    package let replay: String
    package let runs: [RunResult]
}

/// All runs of an experiment.
package struct ExperimentResult: Sendable {
    package let summary: ExperimentSummary
    let experiment: Experiment
    let runs: [Run]
    /// What a hunt knows about the run, if it is a finding.
    let finding: HuntSummary.Finding?

    /// Whether the machines kept the requested times in all runs.
    package var isPunctual: Bool { runs.allSatisfy(\.isPunctual) }

    /// Performs the runs one after another; `progress` receives a run's number and how far it is.
    package init(
        running experiment: Experiment,
        hosts: RemoteHosts?,
        directory: RunDirectory? = nil,
        capturesPackets: Bool = false,
        replay: String,
        progress: @escaping @Sendable (Int, String) -> Void
    ) async throws(Failure) {
        var runs: [Run] = []
        for number in 0..<experiment.runCount {
            let trial: Trial = try Trial(
                experiment,
                cell: number / experiment.repeats,
                seed: experiment.seed &+ UInt64(number % experiment.repeats)
            )
            let folder: String? = directory.map {
                $0.path + (experiment.runCount > 1 ? "/run-\(number + 1)" : "")
            }
            let run: Run = try await trial.perform(
                hosts: hosts,
                folder: folder,
                capturesPackets: capturesPackets
            ) {
                progress(number, $0)
            }
            runs.append(run)
        }
        self.init(runs, of: experiment, replay: replay)
    }

    init(
        _ runs: [Run],
        of experiment: Experiment,
        replay: String,
        finding: HuntSummary.Finding? = nil
    ) {
        self.finding = finding
        let verdicts: [Verdict] = runs.map(\.result.verdict)
        (self.experiment, self.runs) = (experiment, runs)
        summary = ExperimentSummary(
            name: experiment.name,
            backend: experiment.backend,
            seed: experiment.seed,
            verdict: [.invalid, .failed].first(where: verdicts.contains) ?? .passed,
            replay: replay,
            runs: runs.map(\.result)
        )
    }
}
