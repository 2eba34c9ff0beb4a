package import MeshFaults
import MeshNet
import MeshWire

/// The data port behind the node's own fault rules.
///
/// Without a rule, a batch passes at the cost of one branch. Conditions spare discovery, because a beacon
/// is only a hint and the handshake that follows it is impaired.
package final class FaultySocket {
    package var emulator: NetworkEmulator

    /// The packets since the node last emptied the list; `nil` unless it captures them.
    var captured: [CapturedPacket]?

    private let port: NodePort

    init(_ port: NodePort, seed: UInt64, conditions: LinkConditions) {
        self.port = port
        emulator = NetworkEmulator(FaultRules(seed: seed))
        emulator.rules.add(FaultRule(conditions, direction: .outgoing))
    }

    /// The sockets to watch.
    var sockets: [UDPSocket] { port.sockets }

    /// The address that a simulation gave; `nil` on a machine, which has several.
    var simulatedAddress: SocketAddress? {
        guard case .simulated(let port) = port else { return nil }
        return port.address
    }

    /// The port of the sockets.
    var number: UInt16 { port.number }

    var isImpaired: Bool { !emulator.rules.entries.isEmpty }

    /// When the next delayed datagram is due.
    ///
    /// Every turn asks, so the count is read first: calling the emulator would copy it.
    var deadline: Instant? { emulator.heldCount == 0 ? nil : emulator.deadline }

    /// Returns whether a received datagram passes at once; otherwise it is dropped or delayed.
    func admit(
        _ bytes: RawSpan,
        on path: NetworkPath,
        node: NodeID?,
        isDiscovery: Bool,
        now: Instant
    ) -> Bool {
        let deliveries: [Delivery]? = emulator.submit(
            bytes,
            on: .init(.incoming, address: path.remote, local: path.local, node: node),
            cutsOnly: isDiscovery,
            now: now
        )
        capture(bytes, peer: path.remote, isOutgoing: false, deliveries: deliveries, now: now)
        return NetworkEmulator.passesAtOnce(deliveries)
    }

    /// Sends a batch while there are no rules.
    func send(_ batch: DatagramBatch) { port.send(batch) }

    /// Sends the datagrams of `batch` that go to addresses, as the rules allow.
    func send(_ batch: DatagramBatch, now: Instant, owner: (SocketAddress) -> NodeID?) {
        let passed: DatagramBatch = batch.filter { entry, bytes in
            guard case .address(let address) = entry.destination else { return false }
            let route: NetworkEmulator.Route = .init(
                .outgoing,
                address: address,
                local: entry.source,
                node: owner(address),
                standsAlone: entry.standsAlone
            )
            let deliveries: [Delivery]? = emulator.submit(bytes, on: route, now: now)
            capture(bytes, peer: address, isOutgoing: true, deliveries: deliveries, now: now)
            return NetworkEmulator.passesAtOnce(deliveries)
        }
        port.send(passed)
    }

    private func capture(
        _ bytes: RawSpan,
        peer: SocketAddress,
        isOutgoing: Bool,
        deliveries: [Delivery]?,
        now: Instant
    ) {
        guard captured != nil else { return }
        let packet: CapturedPacket = CapturedPacket(
            bytes.copied,
            peer: peer,
            isOutgoing: isOutgoing,
            deliveries: deliveries,
            drop: emulator.rules.lastDrop,
            now: now
        )
        captured?.append(packet)
    }

    /// Sends the delayed datagrams that are due, and returns the received ones that are.
    func releaseDue(now: Instant) -> [NetworkEmulator.Datagram] {
        var due: DatagramBatch = DatagramBatch()
        var received: [NetworkEmulator.Datagram] = []
        while let (route, bytes) = emulator.popDue(now: now) {
            guard route.direction == .outgoing else {
                received.append((route, bytes))
                continue
            }
            due.append(bytes, to: .address(route.address), from: route.local)
            if route.standsAlone { due.isolateLast() }
        }
        port.send(due)
        return received
    }
}
