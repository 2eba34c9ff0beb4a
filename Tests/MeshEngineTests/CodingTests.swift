import MeshEngine
import MeshMessaging
import MeshWire
import Testing

@Suite("Batches and directory")
struct CodingTests {
    @Test("small messages become rows, each as long as a packet; a large one stands alone")
    func rows() throws {
        let small = (0..<100).map { [UInt8](repeating: $0, count: Int($0 % 3)) }
        let large = [UInt8](repeating: 7, count: 90)
        let bodies = MessageBody.gather(small + [large] + small, upTo: 80)
        var messages: [[UInt8]] = []
        for body in bodies {
            #expect((body.count > 1) == (body.bytes != large))
            guard body.count > 1 else {
                messages.append(body.bytes)
                continue
            }
            #expect(body.bytes.count <= 80)
            messages += try Payloads(body.bytes, isRow: true)
        }
        #expect(messages == small + [large] + small)
        // 100 messages of 0, 1 and 2 bytes, each behind its length.
        #expect(bodies.count == 3 + 1 + 3)
        let many = [[UInt8]](repeating: [], count: 2 * MessageBody.rowLimit)
        #expect(MessageBody.gather(many, upTo: 1 << 20).map(\.bytes.count) == [1024, 1024])
    }

    @Test(
        "a row that is cut, empty or longer than any sender makes is refused",
        arguments: [[], [2, 1], [1, 1, 5], [UInt8](repeating: 0, count: 1025)]
    )
    func badRow(bytes: [UInt8]) {
        #expect(throws: WireError.self) {
            _ = try Payloads(bytes, isRow: true)
        }
    }

    @Test("a directory comes back, and every cut and every foreign byte is refused or harmless")
    func directory() throws {
        let node = try #require(NodeID((0..<32).map { UInt8($0) }))
        let entries = [
            DirectoryMessage.Entry(
                nodeID: node,
                address: SocketAddress(192, 168, 1, 7, port: 4242)
            ),
            DirectoryMessage.Entry(
                nodeID: .zero,
                address: SocketAddress(high: 0xfe80 << 48, low: 9, port: 1)
            ),
        ]
        let message = DirectoryMessage(entries: entries)
        let bytes = message.encoded
        #expect(bytes.count == 1 + 2 * 50)
        #expect(try DirectoryMessage(reading: bytes.raw) == message)
        for count in 0..<bytes.count {
            let cut = Array(bytes.prefix(count))
            #expect(throws: WireError.self) { try DirectoryMessage(reading: cut.raw) }
        }
        #expect(throws: WireError.trailing(at: bytes.count)) {
            let longer = bytes + [0]
            return try DirectoryMessage(reading: longer.raw)
        }
        #expect(throws: WireError.overLimit(21, at: 0)) {
            try DirectoryMessage(reading: [21].raw)
        }
    }

    @Test("a directory never holds more entries than a control message")
    func directoryLimit() {
        let entry = DirectoryMessage.Entry(
            nodeID: .zero,
            address: SocketAddress(10, 0, 0, 1, port: 1)
        )
        let message = DirectoryMessage(entries: Array(repeating: entry, count: 64))
        #expect(message.entries.count == DirectoryMessage.entryLimit)
        #expect(message.encoded.count <= Limits.controlBytes)
    }
}
