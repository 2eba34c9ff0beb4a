import MeshWire
import Testing

@testable import MeshConsensus
@testable import MeshSession

extension Bench {
    fileprivate func batch(
        _ commands: [RoomCommand],
        fences: [Int: Fence] = [:],
        by origin: ProcessID = c
    ) throws -> Command {
        var batch = WriteBatch()
        for (ordinal, command) in commands.enumerated() {
            let fits = batch.append(command, fences: fences[ordinal].map { [$0] } ?? [])
            try #require(fits)
        }
        var record = Command(
            commands[0],
            session: Self.session,
            requiresPrimary: true,
            origin: Origin(origin),
            sequence: 1
        )
        batch.fill(&record)
        return record
    }

    @discardableResult
    fileprivate mutating func run(_ batch: Command) -> [CommandResult] {
        let bytes = room.apply(batch, at: next())
        return WriteBatch.results(in: bytes)
            ?? [try? CommandResult(decoding: bytes)].compactMap { $0 }
    }

    fileprivate var keys: [String] { current?.values.entries.map(\.key) ?? [] }
}

@Suite("Writes that share a log entry") struct WriteBatchTests {
    private func puts(_ count: Int, bytes: Int = 1) -> [RoomCommand] {
        (0..<count).map { .put(key: "k\($0)", value: Array(repeating: 1, count: bytes)) }
    }

    @Test("each has its own condition, fence, result and event") func independence() throws {
        var bench = Bench.joined()
        bench.apply(.put(key: "old", value: [1]))
        bench.apply(.put(key: "taken", value: [1]))
        let taken = bench.last
        _ = bench.events()
        let results = try bench.run(
            bench.batch(
                [
                    .put(key: "first", value: [2]),
                    .compareAndSet(key: "taken", expected: .absent, value: [2]),
                    .put(key: "fenced", value: [2]), .delete(key: "old", expected: .anything),
                    .compareAndSet(key: "last", expected: .absent, value: [2]),
                ],
                fences: [2: Fence(room: 0, holder: Bench.c.tag, token: 7)]
            )
        )
        let stored = CommandResult.stored(version: bench.last)
        #expect(
            results == [
                stored, .refused(.versionMismatch(current: taken)), .refused(.fenced), .done,
                stored,
            ]
        )
        #expect(bench.keys == ["first", "last", "taken"])
        #expect(bench.current?.values["last"]?.ordinal == 4)
        let changed = bench.events().compactMap {
            if case .valueChanged(_, let key, _, _) = $0 { key } else { nil }
        }
        #expect(changed == ["first", "old", "last"])
    }

    @Test("a batch ends at its limits, and at a key that it has") func limits() {
        for (commands, count) in [
            (puts(WriteBatch.countLimit + 1), WriteBatch.countLimit),
            (puts(2) + puts(1), 2),
            (puts(2, bytes: Limits.commandBytes / 2), 1),
        ] {
            var batch = WriteBatch()
            let accepted = commands.filter { batch.append($0, fences: []) }
            #expect(accepted == Array(commands.prefix(count)))
        }
    }

    @Test("the longest results of a full batch fit into a reply") func longestResults() throws {
        var bench = Bench.joined()
        let commands = puts(WriteBatch.countLimit)
        try bench.run(bench.batch(commands))
        let version = bench.last
        let again = try bench.batch(
            commands.map { .compareAndSet(key: $0.valueKey ?? "", expected: .absent, value: [2]) }
        )
        let bytes = bench.room.apply(again, at: bench.next())
        #expect(bytes.count <= ConsensusLimits.resultBytes)
        #expect(
            WriteBatch.results(in: bytes)
                == commands.indices.map {
                    .refused(.versionMismatch(current: version, ordinal: UInt8($0)))
                }
        )
    }

    @Test("a batch that is cut short, or is not final, changes nothing") func malformed() throws {
        var bench = Bench.joined()
        let whole = try bench.batch(puts(3))
        var records = whole.payload.indices.map { length in
            var record = whole
            record.payload.removeSubrange(length...)
            return record
        }
        records.append(whole)
        records[records.count - 1].requiresPrimary = false
        for record in records {
            let results = bench.run(record)
            #expect(results == [.refused(.malformed)])
        }
        #expect(bench.keys.isEmpty)
    }

    @Test("a snapshot keeps each write's place") func snapshot() throws {
        var bench = Bench.joined()
        try bench.run(bench.batch(puts(3)))
        var copy = RoomState(digest: Bench.digest, pageDigest: Bench.pageDigest)
        try copy.restore(from: bench.room.snapshot().raw, pages: PageSet(bench.room.pages).lookUp)
        #expect(copy.session(Bench.session)?.values.entries.map(\.value.ordinal) == [0, 1, 2])
    }

    @Test("between two primary sides, only the contested write of a batch conflicts")
    func merge() throws {
        var split = MergeTests.Split()
        split.hasRivalPrimary = true
        try split.winner.run(split.winner.batch([.put(key: "k1", value: [9])], by: Bench.a))
        let batch = try split.loser.batch(puts(3))
        split.loser.run(batch)
        let merged = try split.merge([batch])
        let values = try #require(merged.room.session(Bench.session)).values.entries.map(\.value)
        #expect(values.map(\.content) == [.bytes([1]), .bytes([9]), .bytes([1])])
        #expect(values.map(\.ordinal) == [0, 0, 2])
        #expect(merged.room.conflicts.conflicts.map(\.key) == ["k1"])
        #expect(merged.outcomes == [.conflict])
    }

    @Test("a batch that only the losing side has applied does not take effect")
    func abandoned() throws {
        var split = MergeTests.Split { $0.apply(.put(key: "note", value: [1])) }
        split.abandoned = [
            try split.loser.batch(puts(2) + [.delete(key: "note", expected: .anything)])
        ]
        split.loser.run(split.abandoned[0])
        split.loser.apply(.put(key: "other", value: [3]), by: Bench.c)
        let values = try split.merge().room.session(Bench.session)?.values
        #expect(values?.entries.map(\.key) == ["note", "other"])
    }
}
