import HuddleClient
package import MeshFaults
import MeshWire

/// A node's fault rule, in the form in which its programs copy it.
package struct MirroredFault: Codable, Equatable, Sendable {
    private var node: NodeID?
    private var address: String?
    private var port: UInt16?
    private let direction: FaultDirection
    private let conditions: String?

    package init(_ rule: FaultRule) {
        var copied: LinkConditions? = rule.conditions
        // Only the node has read the trace.
        copied?.trace = nil
        conditions = copied?.description
        direction = rule.direction
        switch rule.peer {
        case nil: break
        case .node(let node): self.node = node
        case .address(let address): self.address = address.description
        case .port(let port): self.port = port
        case .machine(let node, let address):
            self.node = node
            self.address = address.description
        }
    }

    fileprivate var rule: FaultRule? {
        let peer: FaultPeer? =
            switch (node, address.flatMap { SocketAddress($0) }) {
            case (let node?, let address?): .machine(node, address)
            case (let node?, nil): .node(node)
            case (nil, let address?): .address(address)
            case (nil, nil): port.map(FaultPeer.port)
            }
        return try? FaultRule(
            conditions.map { try LinkConditions(parsing: $0) },
            peer: peer,
            direction: direction
        )
    }
}

/// Gives a program the fault rules of the node that let it in, because its packets do not pass through that node.
struct FaultMirror {
    private struct Response: Decodable {
        let forPrograms: [MirroredFault]?
    }

    private static let interval: Duration = .milliseconds(40)

    private let node: Node
    private let socket: String
    private var faults: [MirroredFault] = []

    private init(node: Node, socket: String) {
        self.node = node
        self.socket = socket
    }

    /// Copies the rules now, and then until the node stops.
    static func start(on node: Node, socket: String) async {
        var mirror = FaultMirror(node: node, socket: socket)
        await mirror.update(timeout: .seconds(5))
        Task { [first = mirror] in
            var mirror: FaultMirror = first
            while await !node.isStopped {
                await node.sleep(for: interval)
                // A paused node then gets one connection, not one for each check.
                await mirror.update(timeout: nil)
            }
        }
    }

    /// Keeps the last rules while the node is down.
    private mutating func update(timeout: Duration?) async {
        let reply: ControlReply? = try? await ControlClient(path: socket).request(
            "fault.list",
            timeout: timeout
        )
        guard let latest = try? reply?.decode(Response.self).forPrograms, latest != faults else {
            return
        }
        faults = latest
        await node.withFaults { rules in
            rules.remove { _ in true }
            for rule in latest.compactMap(\.rule) { rules.add(rule) }
        }
    }
}
