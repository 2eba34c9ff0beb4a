import MeshWire

/// Chooses between copies and parity for each message, and writes them when they are due.
///
/// Parity survives more losses than a copy of the same size, but needs later messages to do so. Copies
/// are used where a retry arrives about as soon as those. A bulk transfer gets no parity.
struct RedundantSender {
    /// With so few messages in flight, parity has nothing to combine.
    static let sparseMessages: Int = 2
    /// With up to this many, later packets reveal a loss too slowly, so messages are retried on a timer.
    ///
    /// Such a stream gets copies on a short path, or if it cannot have parity.
    static let thinMessages: Int = 8
    /// The round trip below which a path is short.
    static let shortPath: Nanoseconds = 30 * .millisecond

    /// The payload bytes of all copies and parity frames.
    private(set) var sentBytes: UInt64 = 0
    private var redundancy: Redundancy = Redundancy()
    private var encoder: ParityEncoder = ParityEncoder()
    private var backoff: ParityBackoff = ParityBackoff()

    /// Whether the path loses enough packets for redundancy.
    var isActive: Bool { redundancy.isActive }
    var hasPending: Bool { !redundancy.pending.isEmpty }
    var deadline: Instant { hasPending ? redundancy.deadline ?? .never : .never }

    mutating func record(arrived: Int, lost: Int, late: Int) {
        redundancy.record(arrived: arrived, lost: lost, late: late)
        backoff.record(arrived: arrived, lost: lost)
    }

    /// Schedules redundancy for a channel's newest message, which has just left in one frame.
    mutating func protectNewest(of channel: OutgoingChannel, rate: SendRate, now: Instant) {
        guard (TrafficClass.high ... .low).contains(channel.trafficClass) else { return }
        let roundTrip: Nanoseconds = rate.smoothedRoundTrip
        channel.bulkDetector.record(backlog: channel.queuedCost, roundTrip: roundTrip, now: now)
        let size: Int = channel.messages[channel.startedCount - 1].byteCount
        let isThin: Bool = channel.startedCount <= Self.thinMessages
        let prefersCopies: Bool =
            channel.startedCount <= Self.sparseMessages || isThin && roundTrip < Self.shortPath
        let usesParity: Bool =
            !prefersCopies && size <= ParityFrame.byteLimit
            && !channel.bulkDetector.isBulk(now: now)
            && backoff.admit(
                loss: redundancy.loss,
                hasQueue: !rate.isQueueShort,
                roundTrip: roundTrip,
                now: now
            )
        guard size > 0, usesParity || isThin, rate.isQueueShort else { return }
        redundancy.schedule(
            usesParity ? .parity : .copies,
            isRetried: isThin,
            channel: channel.number,
            sequence: channel.nextSequence - 1,
            roundTrip: roundTrip.duration,
            now: now
        )
    }

    /// Writes what is due, and what is almost due if the packet leaves anyway.
    mutating func write(
        into packet: PacketBuilder,
        channels: borrowing ChannelTable<OutgoingChannel>,
        rate: SendRate,
        now: Instant
    ) {
        redundancy.refill(rate: rate.pacingRate, now: now)
        let roundTrip: Duration = rate.smoothedRoundTrip.duration
        let early: Duration = Redundancy.spacing(roundTrip: roundTrip) / 2
        while let index = redundancy.firstDue(by: packet.hasContent ? now + early : now) {
            let entry: Redundancy.Entry = redundancy.pending[index]
            guard let channel = channels.channel(entry.channel),
                let place = channel.place(of: entry.sequence),
                channel.messages[place].state == .live
            else {
                redundancy.remove(at: index)
                continue
            }
            // Redundancy is omitted if it would delay other data.
            let isAllowed: Bool = redundancy.hasBudget && rate.hasWindow && rate.isQueueShort
            switch isAllowed ? write(entry, at: place, of: channel, into: packet) : .omitted {
            case .noRoom where packet.hasContent: return
            case .omitted
            where entry.method == .parity && entry.round == 0 && place == channel.startedCount - 1:
                redundancy.deferToTail(at: index, roundTrip: roundTrip, now: now)
            // What does not fit into an otherwise empty packet would stay due forever.
            case .written, .omitted, .noRoom:
                redundancy.advance(at: index, roundTrip: roundTrip, now: now)
            }
        }
    }

    private enum Outcome { case written, omitted, noRoom }

    private mutating func write(
        _ entry: Redundancy.Entry,
        at place: Int,
        of channel: OutgoingChannel,
        into packet: PacketBuilder
    ) -> Outcome {
        let (size, before): (Int, Int) = (channel.messages[place].byteCount, packet.count)
        var payload: Int = size
        if entry.method == .parity {
            guard let frame = encoder.frame(for: place, of: channel, round: entry.round) else {
                encoder.account(earned: size, spent: 0)
                return .omitted
            }
            guard packet.append(.parity(frame)) else { return .noRoom }
            packet.noteMessage()
            payload = frame.bytes.count
            encoder.account(earned: size, spent: payload)
        } else {
            guard channel.writeCopy(of: place, into: packet) else { return .noRoom }
            if entry.method == .tail { encoder.account(earned: 0, spent: size) }
        }
        redundancy.spend(packet.count - before)
        sentBytes += UInt64(payload)
        return .written
    }
}
