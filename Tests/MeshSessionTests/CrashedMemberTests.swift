import MeshConsensus
import MeshSession
import MeshWire
import Testing

@Suite("Members that have crashed")
struct CrashedMemberTests {
    private func guest(_ number: UInt8) -> ProcessID {
        ProcessID(
            nodeID: NodeID([number] + [UInt8](repeating: 0, count: 31)) ?? .zero,
            incarnation: ProcessKind.temporary.incarnation(random: 1),
            tag: UInt64(number)
        )
    }

    private func bench(_ rules: RulesVersion, guests: [ProcessID]) -> Bench {
        var blueprint = SessionBlueprint(activity: .chess)
        blueprint.options.capacity = 64
        var bench = Bench.joined(blueprint, rules: rules)
        bench.install([Bench.a, Bench.b, Bench.c] + guests)
        for guest in guests { bench.apply(.join(nonce: 0), by: guest) }
        return bench
    }

    @Test(
        "a temporary member is forgotten with its last participant, except in old logs",
        arguments: [RulesVersion.initial, .current]
    )
    func expiry(rules: RulesVersion) {
        var bench = bench(rules, guests: [guest(1)])
        bench.install([Bench.a, Bench.b])
        #expect(bench.room.member(guest(1)) != nil)
        for process in [guest(1), Bench.c] {
            #expect(bench.apply(.expire(bench.id(process))) == .done)
        }
        #expect((bench.room.member(guest(1)) == nil) == (rules == .current))
        #expect(bench.room.member(Bench.c)?.isPresent == false)
    }

    @Test(
        "a session of 64 gives the place of the longest absent to a newcomer, except in old logs",
        arguments: [RulesVersion.initial, .current]
    )
    func displacement(rules: RulesVersion) {
        let guests = (1...61).map(guest)
        var bench = bench(rules, guests: guests)
        let permanent = [Bench.a, Bench.b, Bench.c]
        bench.install(permanent + guests.dropLast())
        bench.install(permanent + guests.dropLast(2) + [Bench.d])
        let result = bench.apply(.join(nonce: 0), by: Bench.d)
        #expect((result == .refused(.full(.participants, limit: 64))) == (rules == .initial))
        #expect((bench.current?.participant(of: guest(61)) == nil) == (rules == .current))
        #expect(bench.current?.participant(of: guest(60)) != nil)
        #expect(bench.current?.participants.count == 64)
    }
}
