import MeshMessaging
import MeshTransport
import MeshWire
import TestSupport
import Testing

/// Sample encodings of session messages, which are also the manual's golden vectors.
enum MessagingSamples {
    static let flow = Flow(
        source: ParticipantID(words: (1, 1)),
        channel: Channel("chat"),
        priority: .normal
    )
    static let header = StreamHeader(
        session: SessionID(words: (0x5e, 0x5e)),
        target: ParticipantID(words: (2, 2)),
        flow: flow
    )
    static let envelope = Envelope(
        flags: [.multiple, .awaited],
        sequence: 300,
        topic: 7
    )
    static let acknowledgment = Acknowledgment(
        stream: 3,
        kind: .admitted,
        sequence: 300,
        credit: 70
    )
    private static let position = Position(epoch: Epoch(counter: 4, proposer: 1), index: 9)

    static var cut: StateMessage {
        var cut = StateCut()
        for range in [5...5, 300...300, 1...3, 4...4] as [ClosedRange<UInt64>] {
            cut.include(flow, range)
        }
        return StateMessage(position, .cut(cut))
    }

    static let answer = StateMessage(position, .answer(.bytes([1, 2]), incomplete: [flow.source]))

    static var vectors: [String: [UInt8]] {
        var writer = ByteWriter()
        acknowledgment.encode(into: &writer)
        let body = MessageBody.gather([Array("hi".utf8), []], upTo: 100)[0]
        return [
            "stream.header": header.encoded, "stream.batch": body.bytes + envelope.encoded.bytes,
            "stream.acknowledgment": writer.bytes, "state.cut": cut.encoded,
            "state.answer": answer.encoded,
        ]
    }
}

@Suite("Encoding of session messages")
struct MessagingCodingTests {
    private static func decode(_ name: String, _ bytes: [UInt8]) throws(WireError) -> AnyHashable {
        var reader = ByteReader(bytes.raw)
        switch name {
        case "stream.header": return try StreamHeader(decoding: bytes)
        case "stream.acknowledgment": return try Acknowledgment(reading: &reader)
        case "stream.batch":
            let (envelope, size) = try Envelope.read(from: bytes.raw)
            _ = try Payloads(Array(bytes[..<size]), isRow: true)
            return envelope
        default: return try StateMessage(decoding: bytes)
        }
    }

    @Test(
        "an envelope is read back from the end of its message",
        arguments: [0, 1, 255, 256, 1 << 32, 1 << 62 - 1] as [UInt64],
        [0, 1, .max] as [UInt64]
    )
    func envelope(sequence: UInt64, topic: UInt64) throws {
        let envelope = Envelope(flags: .receipt, sequence: sequence, topic: topic)
        let bytes = [0x10, 0xff] + envelope.encoded.bytes
        let (decoded, payloadBytes) = try Envelope.read(from: bytes.raw)
        #expect(decoded == envelope && payloadBytes == 2)
        let cut = Array(bytes.dropFirst(3))
        #expect(throws: WireError.self) { _ = try Envelope.read(from: cut.raw) }
    }

    @Test("each message decodes to its original, and mutations never trap")
    func roundTrip() throws {
        let originals: [String: AnyHashable] = [
            "stream.header": MessagingSamples.header, "stream.batch": MessagingSamples.envelope,
            "stream.acknowledgment": MessagingSamples.acknowledgment,
            "state.cut": MessagingSamples.cut, "state.answer": MessagingSamples.answer,
        ]
        for (name, bytes) in MessagingSamples.vectors {
            #expect(try Self.decode(name, bytes) == originals[name])
            #expect(throws: WireError.self) { try Self.decode(name, bytes.dropLast(2)) }
            var generator = SeededGenerator(seed: 19)
            let rejected = (0..<2000).count { _ in
                var mutated = bytes
                mutate(&mutated, using: &generator)
                return (try? Self.decode(name, mutated)) == nil
            }
            #expect(rejected > 0, "\(name)")
        }
    }

    @Test("an envelope that needs a reader asks for at most one kind of receipt")
    func invalidFlags() {
        #expect(throws: WireError.reserved(at: 2)) {
            try Self.decode("stream.batch", [0, 1, 22])
        }
    }

    @Test("a peer cannot grant more than the largest window")
    func excessiveCredit() throws {
        var writer = ByteWriter()
        Acknowledgment(stream: 2, kind: .admitted, sequence: 1, credit: 1 << 60).encode(
            into: &writer
        )
        var reader = ByteReader(writer.bytes.raw)
        #expect(try Acknowledgment(reading: &reader).credit == FlowControl.maximumWindow)
    }
}
