package import MeshConsensus
import MeshCrypto
import MeshEngine
import MeshFaults
import MeshSession
package import MeshWire

/// The machines of one simulated room, their faults, and the invariants that every run checks.
///
/// Seeds, scripts and scenarios all drive a cluster. They differ in their workloads and their verdicts.
package final class SimulatedCluster<Process: MeshProcess> {
    package typealias Step = World<Process>.Step

    /// The part of a fault that is left to the run, because it concerns a node's application.
    package enum Consequence {
        case step(Step)
        case crash(Int)
        case restart(Int)
        case leave(Int)
        case remove(Int, by: Int)
        case quit(Int)
        case invite(Int, by: Int)
    }

    package let world: World<Process>
    /// The clocks before any jump; a clone starts with that of its node.
    private let firstClocks: [VirtualClock]
    private let disks: [Int: SimulatedDisk]
    /// The machines that have another node's identity, each with that node.
    private var clones: [(machine: Int, node: Int)]
    private var epochs: EpochUniqueness = EpochUniqueness()
    private var monotonicity: Monotonicity = Monotonicity()
    private var prefix: AgreedPrefix = AgreedPrefix()
    private let signatures: CachingVerifier = CachingVerifier()
    /// The nodes whose next process is a server.
    var servers: Set<Int> = []
    /// Whether a server was told to give up that role.
    private(set) var hasDemoted: Bool = false
    /// Whether a disk was told to lose synced writes.
    private(set) var hasRolledBack: Bool = false

    /// Prepares one machine for each clock; `clones` maps a machine to the node whose identity it has.
    package init(seed: UInt64, clocks: [VirtualClock], disks: [Int], clones: [Int: Int] = [:]) {
        (world, firstClocks) = (World(seed: seed), clocks)
        // order: the list is an array
        self.disks = Dictionary(disks.map { ($0, SimulatedDisk()) }) { $1 }
        self.clones = clones.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    }

    /// Adds the next machine, without a process, and returns its index.
    @discardableResult
    package func addNode() -> Int { world.addNode(clock: firstClocks[world.nodes.count]) }

    /// Returns the current or last process of a node.
    package func life(_ index: Int) -> Life {
        Life(node: index, incarnation: world.nodes[index].incarnation)
    }

    /// Returns the node whose identity a machine has.
    package func identity(_ index: Int) -> Int {
        clones.first { $0.machine == index }?.node ?? index
    }

    func disk(of index: Int) -> SimulatedDisk? { disks[index] }

    /// Returns how many disks have held the log up to an index.
    func diskCount(holding index: UInt64) -> Int { disks.values.count { $0.highestIndex >= index } }

    /// Starts a node's next process; its disk loses what the last one had not synced, as in a power cut.
    package func start(_ index: Int, _ make: (Life, _ now: Instant) -> Process) -> Step {
        let node: SimulatedNode<Process> = world.nodes[index]
        disks[index]?.losePower()
        let life: Life = Life(node: index, incarnation: node.incarnation + 1)
        return world.start(make(life, node.clock.local(world.time)), on: index)
    }

    /// Checks what one process shows after a step.
    package func check(_ seen: Observation) throws(Violation) {
        if let epoch = seen.misacknowledged {
            try Acknowledgments().check(epoch, promised: seen.promised, by: seen.life)
        }
        try epochs.check(seen)
        try monotonicity.check(seen)
        try prefix.check(seen)
    }

    /// Ends all faults of links, hosts and disks.
    func repair() {
        world.faults.clear()
        (world.drops, world.forgedErrors) = (nil, world.forgedErrors.map { _ in 0 })
        for node in world.nodes {
            (node.firewall, node.cost) = (nil, .zero)
            disks[node.index]?.repair()
        }
    }

    /// Applies a fault, and returns what the run has to do about it.
    package func apply(_ fault: FaultAction) -> Consequence? {
        switch fault {
        case .conditions(let conditions): world.faults.setAll(conditions)
        case .link(let from, let to, let conditions):
            world.faults.set(conditions, from: from, to: to)
        case .partition(let partition): world.faults.partition = partition
        case .heal: world.faults.partition = Partition()
        case .outages(let outages): world.faults.outages = outages
        case .clog(let from, let to, let duration):
            world.faults.clog(from: from, to: to, until: world.time + duration)
        case .drop(let codes, let percent):
            world.drops =
                codes.isEmpty ? nil : .init(codes: codes, probability: Double(percent) / 100)
        case .mute(let node, true): world.faults.mute.insert(node)
        case .mute(let node, false): world.faults.mute.remove(node)
        case .deaf(let node, true): world.faults.deaf.insert(node)
        case .deaf(let node, false): world.faults.deaf.remove(node)
        case .flood(let node, let count, let isReplay):
            world.flood(node, count: count, isReplay: isReplay)
        case .icmp(let percent): world.forgedErrors = Double(percent) / 100
        case .firewall(let node, let isOn): world.nodes[node].firewall = isOn ? Firewall() : nil
        case .multihome(let node): return .step(world.addAddress(node))
        case .move(let node): return .step(world.move(node))
        case .diskLatency(let node, let time): disks[node]?.latency = time
        case .diskFull(let node, let isFull): disks[node]?.isFull = isFull
        case .rollback(let node, let writes):
            disks[node]?.rollback = writes
            hasRolledBack = true
        case .server(let node, true): servers.insert(node)
        case .server(let node, false):
            servers.remove(node)
            hasDemoted = true
        case .pause(let node, let duration): world.pause(node, for: duration)
        case .crashBeforeSending(let node): world.crashBeforeSending(node)
        case .slow(let node, let cost): world.nodes[node].cost = cost
        case .jump(let node, let offset): world.moveClock(node, by: offset)
        case .sleep(let node, let duration):
            guard world.nodes[node].process != nil, !world.nodes[node].isPaused else { break }
            world.pause(node, for: duration)
            world.moveClock(node, by: .zero - duration)
        case .crash(let node): return .crash(node)
        case .restart(let node): return .restart(node)
        case .leave(let node): return world.nodes[node].process == nil ? nil : .leave(node)
        case .remove(let node, let author): return .remove(node, by: author)
        case .quit(let node): return world.nodes[node].process == nil ? nil : .quit(node)
        case .invite(let node, let author): return .invite(node, by: author)
        case .endClone(let node): return clone(of: node).map(Consequence.crash)
        case .clone(let node):
            let machine: Int = clone(of: node) ?? addClone(of: node)
            return world.nodes[machine].process == nil ? .restart(machine) : nil
        }
        return nil
    }

    private func clone(of node: Int) -> Int? { clones.first { $0.node == node }?.machine }

    private func addClone(of node: Int) -> Int {
        clones.append((world.addNode(clock: firstClocks[node]), node))
        return world.nodes.count - 1
    }
}

