import MeshWire
import Testing

@testable import MeshTransport

@Suite("Loss recovery and the send rate")
struct LossRecoveryTests {
    /// Sends packets that each track the message with their own number.
    private final class Path {
        final class Observer: RecoveryObserver {
            var (acknowledged, repeated): ([UInt64], [UInt64]) = ([], [])

            func didAcknowledge(_ frame: SentFrame) {
                if case .message(_, let sequence, _) = frame { acknowledged.append(sequence) }
            }

            func retransmit(_ frame: SentFrame) {
                if case .message(_, let sequence, _) = frame { repeated.append(sequence) }
            }

            func didResolve(arrived: Int, lost: Int, late: Int) {}
        }

        let recovery: LossRecovery<Observer>
        let space: PacketSpace
        let rate = SendRate(now: .zero)
        let observer = Observer()
        var now = Instant.zero + .seconds(1)

        init() {
            recovery = LossRecovery(rate: rate, observer: observer)
            space = recovery.open(1, now: now)
            recovery.makeCurrent(space)
        }

        var figures: TransportStatistics {
            var figures = TransportStatistics()
            recovery.report(into: &figures)
            rate.report(into: &figures)
            return figures
        }

        func send(_ numbers: Range<UInt64>) {
            for number in numbers {
                let packet = PacketBuilder()
                packet.begin(capacity: PacketBuilder.floorBytes)
                packet.bytes.appendZeros(PacketBuilder.floorBytes)
                packet.noteMessage()
                packet.frames.append(.message(2, sequence: number, 0..<1))
                recovery.didSend(packet, number: number, in: space, now: now)
            }
        }

        func acknowledge(_ ranges: ClosedRange<UInt64>...) throws(ProtocolViolation) {
            now += .milliseconds(10)
            let frame = AcknowledgmentFrame(ranges: ranges, delay: 0)
            try recovery.receive(frame, in: space, now: now)
        }
    }

    @Test("a packet three behind is lost, and its late arrival widens the threshold")
    func threshold() throws {
        let path = Path()
        path.send(0..<4)
        try path.acknowledge(1...3)
        #expect(path.observer.repeated == [0])
        try path.acknowledge(0...3)
        #expect(path.observer.acknowledged == [1, 2, 3, 0])
        #expect(path.figures.packetsLostSpuriously == 1)
        path.send(4..<8)
        try path.acknowledge(5...7, 0...3)
        #expect(path.observer.repeated == [0])
        #expect(path.figures.inFlightBytes == Limits.datagramFloorBytes)
    }

    @Test("a probe carries the two oldest packets without declaring them lost")
    func probe() throws {
        let path = Path()
        path.send(0..<3)
        let due = path.recovery.deadline
        let isProbing = path.recovery.advance(to: due)
        #expect(isProbing && path.observer.repeated == [0, 1])
        #expect(path.figures.packetsLost == 0)
    }

    @Test("acknowledging a number that never left is a violation")
    func unsent() {
        let path = Path()
        path.send(0..<2)
        #expect(throws: ProtocolViolation.unsentAcknowledged(2)) { try path.acknowledge(0...2) }
        #expect(path.observer.acknowledged.isEmpty)
    }

    @Test("a full window stops data but not control messages, and a new path opens it")
    func window() {
        let path = Path()
        path.send(0..<10)
        #expect(!path.rate.hasWindow && path.rate.allowsControl)
        path.recovery.migrate(now: path.now)
        #expect(path.rate.allowsData && path.observer.repeated == Array(0..<10))
    }
}

@Suite("The components of the lanes")
struct LaneComponentTests {
    @Test("a second message starts only if all of it fits beside the first")
    func credit() {
        var credit = SendCredit()
        #expect(credit.admits(2 << 20))
        credit.start(1 << 19)
        #expect(credit.admits(1 << 19) && !credit.admits(1 << 19 + 1))
        credit.spend(1 << 19)
        #expect(credit.admits(2 << 20))
    }

    @Test("a channel stops in the middle of a message at the peer's limit")
    func channelLimit() {
        let channel = OutgoingChannel(
            number: 0,
            name: [],
            trafficClass: .normal,
            base: 0,
            limit: 100
        )
        channel.messages.append(
            OutgoingMessage(
                token: 0,
                trailer: ShortBytes(),
                bytes: pattern(0, 300),
                options: .reliable
            )
        )
        var credit = SendCredit()
        let packet = PacketBuilder()
        packet.begin(capacity: 1200)
        let hasStarted = channel.startNext(for: packet, credit: &credit)
        let written = channel.writeRest(into: packet, isUrgent: false, credit: &credit)
        #expect(hasStarted && written == nil)
        #expect(channel.messages[0].sentOffset == 100)
        #expect(!channel.canSend(credit))
    }

