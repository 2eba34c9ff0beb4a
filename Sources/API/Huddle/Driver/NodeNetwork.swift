import MeshEngine
import MeshFaults
import MeshNet
import MeshWire

/// A node's sockets and fault rules, and the addresses at which it has met its peers.
struct NodeNetwork {
    let socket: FaultySocket
    let discovery: DiscoverySockets?
    /// `nil` for a node that does not leave its machine or simulation.
    private(set) var host: HostNetwork?

    private let capture: (@Sendable (CapturedPacket) -> Void)?
    private var addresses: [NodeID: [SocketAddress]] = [:]
    private var nearby: NearbyNetworks = NearbyNetworks()

    init(
        socket: FaultySocket,
        discovery: DiscoverySockets?,
        host: HostNetwork?,
        capture: (@Sendable (CapturedPacket) -> Void)?
    ) {
        (self.socket, self.discovery, self.host, self.capture) = (socket, discovery, host, capture)
        if capture != nil { socket.captured = [] }
    }

    /// Passes on the datagrams from the allowed interfaces; the batch is `inout` so that it is not copied.
    func receive(
        _ batch: inout ReceiveBatch,
        isDiscovery: Bool,
        into engine: inout Engine,
        now: Instant
    ) {
        for datagram in batch.datagrams where host?.accepts(interface: datagram.interface) != false
        {
            let path: NetworkPath = NetworkPath(datagram.from, from: datagram.to)
            let bytes: RawSpan = batch.bytes(of: datagram)
            receive(bytes, on: path, isDiscovery: isDiscovery, into: &engine, now: now)
        }
    }

    /// Passes a datagram through the fault rules to the engine.
    func receive(
        _ bytes: RawSpan,
        on path: NetworkPath,
        isDiscovery: Bool,
        into engine: inout Engine,
        now: Instant
    ) {
        if socket.isImpaired {
            let passes: Bool = socket.admit(
                bytes,
                on: path,
                node: machine(
                    of: engine.sender(of: bytes) ?? owner(of: path.remote, in: engine),
                    in: engine
                ),
                isDiscovery: isDiscovery,
                now: now
            )
            reportCaptured(with: engine)
            guard passes else { return }
        }
        engine.receive(bytes, from: path.remote, to: path.local, now: now)
    }

    /// Sends and empties a batch.
    func send(_ batch: inout DatagramBatch, of engine: borrowing Engine, now: Instant) {
        if socket.isImpaired {
            socket.send(batch, now: now) { machine(of: owner(of: $0, in: engine), in: engine) }
            reportCaptured(with: engine)
        } else {
            socket.send(batch)
        }
        if batch.hasDiscovery { discovery?.send(batch, now: now) }
        batch.removeAll()
    }

    /// Returns the addresses that this machine has lost, or `nil` if its interfaces are unchanged.
    mutating func rescan() -> [SocketAddress]? {
        discovery?.rescan()
        return host?.rescan()
    }

    mutating func note(_ address: SocketAddress, of node: NodeID) {
        // A roaming node changes its address now and then; old ones are of no use.
        addresses[node] = (addresses[node, default: []].filter { $0 != address } + [address])
            .suffix(8)
    }

    /// Whether the current path to a node leads through a network of this machine.
    mutating func isNearby(_ node: NodeID, now: Instant) -> Bool {
        guard let address = addresses[node]?.last else { return false }
        return nearby.contain(address, now: now)
    }

    /// Returns the node that is connected at `address`, or else one that was.
    private func owner(of address: SocketAddress, in engine: borrowing Engine) -> NodeID? {
        engine.node(at: address) ?? addresses.first { $0.value.contains(address) }?.key
    }

    /// Returns the node whose fault rules apply to a peer: a program shares those of the node that let it in.
    private func machine(of peer: NodeID?, in engine: borrowing Engine) -> NodeID? {
        guard let peer, let owner = engine.roster?.owners[peer] else { return peer }
        return socket.emulator.rules.entries.contains { $0.rule.peer == .node(peer) } ? peer : owner
    }

    /// Decrypts the captured packets while their keys still exist, and passes them on.
    private func reportCaptured(with engine: borrowing Engine) {
        guard let packets = socket.captured else { return }
        socket.captured = []
        for var packet in packets {
            packet.decrypt(with: engine)
            capture?(packet)
        }
    }
}
