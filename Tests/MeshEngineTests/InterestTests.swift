import MeshWire
import TestSupport
import Testing

@testable import MeshEngine

@Suite("The exchange of interests") struct InterestTests {
    private static let node = NodeID(words: (1, 0, 0, 0))
    private let process = ProcessID(nodeID: node, incarnation: 1, tag: 1)
    private var subscriber = InterestAdvertiser()
    private var publisher = PeerInterests()

    private func interest(_ name: String, isPrefix: Bool = false) -> Interest {
        Interest(session: .zero, name: name.utf8, isPrefix: isPrefix)
    }

    private func covers(_ name: String) -> Bool? {
        publisher.current(of: process)?.covers(interest(name))
    }

    private mutating func ask() throws {
        let bytes = publisher.makeQuery(for: process, now: .zero).encoded
        guard case .query(let number, let lacksSet) = try InterestMessage(decoding: bytes) else {
            return
        }
        subscriber.receiveQuery(number, lacksSet: lacksSet, from: Self.node)
    }

    /// Delivers up to `limit` updates, and returns how many there were.
    @discardableResult
    private mutating func deliver(limit: Int = .max, now: Instant = .zero) throws -> Int {
        var count = 0
        while count < limit, let (_, message) = subscriber.takeMessages(now: now).first,
            case .update(let update) = try InterestMessage(decoding: message.encoded)
        {
            publisher.receive(update, from: Self.node)
            subscriber.receiveAcknowledgment(update.serial, from: Self.node)
            count += 1
        }
        return count
    }

    private mutating func settled(isInReach: Bool = true, now: Instant = .zero) -> [Bool] {
        subscriber.takeSettled(isInReach: { _ in isInReach }, now: now).map(\.isKnown)
    }

    @Test("a set counts only when it is whole, and then costs nothing") mutating func largeSet()
        throws
    {
        for number in 0..<InterestSet.limit {
            subscriber.add(interest("c\(number)"), for: UInt64(number), now: .zero)
        }
        #expect(settled().count == InterestSet.limit)
        try ask()
        try deliver(limit: 10)
        #expect(covers("other") == nil)
        try deliver()
        #expect(covers("c0") == true && covers("c16383") == true && covers("other") == false)
        #expect(subscriber.deadline(now: .zero) == nil)

        publisher.invalidate()
        #expect(covers("other") == nil)
        try ask()
        #expect(try deliver() == 1)
        #expect(covers("other") == false)

        subscriber.add(interest("one too many"), for: .max, now: .zero)
        try deliver()
        #expect(covers("one too many") == true)
    }

    @Test("a new reader waits for the publishers in reach, but not for ever")
    mutating func waiting() throws {
        try ask()
        try deliver()
        subscriber.add(interest("a"), for: 1, now: .zero)
        #expect(settled().isEmpty)
        #expect(settled(isInReach: false) == [true])
        subscriber.add(interest("a"), for: 2, now: .zero)
        #expect(settled().isEmpty)
        #expect(settled(now: .zero + .seconds(10)) == [false])
        subscriber.add(interest("b"), for: 3, now: .zero)
        try deliver()
        #expect(settled() == [true])
    }

    @Test("an interest lasts as long as its last reader, and a lost update is repeated")
    mutating func changes() throws {
        try ask()
        for request: UInt64 in 1...2 {
            subscriber.add(interest("a/", isPrefix: true), for: request, now: .zero)
        }
        subscriber.remove(1)
        try deliver()
        #expect(["a/", "a/b", "a", "b/a/"].map(covers) == [true, true, false, false])
        subscriber.remove(2)
        #expect(subscriber.takeMessages(now: .zero).count == 1)
        #expect(try deliver() == 0)
        try deliver(now: .zero + .seconds(5))
        #expect(covers("a/b") == false)
    }

    @Test("mutated messages never trap, and those that are accepted can be applied")
    mutating func mutations() throws {
        try ask()
        let change = InterestMessage.Update.Change(interest: interest("a/b"), isPresent: true)
        let samples: [InterestMessage] = [
            .query(300, lacksSet: true), .acknowledgment(serial: 1 << 40),
            .update(.init(serial: 2, isReset: true, confirmed: 1, changes: [change, change])),
            .poll(7, interest("a/", isPrefix: true), serial: 300),
            .backlog(.init(request: 7, serial: 300, isFlushed: true)),
        ]
        var generator = SeededGenerator(seed: 23)
        for sample in samples {
            #expect(try InterestMessage(decoding: sample.encoded) == sample)
            var rejected = 0
            for _ in 0..<5000 {
                var bytes = sample.encoded
                mutate(&bytes, using: &generator)
                let message = try? InterestMessage(decoding: bytes)
                if message == nil { rejected += 1 }
                if case .update(let update) = message { publisher.receive(update, from: Self.node) }
            }
            #expect((1..<5000).contains(rejected))
        }
    }

    @Test("a peer cannot grow its set without bound") mutating func flood() throws {
        try ask()
        try deliver()
        for serial in 0..<140 {
            let changes = (0..<240).map {
                InterestMessage.Update.Change(
                    interest: interest("\(serial) \($0)"),
                    isPresent: true
                )
            }
            publisher.receive(
                .init(serial: UInt64(serial + 9), isReset: false, confirmed: 1, changes: changes),
                from: Self.node
            )
        }
        #expect(publisher.current(of: process) == nil)
    }
}