    @Test("a window asks for one update when half of it is used, and doubles if that was quick")
    func window() {
        var window = ReceiveWindow(size: 1000, now: .zero)
        let results = [
            window.charge(1000), window.release(499), window.release(1), window.release(1),
        ]
        #expect(results == [true, false, true, false])
        let limit = window.update(roundTrip: .seconds(1), hasGaps: false, maximum: 9000, now: .zero)
        let fits = window.charge(1502)
        #expect(limit == 2501 && !fits)
    }

    @Test("an urgent frame waits once, and a clock datagram is not written with others")
    func controlFrames() {
        let (frames, packet) = (ControlFrames(), PacketBuilder())
        for frame in [UrgentFrame.windowAll, .settings, .windowAll] { frames.enqueue(frame) }
        frames.removeFirstUrgent()
        frames.removeFirstUrgent()
        #expect(frames.firstUrgent == nil)
        for machine in [ControlProtocol.consensus, .clock, .consensus] {
            _ = frames.send([9], machine: machine)
        }
        packet.begin(capacity: 100)
        frames.writeDatagrams(into: packet)
        let bytes = packet.bytes.withBytes { $0.copied }
        #expect(bytes == [Frame.Kind.control, 1, 1, 9])
    }

    @Test("a latest value is repeated once its key is still, until it is acknowledged")
    func latest() throws {
        let (sender, frames) = (FastSender(configuration: .init()), ControlFrames())
        let options = SendOptions(lane: .fast, key: 5, isLatest: true)
        try sender.send([1], as: SendToken(channel: 2, number: 0), options: options, now: .zero)
        let later = Instant.zero + .milliseconds(60)
        try sender.send([2], as: SendToken(channel: 2, number: 1), options: options, now: later)
        sender.advance(frames: frames, now: .zero + .milliseconds(100))
        #expect(frames.firstUrgent == nil)
        sender.advance(frames: frames, now: later + .milliseconds(100))
        let fragment = LatestFragment(sequence: 1, index: 0)
        #expect(frames.firstUrgent == .latest(2, key: 5, fragment))
        let isWhole = sender.didAcknowledge(fragment, channel: 2, key: 5)
        #expect(isWhole && !sender.hasLatest(on: 2))
    }

    @Test(
        "a fast message that has begun outlasts its deadline, and one that has not is dropped whole"
    )
    func begunMessage() throws {
        let (sender, frames) = (FastSender(configuration: .init()), ControlFrames())
        for number: UInt64 in 0..<2 {
            try sender.send(
                [UInt8](repeating: 7, count: 15_000),
                as: SendToken(channel: 2, number: number),
                options: SendOptions(lane: .fast),
                now: .zero
            )
        }
        let packet = PacketBuilder()
        var now = Instant.zero
        while !sender.isEmpty {
            packet.begin(capacity: 1200)
            sender.write(into: packet, now: now)
            now += .milliseconds(100)
            sender.advance(frames: frames, now: now)
        }
        #expect(sender.counts == (sent: 1, dropped: 1))
    }

    @Test("the receiver orders messages, skips cancelled ones, and closes after the last")
    func receiver() throws {
        let output = LaneOutput()
        let receiver = ReliableReceiver(
            configuration: .init(),
            firstSequence: 0,
            output: output,
            now: .zero
        )
        _ = try receiver.receiveOpen(2, name: [7], now: .zero)
        try receiver.receiveClose(2, final: 3, now: .zero)
        for sequence: UInt64 in [2, 0] {
            let (header, bytes) = (MessageHeader(channel: 2, sequence: sequence), [UInt8(sequence)])
            try receiver.receive(header, bytes.raw, now: .zero)
        }
        #expect(output.events.removeMessage().message.bytes == [0] && output.events.isEmpty)
        try receiver.receiveCancel(2, 1..<2, now: .zero)
        let last = ReceivedMessage(bytes: [2], channel: 2, name: [7], lane: .reliable, sequence: 2)
        #expect([output.nextEvent(), output.nextEvent()] == [.received(last), .channelClosed(2)])
    }

    @Test("a message that is cancelled before it leaves needs no frame")
    func cancelUnsent() throws {
        let output = LaneOutput()
        let sender = ReliableSender(
            configuration: .init(),
            firstSequence: 0,
            rate: SendRate(now: .zero),
            output: output
        )
        try sender.send(
            trailer: ShortBytes(),
            [1],
            token: 0,
            on: sender.channels[0],
            options: SendOptions(expires: .zero)
        )
        sender.expire(now: .zero)
        let packet = PacketBuilder()
        packet.begin(capacity: 100)
        _ = sender.write(.control, into: packet, now: .zero)
        #expect(packet.count == 0 && output.frames.firstUrgent == nil && sender.scheduler.isEmpty)
        let event = output.nextEvent()
        #expect(event == .outcome(SendToken(channel: 0, number: 0), .expired))
    }
}
