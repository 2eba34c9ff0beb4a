import Foundation
import Huddle
import MeshFaults

/// Where the nodes of an experiment run.
package enum BackendKind: String, CaseIterable, Codable, Sendable {
    case simulated, processes, ssh, namespaces
}

/// A checked experiment file; times are in seconds.
package struct Experiment: Sendable {
    /// One cell of the matrix.
    struct Cell: Sendable {
        var parameters: [Parameter] = []
        var links: LinkSchedule = LinkSchedule()
    }

    private enum Policy: String, CaseIterable { case available, majority }
    private enum TraceOffset: String, CaseIterable { case none, random }

    package static let byteLimit: Int = 1 << 20
    private static let messageLimit: Double = 2e6

    package let name: String
    package var seed: UInt64
    package var backend: BackendKind
    package let duration: Double
    package private(set) var warnings: [FileError] = []
    let warmup: Double
    let repeats: Int
    let nodes: NodeNames
    private(set) var requiresMajority: Bool = true
    private(set) var isDurable: Bool = false
    /// The folder from which the traces are read, and in which the programs run.
    let folder: String
    let traces: TraceLibrary
    /// The file as it was read.
    let source: JSON5
    /// Whether each seed begins the traces at another point.
    private(set) var offsetsTraces: Bool = false
    private(set) var randomTimeline: RandomTimeline?
    /// The command that judges the history of a run.
    private(set) var check: [String]?
    /// The built-in checker that does so instead.
    private(set) var model: HistoryModel?
    /// The command that prints the programs' own leader.
    private(set) var leaderCommand: [String]?
    private(set) var bottlenecks: [Bottleneck] = []
    /// Whether the cells differ in more than their links; this is then the first, and `fixed` makes each.
    let hasVariables: Bool
    /// The commands that the runs start.
    package private(set) var commands: [String] = []
    private var flows: FlowNames
    private(set) var programs: [Program] = []
    private(set) var workloads: [Workload] = []
    private(set) var timeline: Timeline
    private(set) var expectations: [Expectation] = []
    private(set) var cells: [Cell] = []

    package var nodeCount: Int { nodes.all.count }
    package var runCount: Int { cells.count * repeats }
    var isHistoryChecked: Bool { check != nil || model != nil }
    /// Whether the nodes form their room only when a program connects to one.
    var formsRoomOnDemand: Bool {
        backend == .namespaces && !measuresHuddle && source["room"] == nil
    }
    /// Whether Huddle's own traffic is a subject of the experiment, whatever its programs do.
    var measuresHuddle: Bool {
        workloads.contains { $0.lane != .tcp } || programs.isEmpty && workloads.isEmpty
            || expectations.contains {
                !["program", "tcp", "rtt", "queue"].contains($0.metric.family)
            }
    }
    /// Why the experiment cannot run on its backend, if so.
    package var backendProblem: String? {
        guard backend == .namespaces else {
            guard bottlenecks.isEmpty else { return "a bottleneck needs the namespaces backend" }
            return workloads.contains { $0.lane == .tcp }
                ? "a workload with the lane 'tcp' needs the namespaces backend" : nil
        }
        return nodes.invalidHostName.map {
            "the node name '\($0)' is not a distinct host name, which the namespaces backend needs; "
                + "use a letter, followed by letters, digits and hyphens"
        }
    }
    /// Whether the file sets its own seed.
    package var hasSeed: Bool { source["seed"] != nil }

    package init(parsing text: String, folder: String = ".") throws(FileError) {
        let root: JSON5 = try JSON5.parse(text)
        let own: String = try Self.resolve(root["folder"], from: folder)
        try self.init(root, folder: own, traces: TraceLibrary(folder: own))
        for cell in cells.indices.dropFirst() where hasVariables {
            let other: Experiment = try fixed(cell: cell, seed: seed, faults: [])
            commands += other.commands.filter { !commands.contains($0) }
        }
        if let place = root["faults"] {
            do {
                _ = try fixed(
                    cell: 0,
                    seed: seed,
                    faults: randomTimeline?.entries(seed: seed) ?? []
                )
            } catch {
                throw place.error(error.message)
            }
        }
    }

    private init(_ file: JSON5, folder: String, traces: TraceLibrary) throws(FileError) {
        source = file
        self.folder = folder
        self.traces = traces
        repeats = try file["repeat"]?.integer(in: 1...Matrix.runLimit) ?? 1
        let matrix: Matrix = try Matrix(of: file, repeats: repeats)
        let root: JSON5 = matrix.expand(file)
        hasVariables = matrix.hasVariables
        let fields: Fields = try Fields(
            root,
            keys: [
                "lab", "name", "seed", "backend", "duration", "warmup", "repeat", "nodes", "room",
                "links", "workload", "timeline", "expect", "matrix", "faults", "check", "folder",
                "trace_offset", "bottlenecks", "leader",
            ]
        )
        if let version = fields["lab"], try version.text() != "1" {
            throw version.error("this version of Huddle reads only 'lab: 1'")
        }
        name = try String((fields["name"]?.text() ?? "experiment").prefix(200))
        seed = try fields["seed"]?.integer(in: 0...UInt64.max) ?? 1
        backend = try fields["backend"]?.choice("backend") ?? .simulated
        duration = try fields.require("duration").seconds()
        warmup = try fields["warmup"]?.seconds() ?? 0
        guard warmup < duration else {
            throw try fields.require("duration").error(
                "the duration must exceed zero and the warm-up"
            )
        }
        nodes = try NodeNames(fields.require("nodes"))
        flows = FlowNames(besides: nodes.all)
        timeline = try Timeline(fields["timeline"], nodes: nodes, duration: duration)
        if let room = fields["room"] {
            let settings: Fields = try Fields(room, keys: ["policy", "durable"])
            requiresMajority = try settings["policy"]?.choice("policy") != Policy.available
            isDurable = try settings["durable"]?.flag() ?? false
        }
        for item in try fields["bottlenecks"]?.list(limit: Bottleneck.limit) ?? [] {
            bottlenecks.append(try Bottleneck(item, nodes: nodes, flows: &flows, traces: traces))
        }
        try readCells(of: matrix, links: fields["links"])
        for item in try fields["workload"]?.list(limit: 32) ?? [] { try readWorkload(item) }
        for item in try fields["expect"]?.list(limit: 100) ?? [] { try readExpectation(item) }
        try readRandomness(fields)
        if fields["backend"] == nil,
            programs.contains(where: \.isServer) || workloads.contains(where: { $0.lane == .tcp })
                || !bottlenecks.isEmpty
        {
            backend = .namespaces
        }
        if let problem = backendProblem { throw (fields["backend"] ?? root).error(problem) }
        try readCommands(fields)
        warnings += timeline.omissions
        if timeline.faults.contains(where: {
            $0.kind.stopsNode && $0.end ?? 0 > duration
        }) {
            warn(
                "a restart is due after the end of the run, so its node stays down",
                at: fields["timeline"]
            )
        }
    }

    /// Returns the experiment of a single run, with these entries in place of its random faults.
    func fixed(cell: Int, seed: UInt64, faults: [JSON5]) throws(FileError) -> Experiment {
        var root: JSON5 = source
        let parameters: [Parameter] = cells[cell].parameters
        root["matrix"] =
            parameters.isEmpty
            ? nil : .object(parameters.map { ($0.key, .array([.string($0.value)])) })
        root["repeat"] = nil
        root["faults"] = nil
        root["seed"] = .word("\(seed)")
        root["backend"] = .string(backend.rawValue)
        root["timeline"] = .array(
            try (source["timeline"]?.list(limit: Timeline.limit) ?? []) + faults
        )
        return try Experiment(root, folder: folder, traces: traces)
    }

    private static func resolve(_ place: JSON5?, from folder: String) throws(FileError) -> String {
        guard let place else { return folder }
        let text: String = try place.text()
        let path: String = text.hasPrefix("/") ? text : "\(folder)/\(text)"
        guard !text.utf8.contains(0), FileManager.default.fileExists(atPath: path + "/.") else {
            throw place.error("there is no folder \(path)")
        }
        return path
    }

    private mutating func readRandomness(_ fields: Fields) throws(FileError) {
        if let place = fields["faults"] {
            randomTimeline = try RandomTimeline(place, nodes: nodes, duration: duration)
            if fields["backend"] == nil, !programs.isEmpty { backend = .processes }
        }
        guard let place = fields["trace_offset"] else { return }
        offsetsTraces = try place.choice("trace offset") == TraceOffset.random
        if offsetsTraces, traces.files.isEmpty { warn("no link has a trace", at: place) }
    }

    private mutating func readCommands(_ fields: Fields) throws(FileError) {
        if let place = fields["check"] {
            if case .array = place.content {
                check = try place.command()
            } else if let known = HistoryModel(rawValue: try place.text().lowercased()) {
                model = known
            } else {
                throw place.error(
                    #"expected "set", "register", or a program and its arguments, such as ["python3", "check.py"]"#
                )
            }
            guard programs.contains(where: { !$0.isServer }) else {
                throw place.error(
                    "a check reads what programs print, so it needs a 'program' workload"
                )
            }
        }
        leaderCommand = try fields["leader"]?.command()
        if let place = fields["leader"], programs.isEmpty {
            throw place.error("'leader' needs a 'program' or 'server' workload")
        }
        if let fault = timeline.faults.first(where: \.kind.failsDisk), programs.isEmpty {
            throw try fields.require("timeline").error(
                "'\(fault.kind.rawValue)' affects only programs, so it needs a 'program' or 'server' workload"
            )
        }
        commands = (programs.flatMap { [$0.command, $0.probe] } + [check, leaderCommand]).compactMap
        {
            $0?.joined(separator: " ")
        }
    }

    private mutating func readCells(of matrix: Matrix, links list: JSON5?) throws(FileError) {
        let rules: LinkRules = try LinkRules(list, nodes: nodes, traces: traces)
        for (key, value) in rules.replaced(by: matrix.conditions(of: matrix.cells[0])) {
            warn("the matrix replaces this '\(key)' in every run", at: value)
        }
        for assignments in matrix.cells {
            var cell: Cell = Cell()
            for (key, value) in assignments {
                cell.parameters.append(Parameter(key: key, value: try value.text()))
            }
            cell.links = try rules.schedule(
                with: matrix.conditions(of: assignments),
                faults: timeline.faults,
                duration: duration
            )
            for bottleneck in bottlenecks {
                cell.links.limit(bottleneck.pairs, to: bottleneck.bitsPerSecond)
            }
            for warning in cell.links.warnings {
                warn(
                    warning,
                    at: list ?? source["matrix"]
                        ?? timeline.faults.lazy.compactMap(\.change).first?.members[0].value
                )
            }
            cells.append(cell)
        }
    }

    private mutating func readWorkload(_ item: JSON5) throws(FileError) {
        let fields: Fields = try Fields(item, keys: Workload.keys)
        var workload: Workload = try Workload(fields, nodes: nodes, duration: duration)
        workload.name = try flows.add(
            fields["name"],
            otherwise: workload.congestion ?? workload.kind.rawValue
        )
        guard workload.kind != .churn else { return try timeline.addChurn(workload, fields) }
        guard workload.kind != .program, workload.kind != .server else {
            let program: Program = try Program(workload, fields)
            if program.text.contains("$HUDDLE_"),
                !program.command.contains(where: { $0.wholeMatch(of: /-\w*c/) != nil })
            {
                warn(#"only a shell replaces variables; write ["sh", "-c", "…"]"#, at: item)
            }
            return programs.append(program)
        }
        guard messageCount(of: workload).isFinite else {
            throw item.error("a bulk transfer needs 'bytes', or a 'rate' or 'trace' on its links")
        }
        workloads.append(workload)
        guard workloads.map(messageCount).reduce(0, +) <= Self.messageLimit else {
            throw item.error(
                "the workloads exceed \(Int(Self.messageLimit)) messages; lower a rate or the duration"
            )
        }
    }

    /// The number of messages in all runs; each 16 kB of a large one counts.
    private func messageCount(of workload: Workload) -> Double {
        let streams: Int = workload.kind == .state ? workload.senders.count : workload.pairs.count
        let weight: Int = 1 + workload.size / Workload.bulkMessageBytes
        if let count = workload.count { return Double(count) * Double(streams * weight * runCount) }
        guard workload.start < workload.end else { return 0 }
        let rates: [Double] = cells.flatMap { cell in
            workload.pairs.map {
                cell.links.capacity(of: $0, during: workload.start..<workload.end)
            }
        }
        return rates.reduce(0, +) / 8 / Double(Workload.bulkMessageBytes)
            * (workload.end - workload.start) * Double(repeats)
    }

    private mutating func readExpectation(_ item: JSON5) throws(FileError) {
        let expectation: Expectation = try Expectation(
            item,
            nodes: nodes,
            flows: flows.all,
            timeline: timeline,
            warmup: warmup
        )
        expectations.append(expectation)
        if !expectation.window.isCovered(until: duration, duration: duration) {
            warn(
                "'\(expectation.text)' cannot pass, because its window is not within the run",
                at: item
            )
        }
        let family: String = expectation.metric.family
        if family == "rtt", !workloads.contains(where: { $0.kind == .echo }) {
            var echo: Workload = Workload(.echo, nodeCount: nodeCount, duration: duration)
            echo.lane = .fast
            workloads.append(echo)
        }
        if family == "state", !workloads.contains(where: { $0.kind == .state }) {
            var writes: Workload = Workload(.state, nodeCount: nodeCount, duration: duration)
            (writes.senders, writes.rate) = (writes.receivers, 1)
            workloads.append(writes)
        }
        let measured: [String] =
            workloads.filter { $0.kind != .state }.flatMap {
                [$0.lane == .tcp ? "tcp" : $0.kind.rawValue, $0.lane.rawValue]
            } + programs.map { _ in "program" } + bottlenecks.map { _ in "queue" }
        if ["bulk", "reliable", "fast", "tcp", "program", "queue"].contains(family),
            !measured.contains(family)
        {
            warn("no workload measures \(expectation.metric.name)", at: item)
        }
    }

    private mutating func warn(_ message: String, at place: JSON5?) {
        guard let place, !warnings.contains(where: { $0.message == message }) else { return }
        warnings.append(place.error(message))
    }
}

/// The value of one key of the matrix.
package struct Parameter: Codable, Equatable, Sendable {
    package let key: String
    package let value: String
}
