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

    private func bench(at level: FeatureLevel, guests: [ProcessID]) -> Bench {
        var blueprint = SessionBlueprint(activity: .chess)
        blueprint.options.capacity = 64
        var bench = Bench.joined(blueprint)
        bench.apply(.raiseLevel(level, view: bench.last.epoch))
        bench.install([Bench.a, Bench.b, Bench.c] + guests)
        for guest in guests { bench.apply(.join(nonce: 0), by: guest) }
        return bench
    }

    @Test("at level 1, a temporary member is forgotten with its last participant", arguments: 0...1)
    func expiry(level: Int) {
        var bench = bench(at: FeatureLevel(number: UInt8(level)), guests: [guest(1)])
        bench.install([Bench.a, Bench.b])
        #expect(bench.room.member(guest(1)) != nil)
        for process in [guest(1), Bench.c] {
            #expect(bench.apply(.expire(bench.id(process))) == .done)
        }
        #expect((bench.room.member(guest(1)) == nil) == (level == 1))
        #expect(bench.room.member(Bench.c)?.isPresent == false)
    }

    @Test(
        "at level 1, a session of 64 gives the place of the longest absent to a newcomer",
        arguments: 0...1
    )
    func displacement(level: Int) {
        let guests = (1...61).map(guest)
        var bench = bench(at: FeatureLevel(number: UInt8(level)), guests: guests)
        let permanent = [Bench.a, Bench.b, Bench.c]
        bench.install(permanent + guests.dropLast())
        bench.install(permanent + guests.dropLast(2) + [Bench.d])
        let result = bench.apply(.join(nonce: 0), by: Bench.d)
        #expect((result == .refused(.full(.participants, limit: 64))) == (level == 0))
        #expect((bench.current?.participant(of: guest(61)) == nil) == (level == 1))
        #expect(bench.current?.participant(of: guest(60)) != nil)
        #expect(bench.current?.participants.count == 64)
    }
}
