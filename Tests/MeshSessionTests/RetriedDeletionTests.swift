import MeshWire
import Testing

@testable import MeshConsensus
@testable import MeshSession

@Suite("A deletion that was pending at a split, and that no log has any more")
struct RetriedDeletionTests {
    static let deletions: [RoomCommand] = [
        .delete(key: "k", expected: .anything), .edit([ValueEdit(key: "k", value: nil)]),
    ]

    /// Runs a deletion on one side, of which only its result remains, and a write on the other side.
    private func merge(
        _ deletion: RoomCommand,
        isOnWinner: Bool,
        isPending: Bool
    ) throws -> RoomState {
        let writer = isOnWinner ? Bench.c : Bench.a
        var split = MergeTests.Split { $0.apply(.put(key: "k", value: [1]), by: writer) }
        let record = Command(
            deletion,
            session: Bench.session,
            origin: Origin(isPending ? writer : Bench.b),
            sequence: 9
        )
        var deleted = split.base
        deleted.apply(record)
        let position = deleted.last
        var replica = split.base.room
        let result = replica.apply(record, at: position)
        if isOnWinner {
            deleted.install([Bench.a, Bench.b])
            split.winner = deleted
            split.loser.apply(.put(key: "k", value: [2]), by: writer)
        } else {
            deleted.install([Bench.c], leader: Bench.c)
            split.loser = deleted
            split.winner.apply(.put(key: "k", value: [2]), by: writer)
        }
        guard isPending else { return try split.merge().room }
        split.repeated = [
            .init(
                command: nil,
                onWinner: isOnWinner ? position : nil,
                onLoser: isOnWinner ? nil : position,
                results: [result]
            )
        ]
        return try split.merge().room
    }

    @Test("does not conflict with the next write", arguments: deletions, [false, true])
    func retried(deletion: RoomCommand, isOnWinner: Bool) throws {
        let room = try merge(deletion, isOnWinner: isOnWinner, isPending: true)
        #expect(room.session(Bench.session)?.values["k"]?.content == .bytes([2]))
        #expect(room.conflicts.count == 0)
    }

    @Test("conflicts if it was answered on its own side", arguments: deletions, [false, true])
    func answered(deletion: RoomCommand, isOnWinner: Bool) throws {
        let room = try merge(deletion, isOnWinner: isOnWinner, isPending: false)
        #expect(room.session(Bench.session)?.values["k"]?.content == .bytes([2]))
        #expect(room.conflicts.count == 1)
    }

    @Test("names as many keys as fit into a result") func manyKeys() throws {
        let keys = (0..<100).map { String(repeating: "k", count: 200) + "\($0)" }
        let record = Command(
            .edit(keys.map { ValueEdit(key: $0, value: nil) }),
            session: Bench.session,
            origin: Origin(Bench.a),
            sequence: 1
        )
        let bytes = ResultRecord(.stored(version: .zero), of: record).encoded
        #expect(bytes.count <= ConsensusLimits.resultBytes)
        #expect(try CommandResult(decoding: bytes) == .stored(version: .zero))
        let expected = keys.prefix(4).map { ValueSlot(Bench.session, $0) }
        #expect(try ResultRecord(decoding: bytes).deletions == expected)
    }
}
