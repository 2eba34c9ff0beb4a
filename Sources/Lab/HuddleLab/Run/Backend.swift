import Huddle
import HuddleClient
import HuddleConsole
import HuddleStorage
import HuddleTesting
import MeshWire
import Synchronization

/// A place to run the agents of one run, with its clock.
protocol Backend: Sendable {
    var now: Instant { get }
    func sleep(for duration: Duration) async
    /// Returns bytes that others cannot guess, unless the run is simulated.
    func identitySeed(of node: Int) -> [UInt8]
    func launch(
        _ plan: AgentPlan,
        output: @escaping @Sendable (Record) -> Void
    ) async throws(Failure) -> any AgentHandle
    /// Starts the switch that impairs the links of these nodes; `nil` if each node does that itself.
    func startSwitch(
        for plans: [AgentPlan],
        output: @escaping @Sendable (Record) -> Void
    ) async throws(Failure) -> SwitchHandle?
}

extension Backend {
    func startSwitch(
        for plans: [AgentPlan],
        output: @escaping @Sendable (Record) -> Void
    ) async throws(Failure) -> SwitchHandle? { nil }
}

/// One running incarnation of a node.
protocol AgentHandle: Sendable {
    func send(_ command: AgentCommand) async
    /// Ends the node as a crash does, and waits until it is gone.
    func kill() async
    /// Ends the node without waiting, and loses what its disk has not synced; ``kill()`` may follow.
    func cutPower() async
}

/// Runs all nodes in this process, in virtual time.
final class SimulatedBackend: Backend {
    private final class Handle: AgentHandle {
        private let agent: Agent
        private let host: SimulatedHost
        private let disk: MemoryDisk?
        private let isHalted: Atomic<Bool> = Atomic(false)

        init(agent: Agent, host: SimulatedHost, disk: MemoryDisk?) {
            (self.agent, self.host, self.disk) = (agent, host, disk)
        }

        func send(_ command: AgentCommand) async {
            guard case .pause(let seconds) = command else {
                return await host.perform { [agent] in await agent.handle(command) }
            }
            host.pause(for: .nanoseconds(Int64(seconds * 1e9)))
        }

        func kill() async { await halt(losingWrites: false) }

        func cutPower() async { await halt(losingWrites: true) }

        private func halt(losingWrites: Bool) async {
            guard !isHalted.exchange(true, ordering: .relaxed) else { return }
            host.unplug()
            await agent.stop()
            await host.node.crash()
            disk?.settle(losingWrites: losingWrites)
        }
    }

    private let simulation: Simulation
    private let disks: Mutex<[Int: MemoryDisk]> = Mutex([:])

    init(simulation: Simulation) { self.simulation = simulation }

    var now: Instant { .zero + simulation.elapsed }

    func sleep(for duration: Duration) async { try? await simulation.clock.sleep(for: duration) }

    func identitySeed(of node: Int) -> [UInt8] {
        var random: SeededGenerator = SeededGenerator(seed: simulation.seed).stream(
            "identity",
            UInt64(node)
        )
        return (0..<32).map { _ in UInt8(truncatingIfNeeded: random.next()) }
    }

    func launch(
        _ plan: AgentPlan,
        output: @escaping @Sendable (Record) -> Void
    ) async throws(Failure) -> any AgentHandle {
        let disk: MemoryDisk? = disks.withLock {
            if plan.isDurable, $0[plan.index] == nil {
                $0[plan.index] = MemoryDisk(isDurable: true)
            }
            return $0[plan.index]
        }
        do {
            let host: SimulatedHost = try await SimulatedHost(
                Agent.configuration(for: plan, output: output),
                index: plan.index,
                incarnation: plan.incarnation,
                disk: disk,
                in: simulation
            )
            return Handle(
                agent: Agent(plan, node: host.node, address: host.address, output: output),
                host: host,
                disk: disk
            )
        } catch {
            throw Failure("lab", "cannot start \(plan.name): \(error)")
        }
    }
}
