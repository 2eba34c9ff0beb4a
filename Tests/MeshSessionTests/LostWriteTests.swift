import MeshConsensus
import MeshSession
import MeshWire
import Testing

@Suite("Writes that lose a merge are listed or counted") struct LostWriteTests {
    private typealias Split = MergeTests.Split

    /// Splits and merges the room once for each number, which loses a value that starts with it.
    private func lose(_ numbers: Range<UInt8>, size: Int = 1, in bench: inout Bench) throws {
        for number in numbers {
            var split: Split = Split { [bench] in $0 = bench }
            split.winner.apply(.put(key: "k", value: [255, number]))
            let value: [UInt8] = Array(repeating: number, count: size)
            split.loser.apply(.put(key: "k", value: value), by: Bench.c)
            bench = split.winner
            bench.room = try split.merge().room
        }
    }

    /// Two branches that share the given losses.
    private func split(after numbers: Range<UInt8>, size: Int = 1) throws -> Split {
        var bench: Bench = .joined()
        try lose(numbers, size: size, in: &bench)
        return Split { $0 = bench }
    }

    /// The first byte of each listed losing value.
    private func listed(_ room: RoomState) -> [UInt8] {
        room.conflicts.conflicts.filter { $0.subject == .value }.flatMap(\.lost).compactMap {
            if case .bytes(let bytes)? = $0.content { bytes.first } else { nil }
        }
    }

    @Test func lossesOfBothBranchesAreListedOnce() throws {
        var split: Split = try split(after: 0..<6)
        try lose(6..<8, in: &split.winner)
        try lose(8..<10, in: &split.loser)
        #expect(listed(try split.merge().room) == Array(0..<10) + [255])
    }

    @Test func largeListsOfBothBranchesAreKeptWhole() throws {
        var split: Split = try split(after: 0..<66, size: Limits.valueBytes)
        try lose(66..<69, size: Limits.valueBytes, in: &split.winner)
        try lose(69..<71, size: Limits.valueBytes, in: &split.loser)
        let room: RoomState = try split.merge().room
        #expect(listed(room) == Array(0..<71) + [255])
    }

    @Test func acknowledgmentDoesNotCoverLaterLossesOfTheOtherBranch() throws {
        var split: Split = try split(after: 0..<1)
        split.loser.apply(.acknowledgeConflict(.value, key: "k"), by: Bench.c)
        #expect(listed(try split.merge().room).isEmpty)
        try lose(1..<2, in: &split.winner)
        #expect(listed(try split.merge().room).contains(1))
    }

    @Test("a session exceeds the room's session count or size", arguments: [0, 60])
    func valuesOfADroppedSessionAreListed(largeValues: Int) throws {
        func start(
            _ number: UInt8,
            in bench: inout Bench,
            by process: ProcessID,
            values: Int
        ) throws {
            let id: SessionID = try #require(SessionID(Array(repeating: number, count: 16)))
            bench.apply(.startSession(.init(activity: .chess)), session: id, by: process)
            bench.apply(.join(nonce: 0), session: id, by: process)
            for key in 0..<values {
                let value: [UInt8] = Array(repeating: number, count: 16_000)
                bench.apply(.put(key: "\(key)", value: value), session: id, by: process)
            }
        }
        var split: Split = Split()
        for number: UInt8 in 20..<(largeValues == 0 ? 35 : 22) {
            try start(number, in: &split.winner, by: Bench.a, values: largeValues == 0 ? 1 : 2080)
        }
        for number in 16..<UInt64(largeValues == 0 ? Limits.sessions : 16) {
            split.winner.apply(
                .startSession(.init(activity: .chess)),
                session: SessionID(words: (number, 1))
            )
        }
        try start(50, in: &split.loser, by: Bench.c, values: largeValues + 1)
        #expect(listed(try split.merge().room) == Array(repeating: 50, count: largeValues + 1))
    }

    @Test func deletionIsListedWithoutTheStateAtTheFork() throws {
        var split: Split = Split { $0.apply(.put(key: "k", value: [1])) }
        split.knowsBase = false
        let deletion: RoomCommand = .delete(key: "k", expected: .value([1]))
        split.loser.apply(deletion, by: Bench.c)
        let (room, _, outcomes) = try split.merge([split.record(deletion, 1)])
        #expect(outcomes == [.conflict])
        #expect(room.conflicts.conflicts.first?.lost.map(\.content) == [nil])
    }

    @Test func equalAdditionsOnBothBranchesBothCount() throws {
        var split: Split = Split()
        let addition: RoomCommand = .add(key: "k", amount: 1)
        split.winner.apply(addition)
        split.loser.apply(addition, by: Bench.c)
        let room: RoomState = try split.merge([split.record(addition, 1)]).room
        #expect(room.session(Bench.session)?.values["k"]?.content == .counter(2))
    }
}
