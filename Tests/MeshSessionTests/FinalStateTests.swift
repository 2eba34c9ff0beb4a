import MeshSession
import MeshWire
import Testing

@testable import MeshConsensus

extension Bench {
    /// Applies a command as a final one, under these fences.
    @discardableResult
    fileprivate mutating func applyFinal(
        _ command: RoomCommand,
        under fences: [Fence] = [],
        by origin: ProcessID = c
    ) -> CommandResult {
        apply(finalRecord(command, under: fences, by: origin))
    }

    fileprivate func finalRecord(
        _ command: RoomCommand,
        under fences: [Fence] = [],
        by origin: ProcessID = c
    ) -> Command {
        var record = Command(command, session: Self.session, origin: Origin(origin), sequence: 1)
        record.requiresPrimary = true
        record.fences = fences
        return record
    }

    /// Returns the fence of the grant that a process holds.
    fileprivate func fence(of holder: ProcessID) throws -> Fence {
        let grant = try #require(room.locks.requests.first { $0.process == holder })
        return Fence(room: 0, holder: holder.tag, token: grant.token)
    }
}

@Suite("Final writes in the room's state") struct FinalStateTests {
    private func bytes(_ room: RoomState, _ key: String) -> ValueContent? {
        room.session(Bench.session)?.values[key]?.content
    }

    @Test("a merge takes the loser's mergeable writes, and none of its final ones")
    func merge() throws {
        for knowsBase in [true, false] {
            var split = MergeTests.Split()
            split.knowsBase = knowsBase
            split.winner.applyFinal(.put(key: "seat", value: [1]), by: Bench.a)
            split.loser.applyFinal(.put(key: "seat", value: [2]))
            split.loser.applyFinal(.put(key: "other", value: [2]))
            split.loser.apply(.put(key: "note", value: [3]), by: Bench.c)
            let room = try split.merge().room
            #expect(bytes(room, "seat") == .bytes([1]))
            #expect(bytes(room, "other") == nil)
            #expect(bytes(room, "note") == .bytes([3]))
            #expect(room.conflicts.conflicts.allSatisfy { $0.key == "note" })
        }
    }

    @Test("a final deletion that only the loser has applied does not take effect")
    func deletion() throws {
        var split = MergeTests.Split { $0.applyFinal(.put(key: "seat", value: [1])) }
        let deletion = split.loser.finalRecord(.delete(key: "seat", expected: .anything))
        split.loser.apply(deletion)
        split.loser.apply(.put(key: "note", value: [3]), by: Bench.c)
        split.abandoned = [deletion]
        #expect(bytes(try split.merge().room, "seat") == .bytes([1]))
    }

    @Test(
        "a mergeable write survives a final one of its key that only the loser has applied",
        arguments: [true, false],
        [RoomCommand.put(key: "note", value: [9]), .delete(key: "note", expected: .anything)]
    )
    func overwritten(knowsBase: Bool, final: RoomCommand) throws {
        var split = MergeTests.Split()
        split.knowsBase = knowsBase
        var saved = split.loser.finalRecord(.put(key: "note", value: [3]))
        saved.requiresPrimary = false
        split.abandoned = [split.loser.finalRecord(final)]
        for record in [saved] + split.abandoned { split.loser.apply(record) }
        #expect(bytes(try split.merge([saved]).room, "note") == .bytes([3]))
    }

    @Test(
        "of the additions that only the loser has applied, the mergeable ones count",
        arguments: [true, false],
        [true, false]
    )
    func additions(knowsBase: Bool, isFinalLast: Bool) throws {
        var split = MergeTests.Split()
        split.knowsBase = knowsBase
        var counted = split.loser.finalRecord(.add(key: "visits", amount: 3))
        counted.requiresPrimary = false
        split.abandoned = [split.loser.finalRecord(.add(key: "visits", amount: 100))]
        for record in isFinalLast ? [counted] + split.abandoned : split.abandoned + [counted] {
            split.loser.apply(record)
        }
        #expect(bytes(try split.merge([counted]).room, "visits") == .counter(3))
    }

