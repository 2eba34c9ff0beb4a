import MeshWire
import Testing

@testable import MeshConsensus

@Suite("A member of a majority room that is offered a shorter log") struct ShorterOfferTests {
    /// Returns the member's actions, and the messages that it sends in response.
    private func offerShorterLog(
        inEpoch counter: UInt64
    ) throws -> (
        actions: [String], sent: [String]
    ) {
        var context = Context.fixture(me: 1, policy: .majority)
        for sequence in 1...3 { context.log.sequence(.command(command(UInt64(sequence), of: 1))) }
        context.commitAll()
        var catchUp = CatchUp(from: peer(2), target: nil, &context)
        _ = context.takeSent()
        let offer = Inbound(
            .offer(.delta(genesis: try #require(context.log.genesis), index: 2)),
            from: 2,
            in: Epoch(counter: counter, proposer: 2)
        )
        let actions = catchUp.receive(offer, protected: .zero, &context)
        return (actions.map(kind), context.takeSent())
    }

    @Test("it starts no branch because the leader of an earlier view is behind")
    func earlierView() throws {
        #expect(try offerShorterLog(inEpoch: 0).actions == ["cancel"])
    }

    @Test("it asks a later leader again, because the offer may answer an old request")
    func laterView() throws {
        let response = try offerShorterLog(inEpoch: 2)
        #expect(response.actions.isEmpty)
        #expect(response.sent == ["join>2"])
    }
}
