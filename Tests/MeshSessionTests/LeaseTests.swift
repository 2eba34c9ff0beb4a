import MeshConsensus
import MeshSession
import MeshWire
import Testing

@Suite("Locks and ephemeral values in the room's state")
struct LeaseTests {
    private let a = Bench.a
    private let b = Bench.b
    private let c = Bench.c

    private func holders(_ bench: Bench) -> [ProcessID] {
        bench.room.locks.requests.filter { $0.token != 0 }.map(\.process)
    }

    private func ephemeral(_ key: String, _ value: [UInt8] = [1]) -> RoomCommand {
        .putEphemeral(key: key, expected: .anything, value: value)
    }

    @Test("requests are granted in their order, with growing tokens, and each lock by itself")
    func order() {
        var bench = Bench()
        for process in [c, a, c, b] { bench.apply(.requestLock(name: "x", number: 1), by: process) }
        var tokens: [UInt64] = []
        for process in [c, a, b] {
            #expect(holders(bench) == [process])
            tokens.append(bench.room.locks.requests[0].token)
            bench.apply(.releaseLock(number: 1), by: process)
        }
        #expect(tokens == [1_000_000_001, 1_000_000_002, 1_000_000_003] && holders(bench).isEmpty)
        bench.apply(.requestLock(name: "\u{e9}", number: 2), by: a)
        bench.apply(.requestLock(name: "e\u{301}", number: 2), by: b)
        bench.apply(.requestLock(name: "\u{e9}", number: 2), session: Bench.other, by: c)
        #expect(holders(bench) == [a, b, c])
    }

    @Test("neither a removal nor the end of the session frees a lock before its lease has expired")
    func removal() {
        var bench = Bench.joined()
        for process in [c, b] { bench.apply(.requestLock(name: "x", number: 1), by: process) }
        bench.install([a, b], departed: [c])
        let departure = bench.last
        bench.apply(.endSession(isExpiry: false))
        bench.install([a, b])
        #expect(holders(bench) == [c])
        bench.apply(.expireLocks(absentSince: departure))
        #expect(holders(bench) == [b])
    }

    @Test("an absence counts from a primary view, and a late expiry spares a holder that was back")
    func absence() {
        var bench = Bench()
        bench.apply(.requestLock(name: "x", number: 1), by: c)
        bench.room.install(
            members: [a],
            leader: a.tag,
            departed: [],
            isPrimary: false,
            at: bench.last
        )
        #expect(bench.room.locks.requests[0].absentSince == nil)
        bench.install([a, b])
        let first = bench.last
        bench.install([a, b, c])
        bench.install([a, b])
        bench.apply(.expireLocks(absentSince: first))
        #expect(holders(bench) == [c])
    }

    @Test("the table of requests is bounded")
    func limit() {
        var bench = Bench()
        for number in 0..<1024 { bench.apply(.requestLock(name: "x", number: UInt64(number))) }
        #expect(
            bench.apply(.requestLock(name: "y", number: 0), by: b)
                == .refused(.full(.locks, limit: 1024))
        )
    }

    @Test("an ephemeral value ends with its participant, unless another write has replaced it")
    func ownership() {
        var bench = Bench.joined()
        for key in ["gone", "kept", "taken"] { bench.apply(ephemeral(key), by: c) }
        bench.apply(.put(key: "kept", value: [2]), by: c)
        bench.apply(ephemeral("taken"), by: b)
        let removal = RoomCommand.removeEphemeral(owner: bench.id(c), key: "")
        #expect(bench.apply(removal, by: b) == .refused(.notLeader))
        #expect(bench.apply(removal, by: a) == .refused(.notExpired))
        bench.apply(.leave, by: c)
        #expect(bench.current?.values.entries.map(\.key) == ["kept", "taken"])
    }

    @Test("a snapshot has both, and is as in earlier versions without them")
    func snapshot() throws {
        var bench = Bench.joined()
        bench.apply(.put(key: "a", value: [1]))
        #expect(bench.room.snapshot()[2] == 1)
        bench.apply(ephemeral("b"))
        bench.apply(.addAttachment(JournalTests.entry(1)))
        for process in [c, b] { bench.apply(.requestLock(name: "x", number: 1), by: process) }
        bench.install([a, b])
        let bytes = bench.room.snapshot()
        var restored = RoomState(digest: Bench.digest)
        try restored.restore(from: bytes.raw)
        #expect(restored.sessions == bench.room.sessions && restored.locks == bench.room.locks)
        for index in bytes.indices {
            var damaged = bytes
            damaged[index] ^= 1
            guard (try? restored.restore(from: damaged.raw)) != nil else { continue }
            #expect(restored.snapshot() == damaged, "byte \(index)")
        }
    }

    @Test("a merge keeps the winner's, and lists no conflict about them", arguments: [true, false])
    func merge(knowsBase: Bool) throws {
        var split = MergeTests.Split { $0.apply(ephemeral("a"), by: a) }
        split.knowsBase = knowsBase
        split.winner.apply(ephemeral("both"), by: b)
        split.winner.apply(.requestLock(name: "x", number: 1), by: b)
        split.loser.apply(.removeEphemeral(owner: split.loser.id(a), key: ""), by: c)
        for key in ["both", "c"] { split.loser.apply(ephemeral(key, [2]), by: c) }
        split.loser.apply(.requestLock(name: "x", number: 1), by: c)
        let room = try split.merge().room
        #expect(room.session(Bench.session)?.values == split.winner.current?.values)
        #expect(room.locks == split.winner.room.locks && room.conflicts.conflicts.isEmpty)
    }

    @Test("a value for which ephemeral ones leave no space is a conflict")
    func fullTable() throws {
        var split = MergeTests.Split()
        split.winner.fill(to: Limits.valueKeys - 1)
        // The first 1,024 do not count.
        for number in 0...1024 { split.winner.apply(ephemeral("\(number)")) }
        split.loser.apply(.put(key: "late", value: [1]), by: c)
        let room = try split.merge().room
        #expect(room.session(Bench.session)?.values.count == Limits.valueKeys + 1024)
        #expect(room.conflicts.conflicts.map(\.key) == ["late"])
    }
}
