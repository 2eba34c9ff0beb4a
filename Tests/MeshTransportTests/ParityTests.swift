import MeshWire
import Testing

@testable import MeshTransport

@Suite("Parity components")
struct ParityTests {
    private static let start: Instant = .zero + .seconds(100)

    private static func message(_ sequence: UInt64, size: Int = 20) -> ParityMessage {
        ParityMessage(
            channel: 2,
            sequence: sequence,
            isUnordered: sequence % 2 == 1,
            bytes: pattern(Int(sequence) + 1, size)
        )
    }

    static func parity(_ messages: [ParityMessage]) -> ParityFrame {
        var frame = ParityFrame(
            channel: messages[0].channel,
            sequence: messages.map(\.sequence).max() ?? 0,
            mask: 0,
            shape: 0,
            bytes: [UInt8](repeating: 0, count: messages.map(\.bytes.count).max() ?? 0)
        )
        for message in messages { frame.toggle(message) }
        return frame
    }

    private func give(_ message: ParityMessage, to decoder: ParityDecoder) throws -> [ParityMessage]
    {
        let header = MessageHeader(
            channel: message.channel,
            sequence: message.sequence,
            isUnordered: message.isUnordered
        )
        let bytes = message.bytes
        return try decoder.receive(header, bytes.raw)
    }

    /// A channel that has sent messages of these sizes, each with a trailer of one byte.
    private func channel(sizes: [Int]) -> OutgoingChannel {
        let channel = OutgoingChannel(
            number: 2,
            name: [],
            trafficClass: .normal,
            base: 50,
            limit: .max
        )
        var (credit, trailer) = (SendCredit(), ShortBytes())
        trailer.append(9)
        let packet = PacketBuilder()
        for (index, size) in sizes.enumerated() {
            let bytes = pattern(index, size - 1)
            channel.messages.append(
                OutgoingMessage(
                    token: UInt64(index),
                    trailer: trailer,
                    bytes: bytes,
                    options: .reliable
                )
            )
            packet.begin(capacity: 2000)
            let hasStarted = channel.startNext(for: packet, credit: &credit)
            let written = channel.writeRest(into: packet, isUrgent: false, credit: &credit)
            #expect(hasStarted && written?.bytes == size)
        }
        return channel
    }

    // MARK: Decoder

    @Test("any one message is restored with its length and its flag", arguments: 0..<4)
    func restoresOne(lost: Int) throws {
        let messages = zip([3, 4, 9, 18], [0, 1400, 7, 300]).map { Self.message($0, size: $1) }
        let decoder = ParityDecoder()
        for message in messages where message != messages[lost] {
            _ = try give(message, to: decoder)
        }
        #expect(try decoder.receive(Self.parity(messages)) == [messages[lost]])
        #expect(try decoder.receive(Self.parity(messages)).isEmpty)
    }

    @Test("one arrival solves a chain of waiting frames, and each message comes out once")
    func chain() throws {
        let messages = (0..<4).map { Self.message($0, size: 10 + Int($0)) }
        let decoder = ParityDecoder()
        for (first, second) in [(0, 1), (1, 2), (2, 3), (0, 2), (0, 1)] {
            #expect(try decoder.receive(Self.parity([messages[first], messages[second]])).isEmpty)
        }
        let restored = try give(messages[3], to: decoder)
        #expect(restored.sorted { $0.sequence < $1.sequence } == Array(messages[..<3]))
    }

    @Test("fragments and other channels' messages solve nothing")
    func unrelated() throws {
        let (first, second) = (Self.message(0), Self.message(1))
        let decoder = ParityDecoder()
        _ = try decoder.receive(Self.parity([first, second]))
        let bytes = first.bytes
        for header in [
            MessageHeader(channel: 3, sequence: 0),
            MessageHeader(channel: 2, sequence: 0, fragment: .init(total: 40, offset: 0)),
        ] {
            let restored = try decoder.receive(header, bytes.raw)
            #expect(restored.isEmpty)
        }
        #expect(try give(first, to: decoder) == [second])
    }

