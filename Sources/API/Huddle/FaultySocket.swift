package import MeshFaults
import MeshNet
import MeshWire

/// The data port behind the node's own fault rules.
///
/// Without a rule, a batch passes at the cost of one branch. Conditions spare discovery, because a beacon
/// is only a hint and the handshake that follows it is impaired.
package final class FaultySocket {
    package var rules: FaultRules

    /// The packets since the node last emptied the list; `nil` unless it captures them.
    var captured: [CapturedPacket]?

    private let port: NodePort
    private var outgoing: HeldDatagrams = HeldDatagrams()
    private var incoming: HeldDatagrams = HeldDatagrams()
    /// Whether any datagram was ever held.
    private var mayHold: Bool = false

    init(_ port: NodePort, seed: UInt64, conditions: LinkConditions) {
        self.port = port
        rules = FaultRules(seed: seed)
        rules.add(FaultRule(conditions, direction: .outgoing))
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

    var isImpaired: Bool { !rules.entries.isEmpty }

    /// When the next delayed datagram is due.
    var deadline: Instant? { mayHold ? earliest(outgoing.deadline, incoming.deadline) : nil }

    /// Returns whether a received datagram passes at once; otherwise it is dropped or delayed.
    func admit(
        _ bytes: RawSpan,
        on path: NetworkPath,
        node: NodeID?,
        isDiscovery: Bool,
        now: Instant
    ) -> Bool {
        let deliveries: [Delivery]? = rules.judge(
            byteCount: bytes.byteCount,
            direction: .incoming,
            address: path.remote,
            node: node,
            cutsOnly: isDiscovery,
            now: now
        )
        capture(bytes, peer: path.remote, isOutgoing: false, deliveries: deliveries, now: now)
        guard let deliveries, deliveries != [Delivery(delay: .zero)] else { return true }
        mayHold = true
        incoming.hold(
            bytes.copied,
            address: path.remote,
            local: path.local,
            deliveries: deliveries,
            now: now
        )
        return false
    }

    /// Sends a batch while there are no rules.
    func send(_ batch: DatagramBatch) { port.send(batch) }

    /// Sends the datagrams of `batch` that go to addresses, as the rules allow.
    func send(_ batch: DatagramBatch, now: Instant, owner: (SocketAddress) -> NodeID?) {
        var passed: DatagramBatch = DatagramBatch()
        for entry in batch.entries {
            guard case .address(let address) = entry.destination else { continue }
            let deliveries: [Delivery]? = rules.judge(
                byteCount: entry.byteCount,
                direction: .outgoing,
                address: address,
                node: owner(address),
                now: now
            )
            let bytes: [UInt8] = batch.bytes(of: entry)
            capture(bytes.raw, peer: address, isOutgoing: true, deliveries: deliveries, now: now)
            if let deliveries, deliveries != [Delivery(delay: .zero)] {
                mayHold = true
                outgoing.hold(
                    bytes,
                    address: address,
                    local: entry.source,
                    standsAlone: entry.standsAlone,
                    deliveries: deliveries,
                    now: now
                )
            } else {
                passed.append(bytes, to: entry.destination, from: entry.source)
                if entry.standsAlone { passed.isolateLast() }
            }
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
            drop: rules.lastDrop,
            now: now
        )
        captured?.append(packet)
    }

    /// Sends the delayed datagrams that are due, and returns the received ones that are.
    func releaseDue(now: Instant) -> [HeldDatagrams.Held] {
        var due: DatagramBatch = DatagramBatch()
        while let datagram = outgoing.popDue(now: now) {
            due.append(datagram.bytes, to: .address(datagram.address), from: datagram.local)
            if datagram.standsAlone { due.isolateLast() }
        }
        port.send(due)
        var received: [HeldDatagrams.Held] = []
        while let datagram = incoming.popDue(now: now) { received.append(datagram) }
        return received
    }
}
