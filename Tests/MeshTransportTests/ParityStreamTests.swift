import MeshWire
import Testing

@testable import MeshTransport

@Suite("Parity on a connection")
struct ParityStreamTests {
    private static let interval: Duration = .nanoseconds(8_333_333)

    private static func parityFrames(in content: [UInt8]) -> [ParityFrame] {
        frames(in: content).compactMap { if case .parity(let frame) = $0 { frame } else { nil } }
    }

    private static func frames(in content: [UInt8]) -> [Frame] {
        var reader = ByteReader(content.raw)
        var frames: [Frame] = []
        while reader.remaining > 0, let frame = try? Frame(reading: &reader) {
            frames.append(frame)
        }
        return frames
    }

    /// A pair with a round trip of 100 ms, whose left side has opened channel 2.
    private func pair(loss: Double, seed: UInt64 = 1) throws -> ConnectionPair {
        let pair = ConnectionPair(seed: seed, link: .init(delay: .milliseconds(50), loss: loss))
        _ = try pair.left.openChannel(name: [1], class: .normal)
        return pair
    }

    /// Sends 120 messages a second, and returns the sorted delays of those that arrive meanwhile.
    @discardableResult
    private func stream(
        _ count: Int,
        size: Int = 200,
        on pair: inout ConnectionPair
    ) throws -> [Duration] {
        let (first, start) = (Int(pair.left.statistics.messagesSent), pair.now)
        var delays: [Duration] = []
        for number in first..<first + count {
            _ = try pair.left.send(pattern(number, size), on: 2, now: pair.now)
            pair.run(until: pair.now + Self.interval, while: { _ in true }) { pair, _, event in
                guard case .received(let message) = event, message.sequence >= first else {
                    return true
                }
                #expect(message.bytes == pattern(Int(message.sequence), size))
                delays.append(pair.now - (start + Self.interval * (Int(message.sequence) - first)))
                return true
            }
        }
        return delays.sorted()
    }

    @Test(
        "at 120 messages a second, 100 ms and 5 % loss, 99 % need no retransmission",
        arguments: UInt64(1)...2
    )
    func target(seed: UInt64) throws {
        var pair = try pair(loss: 0.05, seed: seed)
        try stream(300, on: &pair)
        let before = pair.left.statistics
        let delays = try stream(1500, on: &pair)
        #expect(delays.count > 1480)
        #expect(delays[delays.count * 99 / 100] < .milliseconds(75))
        let after = pair.left.statistics
        #expect(after.redundantBytes - before.redundantBytes <= 1510 * 200)
        // The receiver acknowledges what it restores; 75 messages are lost.
        #expect(after.retransmittedBytes - before.retransmittedBytes < 30 * 200)
    }

    @Test("the last message of a stream is repaired without a round trip", arguments: [200, 150])
    func tail(size: Int) throws {
        var pair = try pair(loss: 0.05)
        try stream(400, on: &pair)
        pair.link.loss = 0
        try stream(30, on: &pair)
        var isDropped = false
        pair.filter = { side, _, _ in side == .right || exchange(&isDropped, with: true) }
        _ = try pair.left.send(pattern(7, size), on: 2, now: pair.now)
        pair.run(for: .milliseconds(85))
        #expect(pair.received(.right).last?.sequence == 430)
        #expect(pair.received(.right).last?.bytes == pattern(7, size))
    }

    @Test("the receiver remembers messages only while the path is lossy")
    func memory() throws {
        var pair = try pair(loss: 0)
        try stream(100, size: 10, on: &pair)
        #expect(pair.right.lanes.decoder == nil)
        pair.link.loss = 0.05
        try stream(200, size: 10, on: &pair)
        #expect(pair.right.lanes.decoder != nil)
        pair.link.loss = 0
        try stream(800, size: 10, on: &pair)
        #expect(pair.right.lanes.decoder == nil)
    }

    @Test("a bulk transfer gets no parity", arguments: [100, 1000, 5000])
    func bulk(size: Int) throws {
        var pair = try pair(loss: 0.05)
        var parityCount = 0
        pair.filter = { _, content, _ in
            parityCount += Self.parityFrames(in: content).count
            return true
        }
        for number in 0..<400_000 / size {
            _ = try pair.left.send(pattern(number, size), on: 2, now: pair.now)
        }
        pair.run(for: .seconds(10))
        #expect(pair.received(.right).count == 400_000 / size)
        #expect(parityCount == 0)
    }

    @Test("parity mostly pauses on a link that only carries the stream itself")
    func narrowLink() throws {
        var pair = try pair(loss: 0.02)
        pair.link.rate = 48_000
        try stream(2400, on: &pair)
        #expect((1..<2400 * 200 / 4).contains(pair.left.statistics.redundantBytes))
    }

