import Foundation
import HuddleControl
import MeshFaults
import MeshWire

/// What one incarnation of a node is told at its start.
struct AgentPlan: Codable, Sendable {
    /// What a node needs to know if it has a network of its own, whose links a switch impairs.
    struct Host: Codable, Sendable {
        /// The words before each command, which give it the user's own ID.
        let commandPrefix: [String]
    }

    let index: Int
    /// The names of all nodes.
    let names: [String]
    let identitySeed: [UInt8]
    /// The seed of the run, for its programs.
    let seed: UInt64
    let faultSeed: UInt64
    let requiresMajority: Bool
    let duration: Double
    let workloads: [Workload]
    /// The conditions of the link from each node; faults are applied on receipt.
    let links: [[LinkPhase]]
    var traces: [TraceFile]
    let isDurable: Bool
    let capturesPackets: Bool
    /// The programs of this node, by their index in the experiment.
    var programs: [Int: Program]
    /// Whether a check reads the programs' JSON lines, so that none may be left out.
    let isHistoryChecked: Bool
    /// The folder in which they run, if the node's machine has it.
    let workingFolder: String
    /// The node's own files, which outlive an incarnation.
    var home: String?
    var host: Host?
    var incarnation: Int = 0
    /// A restarted node takes its former port, so that the others' rules still match it.
    var port: UInt16 = 0
    /// Whether the node stays out of the room, and off the network, until the runner connects it.
    var standsBy: Bool = false
    /// Whether a fault may concern the programs' files, so that their writes must be followed.
    var watchesDisk: Bool = false
    /// Whether a built-in checker needs to know closely when each line was printed.
    var timesLines: Bool = false
    /// Whether a link can mark packets, so that the host's TCP should allow that.
    var usesECN: Bool = false
    var bottlenecks: [Bottleneck] = []

    var name: String { names[index] }
}

extension AgentPlan {
    /// Describes the first incarnation of a node in one run of an experiment.
    init(
        node: Int,
        of experiment: Experiment,
        links: LinkSchedule,
        seed: UInt64,
        identitySeed: [UInt8],
        capturesPackets: Bool
    ) {
        self.init(
            index: node,
            names: experiment.nodes.all,
            identitySeed: identitySeed,
            seed: seed,
            faultSeed: Self.faultSeed(of: node, seed: seed),
            requiresMajority: experiment.requiresMajority,
            duration: experiment.duration,
            workloads: experiment.workloads,
            links: experiment.nodes.all.indices.map {
                links.phases[NodePair(from: $0, to: node)] ?? []
            },
            traces: experiment.traces.files,
            isDurable: experiment.isDurable,
            capturesPackets: capturesPackets,
            programs: Dictionary(
                uniqueKeysWithValues: zip(0..., experiment.programs).filter {
                    $0.1.nodes.contains(node)
                }
            ),
            isHistoryChecked: experiment.isHistoryChecked,
            workingFolder: experiment.folder
        )
        standsBy = experiment.formsRoomOnDemand
        watchesDisk = experiment.timeline.faults.contains(where: \.kind.concernsDisk)
        timesLines = experiment.model != nil
        usesECN =
            links.conditions.values.contains(where: \.usesECN)
            || experiment.bottlenecks.contains(where: \.usesECN)
        bottlenecks = experiment.bottlenecks
    }

    /// Describes a host without a node, whose programs come later.
    init(host: Int, of names: [String], seed: UInt64) {
        self.init(
            index: host,
            names: names,
            identitySeed: [],
            seed: seed,
            faultSeed: Self.faultSeed(of: host, seed: seed),
            requiresMajority: true,
            duration: 7 * 86_400,
            workloads: [],
            links: names.indices.map {
                $0 == host ? [] : [LinkPhase(start: -1, text: "", traceStart: 0)]
            },
            traces: [],
            isDurable: false,
            capturesPackets: false,
            programs: [:],
            isHistoryChecked: false,
            workingFolder: FileManager.default.currentDirectoryPath
        )
        watchesDisk = true
        usesECN = true
    }

    private static func faultSeed(of node: Int, seed: UInt64) -> UInt64 {
        var random: SeededGenerator = SeededGenerator(seed: seed).stream("faults", UInt64(node))
        return random.next()
    }
}
