import MeshWire
import Testing

@testable import MeshConsensus

@Suite("Drafts of large branches") struct DraftTrackerTests {
    @Test("a leader that has grown into the winner does not wait for the draft that it served")
    func reversedRoles() throws {
        var context = Context.fixture(me: 1)
        let empty = Lineage(views: [], head: 0)
        let merger = BranchMerger(context.log)
        let branch = try #require(merger.handover(to: empty, nonce: 1, echoed: 2))
        var drafts = DraftTracker()
        drafts.serve(branch, to: peer(9), now: context.now)
        drafts.recordNotice(of: peer(9), now: context.now)
        #expect(drafts.isTransferring(with: peer(9), context))

        drafts.start(MergePreparation(branch, from: peer(9), &context))
        #expect(drafts.prepared(context) == peer(9))
        #expect(!drafts.isTransferring(with: peer(9), context))
    }

    @Test("a rehearsed merge goes before any other, and otherwise the lower tag decides")
    func precedence() throws {
        var context = Context.fixture(me: 1)
        let view = try #require(context.view)
        let rehearsed = Negotiation(with: peer(8), view: view, isPrepared: true, &context)
        #expect(!rehearsed.yields(to: peer(7), isRehearsed: false))
        #expect(rehearsed.yields(to: peer(7), isRehearsed: true))
        let plain = Negotiation(with: peer(8), view: view, &context)
        #expect(plain.yields(to: peer(9), isRehearsed: true))
        #expect(plain.yields(to: peer(7), isRehearsed: false))
        #expect(!plain.yields(to: peer(9), isRehearsed: false))
    }
}