    @Test("a value that the primary side has deleted does not return, even if the fork is unknown")
    func noRevival() throws {
        var split = MergeTests.Split { $0.applyFinal(.put(key: "job", value: [1])) }
        split.knowsBase = false
        split.winner.applyFinal(.delete(key: "job", expected: .anything), by: Bench.a)
        split.loser.apply(.put(key: "note", value: [3]), by: Bench.c)
        #expect(bytes(try split.merge().room, "job") == nil)
    }

    @Test("without the fork, a missing key is a conflict only if the loser has deleted any")
    func missingKey() throws {
        for deletes in [false, true] {
            var split = MergeTests.Split()
            split.knowsBase = false
            split.winner.apply(.put(key: "note", value: [1]))
            split.loser.apply(.put(key: "draft", value: [2]), by: Bench.c)
            if deletes {
                split.loser.apply(.delete(key: "draft", expected: .anything), by: Bench.c)
            }
            let room = try split.merge().room
            #expect(bytes(room, "note") == .bytes([1]))
            #expect(room.conflicts.conflicts.contains { $0.key == "note" } == deletes)
        }
    }

    @Test("if both sides have been primary, their final writes merge and conflict")
    func rivalPrimaries() throws {
        var split = MergeTests.Split()
        split.hasRivalPrimary = true
        split.winner.applyFinal(.put(key: "seat", value: [1]), by: Bench.a)
        split.loser.applyFinal(.put(key: "seat", value: [2]))
        split.loser.applyFinal(.put(key: "other", value: [2]))
        let room = try split.merge().room
        #expect(bytes(room, "seat") == .bytes([1]))
        #expect(bytes(room, "other") == .bytes([2]))
        #expect(room.conflicts.conflicts.map(\.key) == ["seat"])
    }

    @Test("a session with a final write does not end because the losing side has ended it")
    func ending() throws {
        var split = MergeTests.Split { $0.applyFinal(.put(key: "seat", value: [1])) }
        split.loser.apply(.endSession(isExpiry: false))
        #expect(split.loser.current == nil)
        #expect(bytes(try split.merge().room, "seat") == .bytes([1]))
    }

    @Test("a fenced write needs every one of its grants")
    func fences() throws {
        var bench = Bench.joined()
        bench.apply(.requestLock(name: "x", number: 1), by: Bench.c)
        bench.apply(.requestLock(name: "y", number: 1), by: Bench.a)
        bench.apply(.requestLock(name: "x", number: 1), by: Bench.b)
        let fences = [try bench.fence(of: Bench.c), try bench.fence(of: Bench.a)]
        let waiter = try bench.fence(of: Bench.b)
        let write = RoomCommand.put(key: "n", value: [1])
        #expect(bench.applyFinal(write, under: [waiter]) == .refused(.fenced))
        #expect(bench.applyFinal(write, under: fences) != .refused(.fenced))

        bench.apply(.releaseLock(number: 1), by: Bench.c)
        bench.apply(.releaseLock(number: 1), by: Bench.b)
        bench.apply(.requestLock(name: "x", number: 2), by: Bench.c)
        #expect(bench.applyFinal(.put(key: "n", value: [2]), under: fences) == .refused(.fenced))
        #expect(bytes(bench.room, "n") == .bytes([1]))
    }

    @Test("a stored policy fills a gap, only a change replaces one, and snapshots keep it")
    func policy() throws {
        var bench = Bench.joined()
        bench.applyFinal(.put(key: "seat", value: [1]))
        bench.apply(.setPolicy(.available, isChange: false))
        bench.apply(.setPolicy(.majority, isChange: false))
        #expect(bench.room.policy == .available)
        bench.apply(.setPolicy(.majority(survivor: .seconds(5)), isChange: true))

        var copy = RoomState(digest: Bench.digest, pageDigest: Bench.pageDigest)
        try copy.restore(from: bench.room.snapshot().raw, pages: PageSet(bench.room.pages).lookUp)
        #expect(copy.policy == .majority(survivor: .seconds(5)))
        #expect(copy.session(Bench.session)?.values["seat"]?.isFinal == true)
    }
}
