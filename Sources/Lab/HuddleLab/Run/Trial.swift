import Foundation
import Huddle
import HuddleClient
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
        let isRewritten: Bool = drawnFaults != nil || original.hasVariables
        if isRewritten {
            do {
                experiment = try original.fixed(cell: cell, seed: seed, faults: drawnFaults ?? [])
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
        var links: LinkSchedule = experiment.cells[isRewritten ? 0 : cell].links
        if original.offsetsTraces {
            var random: SeededGenerator = SeededGenerator(seed: seed).stream("trace offset")
            links.offsetTraces(by: random.unit())
        }
        (self.seed, self.links) = (seed, links)
        parameters =
            original.cells[cell].parameters
            + (original.repeats > 1 ? [Parameter(key: "seed", value: "\(seed)")] : [])
    }

    /// Performs and judges the run; `folder` receives its logs, captures, history and data.
    func perform(
        hosts: RemoteHosts?,
        folder: String?,
        capturesPackets: Bool = false,
        progress: @escaping @Sendable (String) -> Void
    ) async throws(Failure) -> Run {
        let files: RunFiles? = folder.map {
            RunFiles(folder: $0, names: experiment.nodes.all, capturesPackets: capturesPackets)
        }
        if let folder { try RunDirectory(folder).deleteData(of: experiment.nodes.all) }
        let homes: NodeHomes = NodeHomes(files: files)
        do {
            let records: [Record] = try await collectRecords(hosts, homes, files, progress)
            let history: History = History(records, of: experiment)
            let check: Check? = try await judge(history, in: folder)
            var run: Run = Run(records, of: self, printed: history, check: check)
            if files != nil, !run.failures.isEmpty { try await homes.collect() }
            await homes.delete()
            run.files = try files?.close() ?? []
            return run
        } catch {
            await homes.delete()
            throw error
        }
    }

    private func collectRecords(
        _ hosts: RemoteHosts?,
        _ homes: NodeHomes,
        _ files: RunFiles?,
        _ progress: @escaping @Sendable (String) -> Void
    ) async throws(Failure) -> [Record] {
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
        switch experiment.backend {
        case .simulated:
            let simulation: Simulation = Simulation(seed: seed, isOrdered: true)
            return try await simulation.drive {
                await drive(SimulatedBackend(simulation: simulation))
            }.get()
        case .processes, .ssh:
            return try await drive(ProcessBackend(hosts: hosts, homes: homes)).get()
        case .namespaces: return try await drive(NamespaceBackend(homes: homes)).get()
        }
    }

    /// Writes the history, and runs the experiment's check on it.
    private func judge(_ history: History, in folder: String?) async throws(Failure) -> Check? {
        guard !experiment.programs.isEmpty else { return nil }
        guard let folder else {
            guard experiment.check != nil else { return nil }
            return try await ScratchFolder.with { scratch throws(Failure) in
                try await judge(history, in: scratch.path)
            }
        }
        try RunDirectory(folder).create()
        try RunDirectory(folder).write(history.ndjson, to: "history.ndjson")
        guard let command = experiment.check else { return nil }
        return try await HistoryCheck(
            command: command,
            workingFolder: experiment.folder,
            seed: seed,
            names: experiment.nodes.all
        )
        .run(on: history, in: folder)
    }
}
