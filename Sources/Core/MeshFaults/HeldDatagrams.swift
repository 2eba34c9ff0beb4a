package import MeshWire

/// Datagrams that a fault holds back, in the order they come due; bounded in bytes.
///
/// For a live node: what ``FaultEngine`` delays waits here. Beyond the bound datagrams are dropped
/// and counted, never silently (`60-lab.md` §2.4).
package struct HeldDatagrams: Sendable {
    /// One datagram that waits.
    package typealias Held = (
        address: SocketAddress, local: SocketAddress?, bytes: [UInt8], standsAlone: Bool
    )

    /// The most bytes that may wait, 64 MiB.
    package static let byteLimit = 64 << 20

    /// How many datagrams found no room.
    package private(set) var overflowed: UInt64 = 0

    private var schedule: Schedule<Held> = Schedule()
    private var byteCount = 0

    package init() {}

    /// When the next datagram is due; `nil` if none waits.
    package var deadline: Instant? { schedule.next }

    /// Holds every delivery of a datagram that was submitted at `now`.
    package mutating func hold(
        _ bytes: [UInt8],
        address: SocketAddress,
        local: SocketAddress? = nil,
        standsAlone: Bool = false,
        deliveries: [Delivery],
        now: Instant
    ) {
        for delivery in deliveries {
            guard byteCount + bytes.count <= Self.byteLimit else {
                overflowed &+= 1
                continue
            }
            var copy = bytes
            delivery.corrupt(&copy)
            byteCount += copy.count
            schedule.plan((address, local, copy, standsAlone), at: now + delivery.delay)
        }
    }

    /// Takes out the next datagram that is due at `now`.
    package mutating func popDue(now: Instant) -> Held? {
        guard let first = schedule.pop(until: now)?.action else { return nil }
        byteCount -= first.bytes.count
        return first
    }
}
