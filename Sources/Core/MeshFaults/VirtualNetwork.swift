public import MeshWire

/// Numbered nodes on faulty links, in virtual time.
///
/// The same seed and calls give the same events.
///
/// The owner defines `Event`, so that its timers share one ``schedule`` with the datagrams.
@usableFromInline
package struct VirtualNetwork<Event> {
    @usableFromInline package var schedule: Schedule<Event>
    package var faults: FaultEngine<Int>
    /// The one-way delay of a link without faults.
    package var latency: Duration = .microseconds(50)

    private var deliveries: [Delivery] = []

    /// If `isOrdered`, simultaneous events keep their order.
    ///
    /// Otherwise the seed shuffles them.
    package init(seed: UInt64, start: Instant = .zero, isOrdered: Bool = false) {
        let generator: SeededGenerator = SeededGenerator(seed: seed)
        var links: SeededGenerator = generator.stream("network")
        schedule = Schedule(start: start, ties: isOrdered ? nil : generator.stream("ties"))
        faults = FaultEngine(seed: links.next())
    }

    /// Plans one event for each copy of the datagram that the link delivers.
    @inlinable
    package mutating func send(_ bytes: [UInt8], from: Int, to: Int, as event: ([UInt8]) -> Event) {
        for index in 0..<submit(byteCount: bytes.count, from: from, to: to) {
            var copy: [UInt8] = bytes
            let arrival: Instant = applyDelivery(index, to: &copy)
            schedule.plan(event(copy), at: arrival)
        }
    }

    /// Returns the number of deliveries.
    @usableFromInline
    mutating func submit(byteCount: Int, from: Int, to: Int) -> Int {
        deliveries.removeAll(keepingCapacity: true)
        let now: Instant = schedule.now
        faults.submit(byteCount: byteCount, from: from, to: to, now: now, into: &deliveries)
        return deliveries.count
    }

    /// Applies any corruption and returns the arrival time.
    @usableFromInline
    func applyDelivery(_ index: Int, to bytes: inout [UInt8]) -> Instant {
        deliveries[index].corrupt(&bytes)
        return schedule.now + (latency + deliveries[index].delay)
    }
}

extension SocketAddress {
    /// The address of a node on a virtual network.
    package init(node: Int, subnet: UInt8 = 0) {
        self.init(10, subnet, UInt8(node >> 8), UInt8(node & 255), port: UInt16(20_000 + node))
    }
}

extension Destination {
    /// Calls `body` for each of `count` virtual nodes that a datagram from `sender` is addressed to.
    package func forEachNode(
        of count: Int,
        from sender: Int,
        address: (Int) -> SocketAddress? = { SocketAddress(node: $0) },
        _ body: (Int) -> Void
    ) {
        switch self {
        case .address(let target), .discoveryReply(let target):
            let node: Int = Int(target.low & 0xffff)
            if node < count, address(node) == target { body(node) }
        case .discovery:
            for node in 0..<count where node != sender && address(node) != nil { body(node) }
        }
    }
}