    @Test("the decoder's memory is bounded, and it retires when parity stops")
    func bounded() throws {
        let decoder = ParityDecoder()
        for number in UInt64(0)..<300 {
            _ = try give(Self.message(3 * number, size: 1400), to: decoder)
            let bytes = [UInt8](repeating: 1, count: 1400)
            _ = try decoder.receive(
                ParityFrame(channel: 2, sequence: 3 * number + 2, mask: 3, shape: 0, bytes: bytes)
            )
        }
        #expect(decoder.heldBytes == (128 + 32) * 1400)
        #expect(!decoder.isUnused)
        for number in UInt64(0)...128 { _ = try give(Self.message(1000 + number), to: decoder) }
        #expect(decoder.isUnused)
    }

    // MARK: Encoder

    @Test("a frame covers earlier messages, except finished and much longer ones")
    func coverage() throws {
        var sizes = [Int](repeating: 100, count: 13)
        (sizes[9], sizes[11]) = (1000, 30)
        let channel = channel(sizes: sizes)
        channel.messages[5].end(.cancelled)
        var frame = try #require(ParityEncoder().frame(for: 12, of: channel, round: 0))
        #expect(frame.covered == [62, 61, 50])
        for place in [0, 12] {
            let bytes = pattern(place, 99) + [9]
            frame.toggle(
                ParityMessage(
                    channel: 2,
                    sequence: 50 + UInt64(place),
                    isUnordered: false,
                    bytes: bytes
                )
            )
        }
        #expect(try frame.remainder().bytes == pattern(11, 29) + [9])
    }

    @Test("parity of unequal messages takes no more bytes than one copy of each")
    func cost() {
        var generator = SeededGenerator(seed: 1)
        let sizes = (0..<200).map { _ in Int.random(in: 150...250, using: &generator) }
        let channel = channel(sizes: sizes)
        var (encoder, spent, frames) = (ParityEncoder(), 0, 0)
        for (place, size) in sizes.enumerated() {
            let length = encoder.frame(for: place, of: channel, round: 0)?.bytes.count ?? 0
            encoder.account(earned: size, spent: length)
            (spent, frames) = (spent + length, frames + (length > 0 ? 1 : 0))
            #expect(spent <= sizes[...place].reduce(0, +))
        }
        #expect(frames > 160)
    }

    // MARK: Policy

    @Test("a backlog or a high message rate marks a bulk transfer for a while")
    func bulk() {
        let roundTrip: Nanoseconds = 50 * .millisecond
        var (queued, fast) = (BulkDetector(), BulkDetector())
        queued.record(backlog: 100_000, roundTrip: roundTrip, now: Self.start)
        #expect(queued.isBulk(now: Self.start + .milliseconds(149)))
        #expect(!queued.isBulk(now: Self.start + .milliseconds(150)))
        for _ in 0..<200 { fast.record(backlog: 0, roundTrip: roundTrip, now: Self.start) }
        #expect(!fast.isBulk(now: Self.start))
        fast.record(backlog: 0, roundTrip: roundTrip, now: Self.start)
        #expect(fast.isBulk(now: Self.start))
    }

    @Test("pauses grow while a queue returns, and are short again after a quiet time")
    func pauses() {
        var (backoff, now) = (ParityBackoff(), Self.start)
        func pause() -> Int {
            let began = now
            var hasQueue = true
            while !backoff.admit(loss: 0, hasQueue: hasQueue, roundTrip: 0, now: now) {
                (now, hasQueue) = (now + .seconds(1), false)
            }
            return Int((now - began).components.seconds)
        }
        #expect((0..<5).map { _ in pause() } == [1, 8, 64, 256, 256])
        now = now + .seconds(20)
        #expect(pause() == 1)
    }

    @Test("high loss pauses parity again only if it ends with the pause", arguments: [0, 20])
    func baseline(lostInPause: Int) {
        var backoff = ParityBackoff()
        func admits(after milliseconds: Int) -> Bool {
            let now = Self.start + .milliseconds(milliseconds)
            return backoff.admit(loss: 0.2, hasQueue: false, roundTrip: 0, now: now)
        }
        #expect(!admits(after: 0))
        #expect(!admits(after: 10))
        backoff.record(arrived: 100 - lostInPause, lost: lostInPause)
        #expect(admits(after: 1000) == (lostInPause > 0))
    }
}
