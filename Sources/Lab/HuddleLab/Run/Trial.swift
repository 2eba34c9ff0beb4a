import Foundation
import Huddle
import HuddleConsole
import HuddleTesting
import MeshWire

/// One run of an experiment, with everything that its seed decides.
struct Trial: Sendable {
    let experiment: Experiment
    let seed: UInt64
    /// The cell of the matrix, and the seed if the experiment is repeated.
    let parameters: [Parameter]
    let links: LinkSchedule
    /// The timeline entries that stand for the file's random faults.
    let drawnFaults: [JSON5]?

    /// Draws the random faults of `seed`, unless `faults` replaces them.
    init(_ original: Experiment, cell: Int, seed: UInt64, faults: [JSON5]? = nil) throws(Failure) {
        drawnFaults = faults ?? original.randomTimeline?.entries(seed: seed)
        if let drawnFaults {
            do {
                experiment = try original.fixed(cell: cell, seed: seed, faults: drawnFaults)
            } catch {
                throw Failure(
                    "file",
                    "the random faults of seed \(seed): \(error.message)".printable,
                    exit: ExitCode.usage
                )
            }
        } else {
            experiment = original
        }
        var links: LinkSchedule = experiment.cells[drawnFaults == nil ? cell : 0].links
        if original.offsetsTraces {
            var random: SeededGenerator = SeededGenerator(seed: seed).stream("trace offset")
            links.offsetTraces(by: random.unit())
        }
        (self.seed, self.links) = (seed, links)
        parameters =
            original.cells[cell].parameters
            + (original.repeats > 1 ? [Parameter(key: "seed", value: "\(seed)")] : [])
    }

    /// Performs and judges the run; `folder` receives its logs, captures and history.
    func perform(
        hosts: RemoteHosts?,
        folder: String?,
        capturesPackets: Bool = false,
        progress: @escaping @Sendable (Double) -> Void
    ) async throws(Failure) -> Run {
        let files: RunFiles? = folder.map {
            RunFiles(folder: $0, names: experiment.nodes.all, capturesPackets: capturesPackets)
        }
        let drive: @Sendable (any Backend) async -> Result<[Record], Failure> = { backend in
            var runner: Runner = Runner(
                experiment,
                links: links,
                seed: seed,
                backend: backend,
                files: files,
                progress: progress
            )
            return await runner.run()
        }
        let outcome: Result<[Record], Failure>
        if experiment.backend == .simulated {
            let simulation: Simulation = Simulation(seed: seed, isOrdered: true)
            outcome = await simulation.drive {
                await drive(SimulatedBackend(simulation: simulation))
            }
        } else {
            outcome = await drive(ProcessBackend(hosts: hosts))
        }
        try files?.close()
        let records: [Record] = try outcome.get()
        let history: History = History(records, of: experiment)
        return Run(
            records,
            of: self,
            lines: history.lines,
            check: try await judge(history, in: folder)
        )
    }

    /// Writes the history, and runs the experiment's check on it.
    private func judge(_ history: History, in folder: String?) async throws(Failure) -> Check? {
        guard !experiment.programs.isEmpty, folder != nil || experiment.check != nil else {
            return nil
        }
        let directory: RunDirectory =
            if let folder { RunDirectory(folder) } else { try RunDirectory.temporary() }
        defer { if folder == nil { directory.remove() } }
        try directory.create()
        try directory.write(history.ndjson, to: "history.ndjson")
        guard let command = experiment.check else { return nil }
        return try await HistoryCheck(
            command: command,
            workingFolder: experiment.folder,
            seed: seed
        )
        .run(on: history, in: directory.path)
    }
}
