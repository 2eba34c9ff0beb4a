import MeshWire
import Testing

@testable import MeshConsensus

@Suite("A stored branch that waits for its merge") struct PendingBranchTests {
    @Test("is released as soon as the applied state has all of it", arguments: [false, true])
    func release(bySnapshot: Bool) throws {
        var ahead = Context.fixture(me: 1)
        ahead.log.sequence(.noop)
        ahead.log.sequence(.noop)
        ahead.commitAll()
        let empty = Lineage(views: [], head: 0)
        let branch = try #require(BranchMerger(ahead.log).handover(to: empty, nonce: 0, echoed: 0))

        var context = Context.fixture(me: 2)
        let header = StorageHeader(
            incarnation: 0,
            genesisPolicy: .available,
            genesis: try #require(context.log.genesis),
            promised: context.log.promised,
            commit: context.log.commit,
            headHash: context.log.chain.headHash,
            pendingBranch: branch
        )
        context.log.recover(
            RecoveredState(
                header: header,
                checkpoints: [],
                replica: context.log.replica,
                log: context.log.chain,
                snapshotBytes: 0,
                storedPages: PageLedger()
            )
        )
        context.log.append(try #require(ahead.log.chain[2]))
        context.commitAll()
        context.log.append(try #require(ahead.log.chain[3]))
        #expect(context.log.pendingBranch != nil)

        if bySnapshot {
            context.log.restore(ahead.log.replica, isLearner: true)
        } else {
            context.commitAll()
        }
        #expect(context.log.pendingBranch == nil)
    }
}
