package import MeshEngine
import MeshFaults
import MeshMessaging
import MeshNet
import MeshTransport
package import MeshWire

/// Shows a node's engine, links and sockets to status reports and experiments, and steers its search for peers.
package struct NetworkInspector {
    private let port: DriverPort

    init(_ port: DriverPort) { self.port = port }

    /// The engine's state in figures.
    package var status: EngineStatus { port.driver.engine.status }

    /// The room's servers, present or not.
    package var servers: Set<NodeID> { port.driver.engine.servers }

    /// The smallest socket buffer that the kernel has granted.
    package var bufferBytes: Int? { port.driver.network.socket.sockets.map(\.bufferBytes).min() }

    /// The channels on which a member's slow reader keeps this node's senders waiting.
    package var slowReaders: [(node: NodeID, channel: String)] {
        port.driver.engine.messaging.slowReaders
    }

    /// The numbers of commands and of sends that the application is waiting for.
    var requestCounts: (commands: Int, sends: Int) { port.driver.requestCounts }

    var messageStatistics: MessagingStatistics {
        port.pollReaders(all: true)
        return port.driver.engine.messaging.statistics
    }

    /// Returns the ``status`` to a reader of the links' figures, which repeated reads keep current.
    package func inspectLinks() -> EngineStatus {
        if port.driver.isRunning { port.handle(.linksInspected) }
        return status
    }

    /// Looks for members of the room at these addresses.
    package func dial(_ addresses: [SocketAddress]) { port.handle(.dial(addresses)) }

    /// Returns the connected nodes that have these addresses.
    package func peers(at addresses: [SocketAddress]) -> [NodeID] {
        addresses.compactMap { port.driver.engine.node(at: $0) }
    }

    /// Asks the machine's neighbors directly, in case multicast is blocked, until the task is cancelled.
    func probeNeighbors(port number: UInt16) async {
        guard port.driver.network.discovery != nil, port.driver.network.host != nil else { return }
        await port.sleep(for: .milliseconds(300))
        while !Task.isCancelled {
            port.handle(.probe(port.driver.network.host?.neighbors(port: number) ?? []))
            await port.sleep(for: .seconds(1))
        }
    }

    /// Reads or changes the fault rules in force.
    func withFaults<Value>(_ body: (inout FaultRules) -> Value) -> Value {
        let socket: FaultySocket = port.driver.network.socket
        let deadline: Instant? = socket.deadline
        socket.emulator.update(now: port.turnInstant)
        let value: Value = body(&socket.emulator.rules)
        socket.emulator.update(now: port.turnInstant)
        if socket.deadline != deadline { port.driver.arm(.delayedPackets, at: socket.deadline) }
        return value
    }
}
