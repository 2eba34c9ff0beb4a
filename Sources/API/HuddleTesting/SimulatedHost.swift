package import Huddle
package import HuddleStorage
import MeshCrypto
import MeshNet
package import MeshWire
import Synchronization

/// A node on a simulation's network that is in no room yet, and that can be paused and replaced.
package struct SimulatedHost: Sendable {
    package let node: Node
    private let link: SimulatedLink
    private let loop: SimulatedLoop
    private let core: SimulationCore

    package var address: SocketAddress { link.address }

    /// Starts a node at the next free index, or at that of a node that was unplugged.
    package init(
        _ configuration: NodeConfiguration,
        index: Int,
        incarnation: Int = 0,
        disk: MemoryDisk? = nil,
        in simulation: Simulation
    ) async throws(HuddleError) {
        core = simulation.network.core
        loop = SimulatedLoop(core: core)
        link = SimulatedLink(index: index, core: core, loop: loop)
        core.state.withLock { [link] in
            if index == $0.links.count { $0.links.append(link) } else { $0.links[index] = link }
        }
        var draws: SeededGenerator = SeededGenerator(seed: simulation.seed).stream(
            "node",
            UInt64(index | incarnation << 16)
        )
        var place: SimulatedPlace = SimulatedPlace(
            loop: EventLoop(backend: loop),
            port: link,
            secrets: SeededSecrets(seed: draws.next()),
            unixOrigin: Simulation.unixOrigin
        )
        place.disk = disk
        node = try await Node.start(configuration, in: place)
        link.attach(node)
    }

    /// Holds back the node's datagrams, timers and tasks, as if its process were stopped.
    package func pause(for duration: Duration) {
        loop.suspend(until: core.now + duration)
    }

    /// Runs `body`, and waits for it unless the node is paused.
    package func perform(_ body: @escaping @Sendable () async -> Void) async {
        if loop.isSuspended { Task { await body() } } else { await body() }
    }

    /// Disconnects the node, and ends any pause so that it can be shut down.
    package func unplug() {
        core.unplug(link.index)
        loop.resume()
    }
}

extension Simulation {
    /// Runs `body` as a task of the simulation, and lets virtual time pass until it returns.
    package func drive<Value: Sendable>(
        _ body: @escaping @Sendable () async -> Value
    ) async -> Value {
        let core: SimulationCore = network.core
        let goal: UInt64 = core.prepare()
        let task: Task<Value, Never> = GlobalJobs.$simulation.withValue(core) {
            Task {
                defer { core.reach(goal) }
                return await body()
            }
        }
        core.open(goal, within: .seconds(365 * 86_400))
        _ = await core.end(of: goal)
        return await task.value
    }
}