extension SimulatedCluster where Process == EngineProcess {
    /// Creates the engine of a life; `isOpen` says whether the secret of a room that it creates admits any key.
    package func makeEngine(
        _ life: Life,
        seed: UInt64,
        isOpen: Bool,
        retention: RetentionLimits = .standard,
        now: Instant
    ) -> EngineProcess {
        EngineProcess(
            life: Life(node: identity(life.node), incarnation: life.incarnation),
            seed: seed,
            port: world.nodes[life.node].address.port,
            clock: world.nodes[life.node].clock,
            disk: disks[life.node],
            isOpen: isOpen,
            isServer: servers.contains(life.node),
            verifier: signatures,
            retention: retention,
            now: now
        )
    }

    /// Deletes the room's state from a node's disk.
    func eraseDisk(of index: Int) { disks[index]?.erase() }

    /// Returns the room's state on a node's disk, if it has one.
    package func storedState(
        of index: Int,
        retention: RetentionLimits = .standard
    ) throws(Violation) -> RecoveredState? {
        do {
            return try RecoveredState(
                room: disks[index]?.contents ?? StoredState(),
                retention: retention
            )
        } catch {
            let detail: String = "\(life(index)) cannot read its own: \(error)"
            throw Violation(SimulatedDisk.invariant, detail)
        }
    }
}
