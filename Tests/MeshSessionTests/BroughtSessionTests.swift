import MeshSession
import MeshWire
import Testing

@testable import MeshConsensus

@Suite("A session that came with an earlier merge") struct BroughtSessionTests {
    /// A history that has forgotten the views before `shared`, and has gone on from there.
    private func memory(shared: UInt64, proposer: UInt64) -> BranchMemory {
        let epochs = [
            Epoch(counter: shared - 1, proposer: 0), Epoch(counter: shared, proposer: 1),
            Epoch(counter: shared + 1, proposer: proposer),
        ]
        let views = zip(epochs.dropFirst(), epochs).map { epoch, parent in
            LineageView(
                epoch: epoch,
                index: epoch.counter * 100,
                hash: .zero,
                until: epoch.counter * 100 + 99,
                parents: [parent],
                tags: [],
                isOwn: true
            )
        }
        let history = Lineage(views: views, head: shared * 100 + 199)
        return BranchMemory(history: history, absences: Absences(), members: [])
    }

    @Test(
        "its values count as seen only by those who share a view after that merge",
        arguments: [(UInt64(5), true), (12, false)]
    )
    func values(sharedView: UInt64, survives: Bool) throws {
        var split = MergeTests.Split()
        let blueprint = SessionBlueprint(activity: .chess, slot: "other")
        split.loser.apply(.startSession(blueprint), session: Bench.other, by: Bench.c)
        split.loser.apply(.join(nonce: 0), session: Bench.other, by: Bench.c)
        split.loser.apply(.put(key: "k", value: [1]), session: Bench.other, by: Bench.c)
        var other = split.loser
        other.apply(.delete(key: "k", expected: .anything), session: Bench.other, by: Bench.c)
        let without = other.room
        // The key was written in view 1, and reaches the room in view 9.
        var room = RoomState(digest: Bench.digest)
        try room.restore(from: try split.merge().room.snapshot().raw)
        let history = SharedHistory(
            winner: memory(shared: sharedView, proposer: 1),
            loser: memory(shared: sharedView, proposer: 2)
        )
        let branch = LosingBranch(
            base: nil,
            state: without,
            members: [Bench.d],
            buried: [],
            commands: [],
            history: history
        )
        let position = Position(epoch: Epoch(counter: 20, proposer: 1), index: 2_000)
        room.merge(room.plan(branch).patch, buried: [], at: position)
        let session = try #require(room.session(Bench.other))
        #expect((session.values["k"] != nil) == survives)
    }
}
