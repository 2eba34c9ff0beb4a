import Foundation
import HuddleConsole
import HuddleLab
import MeshConsensus
import MeshFaults
import MeshSimulator

/// The validated options of `huddle sim`.
struct SimOptions: Sendable {
    static let defaultLayer: SimulatedLayer = .engine

    let seeds: ClosedRange<UInt64>
    let replay: UInt64?
    let script: String?
    let scenarios: [String]
    let explores: Bool
    let showsFigures: Bool
    let depth: Int
    let states: Int
    let trials: Int
    let shrinkLimit: Duration
    let nodes: Int?
    let time: Duration?
    let policy: PartitionPolicy?
    let layer: SimulatedLayer
    /// Set if whole daemons run, rather than one of the protocol's layers.
    let daemonLayer: SimDaemon.Layer?
    let jobs: Int
    let isJSON: Bool
    let isLong: Bool
    let rewrites: Bool
    let endsAtFailure: Bool

    init(_ invocation: Invocation) throws(Failure) {
        let modes: [String] = [
            "--seeds", "--replay", "--scenario", "--script", "--explore", "--figures",
        ]
        guard modes.contains(where: invocation.has) else {
            throw .usage("specify one of \(modes.joined(separator: ", "))", command: "sim")
        }
        seeds = try Self.range(invocation.value("--seeds") ?? "1..100")
        replay = try invocation.number("--replay", in: 0...UInt64.max)
        script = invocation.value("--script")
        scenarios = invocation.all("--scenario")
        explores = invocation.has("--explore")
        showsFigures = invocation.has("--figures")
        depth = try invocation.number("--depth", in: 1...40) ?? 12
        states = try invocation.number("--states", in: 1...100_000_000) ?? 1_000_000
        trials = try invocation.number("--trials", in: 1...1_000_000) ?? 1000
        shrinkLimit = try invocation.duration("--shrink") ?? .seconds(60)
        nodes = try invocation.number("--nodes", in: 1...64)
        time = try invocation.duration("--time")
        let policies: [String: PartitionPolicy] = [
            "available": .available, "majority": .majority,
            "survivor": .majority(survivor: .seconds(5)),
        ]
        policy = try invocation.choice("--policy") { policies[$0] }
        daemonLayer = SimDaemon.Layer(rawValue: invocation.value("--layer")?.lowercased() ?? "")
        layer =
            try invocation.choice("--layer") {
                SimDaemon.Layer(rawValue: $0) == nil ? SimulatedLayer(rawValue: $0) : .engine
            }
            ?? Self.defaultLayer
        jobs = try invocation.number("--jobs", in: 1...256) ?? Parallel.cores
        isJSON = invocation.wantsJSON
        isLong = invocation.has("--long")
        rewrites = invocation.has("--rewrite")
        endsAtFailure = invocation.has("--first")
    }

    /// The simulator's options for one seed.
    func run(_ seed: UInt64) -> RunOptions {
        var options = RunOptions(seed: seed, nodes: nodes, duration: time)
        options.policy = policy
        return options
    }

    private static func range(_ text: String) throws(Failure) -> ClosedRange<UInt64> {
        let parts: [UInt64?] = text.components(separatedBy: "..").map { UInt64($0) }
        guard parts.count <= 2, let first = parts[0], let last = parts[parts.count - 1],
            first <= last
        else {
            throw .usage(
                "--seeds takes a number or a range such as 1..500, not '\(text.printable)'",
                command: "sim"
            )
        }
        return first...last
    }
}
