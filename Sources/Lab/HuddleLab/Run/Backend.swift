import Huddle
import HuddleConsole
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
}

/// One running incarnation of a node.
protocol AgentHandle: Sendable {
    func send(_ command: AgentCommand) async
    /// Ends the node as a crash does, and waits until it is gone.
    func kill() async
}

/// Runs all nodes in this process, in virtual time.
struct SimulatedBackend: Backend {
    private struct Handle: AgentHandle {
        let agent: Agent
        let host: SimulatedHost

        func send(_ command: AgentCommand) async {
            guard case .pause(let seconds) = command else {
                return await host.perform { await agent.handle(command) }
            }
            host.pause(for: .nanoseconds(Int64(seconds * 1e9)))
        }

        func kill() async {
            host.unplug()
            await agent.stop()
            await host.node.crash()
        }
    }

    let simulation: Simulation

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
        do {
            let host: SimulatedHost = try await SimulatedHost(
                Agent.configuration(for: plan),
                index: plan.index,
                incarnation: plan.incarnation,
                in: simulation
            )
            return Handle(
                agent: Agent(plan, node: host.node, address: host.address, output: output),
                host: host
            )
        } catch {
            throw Failure("lab", "cannot start \(plan.name): \(error)")
        }
    }
}
