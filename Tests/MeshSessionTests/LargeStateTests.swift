import MeshWire
import Testing

@testable import MeshConsensus
@testable import MeshSession

@Suite("A room with a large state")
struct LargeStateTests {
    private func joined(_ limits: RetentionLimits = .standard) throws -> Bench {
        var bench = Bench.joined()
        let snapshot = bench.room.snapshot()
        bench.room = RoomState(
            retention: limits,
            digest: Bench.digest,
            pageDigest: Bench.pageDigest
        )
        try bench.room.restore(from: snapshot.raw)
        _ = bench.events()
        return bench
    }

    private func edits(_ numbers: Range<Int>, bytes: Int = 1, fill: UInt8 = 1) -> [ValueEdit] {
        numbers.map {
            ValueEdit(key: "k\(1_000_000 + $0)", value: Array(repeating: fill, count: bytes))
        }
    }

    /// Returns the result of the first step that is refused, or else of the commit.
    @discardableResult
    private func load(
        _ edits: [ValueEdit],
        into bench: inout Bench,
        session: SessionID = Bench.session,
        by origin: ProcessID = Bench.a
    ) -> CommandResult {
        let size = min(2048, (1 << 20) / (64 + (edits[0].value?.count ?? 0)))
        let parts = stride(from: 0, to: edits.count, by: size).enumerated().map {
            ImportStep.part(UInt32($0), Array(edits[$1...].prefix(size)))
        }
        var result = CommandResult.done
        for step in [.begin(isReplacing: false)] + parts + [.commit(parts: UInt32(parts.count))]
        where result == .done {
            result = bench.apply(.importValues(1, step), session: session, by: origin)
        }
        return result
    }

    /// Restores a state as a joiner does, from its snapshot and the bytes of its pages.
    private func copy(of room: RoomState, _ limits: RetentionLimits = .standard) throws -> RoomState
    {
        var copy = RoomState(retention: limits, digest: Bench.digest, pageDigest: Bench.pageDigest)
        let pages = PageSet(try room.pages.map { try copy.page(decoding: $0.bytes) })
        try copy.restore(from: room.snapshot().raw, pages: pages.lookUp)
        #expect(copy.snapshot() == room.snapshot())
        return copy
    }

    @Test("a session holds 100,000 keys, and 1,024 ephemeral ones beside them")
    func keyLimit() throws {
        var bench = try joined()
        let full = CommandResult.refused(.full(.keys, limit: 100_000))
        #expect(load(edits(0..<100_001), into: &bench) == full && bench.current?.values.count == 0)
        #expect(load(edits(0..<100_000), into: &bench).isAccepted)
        #expect(bench.apply(.put(key: "more", value: [])) == full)
        #expect(bench.apply(.put(key: "k1000000", value: [7, 7])).isAccepted)
        for number in 0...1024 {
            let result = bench.apply(
                .putEphemeral(key: "here\(number)", expected: .absent, value: [])
            )
            #expect((result == full) == (number == 1024))
        }
        #expect(bench.apply(.put(key: "here0", value: [])) == full)
        #expect(bench.room.snapshot().count < 200_000)
        #expect(try copy(of: bench.room).session(Bench.session)?.values == bench.current?.values)
    }

