import MeshWire

/// A small frame that goes into the next packet, and is repeated until it is acknowledged.
///
/// It names its subject only. The frame is made when it leaves, from the state at that time.
enum UrgentFrame: Hashable, Sendable {
    case settings
    case resume(from: ChannelNumber)
    /// A RESUME for one channel, which acknowledges the messages that parity has restored.
    case restored(ChannelNumber)
    case channelOpen(ChannelNumber)
    case channelClose(ChannelNumber)
    case cancel(ChannelNumber, sequence: UInt64)
    case window(ChannelNumber)
    case windowAll
    case latest(ChannelNumber, key: UInt64, LatestFragment)
    case endpoint(UInt64)
}

/// Queues the frames that leave before all messages, outside congestion control.
final class ControlFrames {
    private static let datagramLimit: Int = 64

    /// The datagrams that were dropped because too many waited.
    private(set) var droppedCount: UInt64 = 0
    private var datagrams: Ring<(machine: ControlProtocol, bytes: [UInt8])> = Ring()
    private var urgent: Ring<UrgentFrame> = Ring()
    private var isQueued: Set<UrgentFrame> = []
    private var endpointFrames: [UInt64: Frame] = [:]
    private var nextEndpointFrame: UInt64 = 0

    var firstUrgent: UrgentFrame? { urgent.isEmpty ? nil : urgent[0] }
    var isEmpty: Bool { urgent.isEmpty && datagrams.isEmpty }

    /// Queues a frame, unless it is waiting already.
    func enqueue(_ frame: UrgentFrame) {
        if isQueued.insert(frame).inserted { urgent.append(frame) }
        assert(isQueued.count == urgent.count)
    }

    func removeFirstUrgent() {
        if let frame = urgent.popFirst() { isQueued.remove(frame) }
    }

    /// Queues a datagram in place of the oldest if necessary; returns `false` if no packet can hold it.
    func send(_ bytes: [UInt8], machine: ControlProtocol) -> Bool {
        guard bytes.count + 4 <= PacketBuilder.floorBytes else { return false }
        if datagrams.count >= Self.datagramLimit {
            datagrams.dropFirst()
            droppedCount += 1
        }
        datagrams.append((machine, bytes))
        return true
    }

    /// Queues a frame of the endpoint until it is acknowledged.
    func send(_ frame: Frame) {
        endpointFrames[nextEndpointFrame] = frame
        enqueue(.endpoint(nextEndpointFrame))
        nextEndpointFrame += 1
    }

    /// Returns a frame of the endpoint until it is acknowledged.
    func endpointFrame(_ number: UInt64) -> Frame? { endpointFrames[number] }

    func didAcknowledge(endpointFrame number: UInt64) { endpointFrames[number] = nil }

    /// Writes the next datagram if it is the clock's, which travels alone so that nothing delays it.
    func writeClock(into packet: PacketBuilder) -> Bool {
        writeDatagram(isClock: true, into: packet)
    }

    /// Writes the datagrams up to the next of the clock's.
    func writeDatagrams(into packet: PacketBuilder) {
        while writeDatagram(isClock: false, into: packet) {}
    }

    func removeAll() {
        datagrams.removeAll()
        urgent.removeAll()
        (isQueued, endpointFrames) = ([], [:])
    }

    @inline(__always)
    private func writeDatagram(isClock: Bool, into packet: PacketBuilder) -> Bool {
        guard !datagrams.isEmpty, (datagrams[0].machine == .clock) == isClock,
            datagrams[0].bytes.count + 4 <= packet.room
        else { return false }
        let (machine, bytes): (ControlProtocol, [UInt8]) = datagrams.removeFirst()
        return packet.append(.control(machine: machine.rawValue, bytes))
    }
}
