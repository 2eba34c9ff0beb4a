import MeshConsensus
import MeshWire
import Testing

@testable import MeshSession

@Suite("A session's host") struct HostTests {
    /// Returns a room whose lead A was away, and has returned.
    private func afterReturn(rules: RulesVersion = .current) -> Bench {
        var bench = Bench.joined(rules: rules)
        bench.install([Bench.b, Bench.c], leader: Bench.b)
        bench.install([Bench.a, Bench.b, Bench.c], leader: Bench.b)
        return bench
    }

    @Test("keeps its role when the lead returns, also in a snapshot") func stays() throws {
        let bench = afterReturn()
        #expect(bench.current?.arbiter == bench.id(Bench.b))
        #expect(bench.current?.lead == bench.id(Bench.a))
        var copy = RoomState(digest: Bench.digest, pageDigest: Bench.pageDigest)
        try copy.restore(from: bench.room.snapshot().raw, pages: PageSet(bench.room.pages).lookUp)
        #expect(copy.session(Bench.session)?.arbiter == bench.id(Bench.b))
    }

    @Test("does not get its role back after its own absence") func absent() {
        var bench = afterReturn()
        bench.install([Bench.a, Bench.c])
        #expect(bench.current?.arbiter == bench.id(Bench.a))
        bench.install([Bench.a, Bench.b, Bench.c])
        #expect(bench.current?.arbiter == bench.id(Bench.a))
    }

    @Test(
        "loses its role if it leaves or runs no program",
        arguments: [RoomCommand.leave, .declineHosting]
    )
    func gone(command: RoomCommand) {
        var bench = afterReturn()
        bench.apply(command, by: Bench.b)
        #expect(bench.current?.arbiter == bench.id(Bench.a))
    }

    @Test("follows a lead that is given or taken") func given() {
        var bench = afterReturn()
        _ = bench.events()
        var other = bench
        bench.apply(.giveLead(to: bench.id(Bench.c)), by: Bench.a)
        #expect(bench.current?.arbiter == bench.id(Bench.c))
        other.apply(.takeLead, by: Bench.a)
        #expect(other.current?.arbiter == other.id(Bench.a))
        #expect(other.events() == [.sessionChanged(Bench.session)])
    }

    @Test("returns with the lead in a log of earlier rules") func formerRules() {
        let bench = afterReturn(rules: .losslessMerges)
        #expect(bench.current?.arbiter == bench.id(Bench.a))
    }
}