    @Test("a session holds 32 MiB, and a room 64 MiB")
    func byteLimits() throws {
        var bench = try joined()
        // With its key and the overhead, each costs 16 KiB.
        let values = edits(0..<2048, bytes: (16 << 10) - 56)
        #expect(
            load(values, into: &bench).isAccepted && bench.current?.values.byteCount == 32 << 20
        )
        #expect(bench.apply(.put(key: "x", value: [])) == .refused(.full(.values, limit: 32 << 20)))
        bench.apply(.startSession(SessionBlueprint(activity: .chess)), session: Bench.other)
        bench.apply(.join(nonce: 0), session: Bench.other)
        let full = CommandResult.refused(.full(.state, limit: 64 << 20))
        #expect(load(values, into: &bench, session: Bench.other) == full)
        #expect(load(values.dropLast(), into: &bench, session: Bench.other).isAccepted)
        let rest = (64 << 20) - bench.room.byteCount - 49
        #expect(
            bench.apply(
                .put(key: "x", value: Array(repeating: 0, count: rest + 1)),
                session: Bench.other
            ) == full
        )
        #expect(
            bench.apply(
                .put(key: "x", value: Array(repeating: 0, count: rest)),
                session: Bench.other
            ).isAccepted
        )
    }

    @Test(
        "an import takes effect at its commit, also on a replica that joins in between",
        arguments: [false, true]
    )
    func concurrentWrites(isReplacing: Bool) throws {
        var bench = try joined()
        load(edits(0..<300), into: &bench)
        bench.apply(.importValues(2, .begin(isReplacing: isReplacing)))
        bench.apply(.importValues(2, .part(0, edits(200..<400, fill: 2))))
        bench.apply(.put(key: "k1000250", value: [3]), by: Bench.b)
        bench.apply(.put(key: "other", value: [3]), by: Bench.b)
        bench.apply(.delete(key: "k1000000", expected: .anything), by: Bench.b)
        bench.apply(.putEphemeral(key: "here", expected: .absent, value: []), by: Bench.b)
        #expect(bench.current?.values["k1000399"] == nil)
        var joiner = bench
        joiner.room = try copy(of: bench.room)
        #expect(bench.apply(.importValues(2, .commit(parts: 1))) == .stored(version: bench.last))
        joiner.apply(.importValues(2, .commit(parts: 1)))
        #expect(joiner.room.snapshot() == bench.room.snapshot())
        let values = try #require(bench.current?.values)
        #expect(
            values.entries.count {
                $0.value.content == .bytes([2]) && $0.value.version == bench.last
            } == 200
        )
        #expect(values.count == (isReplacing ? 201 : 401) && values["here"]?.isEphemeral == true)
    }

    @Test("an import that has lost a part, its place or its owner writes nothing")
    func interrupted() throws {
        var bench = try joined()
        bench.apply(.importValues(1, .begin(isReplacing: true)))
        #expect(bench.apply(.importValues(1, .part(1, edits(0..<9)))) == .refused(.stale))
        #expect(bench.apply(.importValues(1, .commit(parts: 1))) == .refused(.stale))
        #expect(
            bench.apply(.importValues(1, .part(0, edits(0..<9))), by: Bench.b) == .refused(.stale)
        )
        bench.apply(.importValues(1, .begin(isReplacing: false)), by: Bench.b)
        #expect(bench.apply(.importValues(1, .part(0, edits(0..<9)))) == .refused(.stale))
        bench.apply(.importValues(1, .part(0, edits(0..<900))), by: Bench.b)
        #expect(!bench.room.pages.isEmpty)
        bench.apply(.leave, by: Bench.b)
        bench.apply(.put(key: "k", value: []))
        #expect(bench.room.pages.isEmpty && bench.current?.values.count == 1)
    }

    /// Merges as the log does, and returns the result with the number of steps and of pages.
    private func merge(
        _ loser: Bench,
        into winner: Bench,
        base: Bench?
    ) throws -> (room: RoomState, steps: Int, pages: Int) {
        var room = winner.room
        let view = Position(epoch: Epoch(counter: 9, proposer: Bench.a.tag), index: 1 << 20)
        func install(_ room: inout RoomState) {
            room.install(
                members: [Bench.a, Bench.b, Bench.c],
                leader: Bench.a.tag,
                departed: [],
                at: view
            )
        }
        var trial = room
        install(&trial)
        var planner = trial.planner(
            for: LosingBranch(
                base: base?.room,
                state: loser.room,
                members: [Bench.c],
                buried: [],
                commands: []
            )
        )
        for steps in 1... {
            guard let plan = planner.step() else { continue }
            for page in plan.pages {
                room.stage(try room.page(decoding: page.bytes), at: winner.last)
            }
            install(&room)
            room = try copy(of: room)
            room.merge(
                plan.patch,
                buried: [],
                at: Position(epoch: view.epoch, index: view.index + 1)
            )
            return (room, steps, plan.pages.count)
        }
        preconditionFailure("the range has no end")
    }

    @Test("a merge in tiny steps and pages gives what one in a single step does", arguments: 1...20)
    func sameResult(seed: UInt64) throws {
        var tiny = RetentionLimits.standard
        tiny.pageBytes = 200
        tiny.mergeStepKeys = 3
        tiny.patchBytes = 1
        let results = try [tiny, .standard].map { limits in
            var random = SeededGenerator(seed: seed)
            func work(
                _ bench: inout Bench,
                by origin: ProcessID,
                in session: SessionID = Bench.session
            ) {
                for _ in 0..<60 {
                    let key = "k\(random.next() % 80)"
                    let commands: [RoomCommand] = [
                        .put(key: key, value: [UInt8(random.next() % 3)]),
                        .delete(key: key, expected: .anything),
                        .putEphemeral(key: key, expected: .absent, value: []),
                        .add(key: "n" + key.prefix(2), amount: 1),
                    ]
                    bench.apply(commands[Int(random.next() % 7) % 4], session: session, by: origin)
                }
            }
            var base = try joined(limits)
            work(&base, by: Bench.b)
            var winner = base
            var loser = base
            work(&winner, by: Bench.a)
            loser.apply(
                .startSession(SessionBlueprint(activity: .chess)),
                session: Bench.other,
                by: Bench.c
            )
            loser.apply(.join(nonce: 0), session: Bench.other, by: Bench.c)
            for session in [Bench.other, Bench.session] { work(&loser, by: Bench.c, in: session) }
            return try merge(loser, into: winner, base: seed.isMultiple(of: 4) ? nil : base)
        }
        #expect(
            results[0].steps > 10 && results[0].pages > 5 && results[1].steps == 1
                && results[1].pages == 0
        )
        // A table that travels as pages counts as a possible deletion, even if it has none.
        let sessions = results.map { result in
            result.room.sessions.map { session in
                var session = session
                session.writes = WriteHistory()
                return session
            }
        }
        #expect(sessions[0] == sessions[1] && sessions[0].count == 2)
        let (one, other) = (
            results[0].room.conflicts.conflicts, results[1].room.conflicts.conflicts
        )
        #expect(one.map(\.id) == other.map(\.id) && one.map(\.base) == other.map(\.base))
        #expect(one.map { [$0.kept] + $0.lost } == other.map { [$0.kept] + $0.lost })
    }

    @Test("of 100,000 values that lose or do not fit, each is listed")
    func everyLossIsListed() throws {
        let base = try joined()
        var winner = base
        var loser = base
        load(edits(0..<70_000), into: &winner)
        load(edits(50_000..<150_000, fill: 2), into: &loser, by: Bench.c)
        let (room, steps, pages) = try merge(loser, into: winner, base: base)
        let values = try #require(room.session(Bench.session)?.values)
        #expect(
            values.count == 100_000
                && values.entries.count { $0.value.content == .bytes([2]) } == 30_000
        )
        #expect(room.conflicts.count == 70_000)
        #expect(steps > 100_000 / RetentionLimits.standard.mergeStepKeys && pages > 0)
    }

    @Test("what the loser deletes in a full session makes room for what it adds")
    func fullMerge() throws {
        var base = try joined()
        load(edits(1000..<101_000), into: &base)
        var loser = base
        loser.apply(
            .edit(edits(100_000..<101_000).map { ValueEdit(key: $0.key, value: nil) }),
            by: Bench.c
        )
        loser.apply(.edit(edits(0..<1000)), by: Bench.c)
        let (room, steps, pages) = try merge(loser, into: base, base: base)
        #expect(
            room.session(Bench.session)?.values["k1000999"] != nil
                && room.conflicts == ConflictList()
        )
        #expect(steps < 10 && pages < 100)
    }
}
