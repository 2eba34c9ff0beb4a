import MeshWire
import Testing

@testable import MeshTransport

@Suite("Paths below 1,200 bytes")
struct NarrowPathTests {
    private static func pair(limit: Int, loss: Double = 0, seed: UInt64 = 1) -> ConnectionPair {
        var link = ConnectionPair.Link()
        (link.loss, link.duplication, link.late) = (loss, loss, loss)
        var pair = ConnectionPair(seed: seed, link: link)
        pair.filter = { _, content, _ in content.count + Limits.sealOverheadBytes <= limit }
        return pair
    }

    private static func piece(_ identifier: UInt8, _ index: UInt8, of count: UInt8) -> [UInt8] {
        [Frame.Kind.piece, identifier, index, count, Frame.Kind.padding]
    }

    @Test(
        "messages of all sizes arrive in order, and the path is reported",
        arguments: [548, 800, 1096, 1199],
        [0, 0.05]
    )
    func carriesEverything(limit: Int, loss: Double) throws {
        var pair = Self.pair(limit: limit, loss: loss)
        let channel = try pair.left.openChannel(name: [1], class: .normal)
        let messages = (0..<60).map { pattern($0, [8000, 3, 700, 1100, 0, 40_000][$0 % 6]) }
        for message in messages { _ = try pair.left.send(message, on: channel, now: pair.now) }
        pair.run(for: .seconds(20))
        #expect(pair.violation == nil && !pair.isBusy)
        #expect(pair.received(.right).map(\.bytes) == messages)
        #expect(pair.left.statistics.datagramBytes == 548)
    }

    @Test("a single large message takes less than a second")
    func singleMessage() throws {
        var pair = Self.pair(limit: 1096)
        pair.run(for: .seconds(1))
        _ = try pair.left.send(pattern(1, 8000), on: 0, now: pair.now)
        pair.run(for: .seconds(1))
        #expect(pair.received(.right).map(\.bytes) == [pattern(1, 8000)])
    }

    @Test("control datagrams, which are never retransmitted, reveal the path too")
    func controlDatagrams() {
        var pair = Self.pair(limit: 600)
        pair.run(for: .seconds(1))
        // They follow each other too closely for a probe timeout.
        for round in 0..<100 {
            pair.left.sendControl(machine: .consensus, pattern(round, 1000))
            pair.run(for: .milliseconds(20))
        }
        let arrived = pair.events[1].count { if case .control = $0 { true } else { false } }
        #expect(arrived >= 70)
    }

    @Test("whole packets return when the path widens")
    func widens() throws {
        var pair = Self.pair(limit: 600)
        _ = try pair.left.send(pattern(1, 50_000), on: 0, now: pair.now)
        pair.run(for: .seconds(5))
        #expect(pair.left.statistics.datagramBytes == 548)
        pair.filter = nil
        pair.run(for: .seconds(40))
        #expect(pair.left.statistics.datagramBytes == 1200)
        var largest = 0
        pair.filter = { _, content, _ in
            largest = max(largest, content.count)
            return true
        }
        _ = try pair.left.send(pattern(2, 5000), on: 0, now: pair.now)
        pair.run(for: .seconds(1))
        #expect(largest == PacketBuilder.floorBytes)
    }

    @Test("an outage is not reported as a narrow path", arguments: 1...5 as ClosedRange<UInt64>)
    func outage(seed: UInt64) throws {
        var pair = Self.pair(limit: 1200, loss: 0.05, seed: seed)
        _ = try pair.left.send(pattern(1, 2_000_000), on: 0, now: pair.now)
        pair.run(for: .milliseconds(200))
        pair.link.isDown = true
        pair.run(for: .seconds(3))
        pair.link.isDown = false
        for _ in 0..<100 {
            pair.run(for: .milliseconds(100))
            #expect(pair.left.statistics.datagramBytes == 1200)
        }
        #expect(pair.received(.right).count == 1)
    }

    @Test("a packet is acknowledged only when all of its pieces have arrived")
    func incomplete() throws {
        var joiner = PacketJoiner()
        let (first, last) = (Self.piece(1, 0, of: 2), Self.piece(1, 1, of: 2))
        let early = try joiner.receive(last.raw, space: 1, number: 8)
        #expect(early.isLast && early.packet == nil)
        #expect(try joiner.receive(first.raw, space: 2, number: 7).packet == nil)
        #expect(try joiner.receive(first.raw, space: 1, number: 7).packet?.number == 8)
    }

    @Test("only the newest incomplete packets are kept")
    func bounded() throws {
        var joiner = PacketJoiner()
        for identifier in UInt8(0)..<40 {
            let first = Self.piece(identifier, 0, of: 2)
            _ = try joiner.receive(first.raw, space: 1, number: 0)
        }
        let (newest, oldest) = (Self.piece(39, 1, of: 2), Self.piece(0, 1, of: 2))
        #expect(try joiner.receive(newest.raw, space: 1, number: 1).packet != nil)
        #expect(try joiner.receive(oldest.raw, space: 1, number: 2).packet == nil)
    }

    @Test(
        "malformed pieces are a protocol violation",
        arguments: [
            [[Frame.Kind.piece]], [piece(1, 0, of: 0)], [piece(1, 2, of: 2)], [piece(1, 0, of: 4)],
            [piece(1, 0, of: 2), piece(1, 2, of: 3)], [piece(1, 0, of: 2) + pattern(0, 600)],
            [[Frame.Kind.piece, 1, 0, 1] + piece(2, 0, of: 1)],
        ]
    )
    func malformed(packets: [[UInt8]]) {
        var pair = ConnectionPair()
        for (number, bytes) in packets.enumerated() {
            pair.deliver(.init(to: .right, space: 1, number: UInt64(number), bytes: bytes))
        }
        #expect(pair.violation != nil)
    }
}