    @Test("a copy that no packet can hold does not keep the connection busy")
    func oversizedCopy() {
        var sender = RedundantSender()
        sender.record(arrived: 10, lost: 5, late: 0)
        let channel = OutgoingChannel(
            number: 0,
            name: [],
            trafficClass: .normal,
            base: 0,
            limit: .max
        )
        channel.messages.append(
            OutgoingMessage(
                token: 0,
                trailer: ShortBytes(),
                bytes: pattern(0, 1350),
                options: .reliable
            )
        )
        var (credit, now) = (SendCredit(), Instant.zero + .seconds(1))
        let (packet, rate) = (PacketBuilder(), SendRate(now: now))
        packet.begin(capacity: 1420)
        _ = channel.startNext(for: packet, credit: &credit)
        _ = channel.writeRest(into: packet, isUrgent: false, credit: &credit)
        sender.protectNewest(of: channel, rate: rate, now: now)
        var channels: ChannelTable<OutgoingChannel> = Ring()
        channels.append(channel)
        now = sender.deadline
        #expect(now < .never)
        packet.begin(capacity: PacketBuilder.floorBytes)
        sender.write(into: packet, channels: channels, rate: rate, now: now)
        #expect(packet.count == 0 && sender.deadline > now)
    }

    @Test(
        "under loss, reordering, cancellation, mixed sizes and resumption, messages arrive once and intact",
        arguments: UInt64(1)...6
    )
    func property(seed: UInt64) throws {
        var generator = SeededGenerator(seed: seed)
        let link = ConnectionPair.Link(
            delay: .milliseconds(60),
            late: 0.1,
            loss: 0.07,
            duplication: 0.05
        )
        var pair = ConnectionPair(seed: seed, link: link)
        var parityCount = 0
        pair.filter = { _, content, _ in
            parityCount += Self.parityFrames(in: content).count
            return true
        }
        var channels = try (0..<2).map { _ in try pair.left.openChannel(name: [1], class: .normal) }
        var sent: [[UInt8]: (token: SendToken, isOrdered: Bool)] = [:]
        for number in 0..<900 {
            let index = Int.random(in: 0..<2, using: &generator)
            let size = Int.random(
                in: generator.happens(0.05) ? 0...3000 : 0...120,
                using: &generator
            )
            let bytes =
                [UInt8(number >> 8), UInt8(number & 255)]
                + (0..<size).map { _ in
                    generator.happens(0.3) ? 0 : UInt8.random(in: 0...255, using: &generator)
                }
            var options = SendOptions()
            options.isOrdered = index == 0 || generator.happens(0.3)
            if generator.happens(0.05) { options.expires = pair.now + .milliseconds(20) }
            let token = try pair.left.send(
                bytes,
                on: channels[index],
                options: options,
                now: pair.now
            )
            sent[bytes] = (token, options.isOrdered)
            pair.run(for: .milliseconds(Int.random(in: 0...10, using: &generator)))
            if generator.happens(0.05) { pair.left.cancel(token) }
            if generator.happens(0.005) {
                pair.left.closeChannel(channels[index])
                channels[index] = try pair.left.openChannel(name: [1], class: .normal)
            }
            if number == 700 {
                pair.dropFlights()
                pair.rekey(resumed: true)
            }
        }
        pair.run(for: .seconds(10))
        #expect(pair.violation == nil && !pair.isBusy)
        #expect(parityCount > 200)
        #expect(pair.left.statistics.queuedBytes == 0 && pair.right.statistics.bufferedBytes == 0)
        var newestOrdered: [ChannelNumber: UInt64] = [:]
        for message in pair.received(.right) {
            let found = sent.removeValue(forKey: message.bytes)
            let original = try #require(found, "altered or duplicated")
            #expect(original.token.channel == message.channel)
            // An ordered message waits for all earlier ones.
            #expect(message.sequence >= newestOrdered[message.channel] ?? 0)
            if original.isOrdered { newestOrdered[message.channel] = message.sequence }
        }
        let outcomes = pair.outcomes(.left)
        #expect(sent.values.allSatisfy { [.cancelled, .expired].contains(outcomes[$0.token]) })
    }

    @Test("random parity among messages is taken or refused, and never traps")
    func hostile() {
        var generator = SeededGenerator(seed: 2)
        var connection = ConnectionHostileTests.connection()
        var (refused, delivered) = (0, 0)
        for number in UInt64(0)..<4000 {
            let sequence = UInt64.random(in: 4...12, using: &generator)
            let bytes = [UInt8](repeating: 0, count: Int.random(in: 0...4, using: &generator))
            let parity = ParityFrame(
                channel: 0,
                sequence: generator.happens(0.02) ? 1 << 62 - 1 : sequence,
                mask: UInt16.random(in: 1...31, using: &generator),
                shape: UInt16.random(
                    in: generator.happens(0.1) ? 0...UInt16.max : 0...3,
                    using: &generator
                ),
                bytes: bytes
            )
            let message = Frame.message(MessageHeader(channel: 0, sequence: sequence - 4), bytes)
            var content: [UInt8] = []
            (generator.happens(0.5) ? .parity(parity) : message).encode(into: &content)
            do {
                try connection.receive(
                    content.raw,
                    space: 1,
                    number: number,
                    now: ConnectionHostileTests.start
                )
                while connection.nextEvent() != nil { delivered += 1 }
            } catch {
                refused += 1
                connection = ConnectionHostileTests.connection()
            }
        }
        #expect(refused > 100 && delivered > 100)
    }
}
