import MeshSession
import MeshWire
import TestSupport
import Testing

@testable import MeshConsensus

@Suite("The feature level in a room's state")
struct FeatureLevelTests {
    private let next = FeatureSet(level: FeatureLevel(number: 2), renumbering: .insert)

    /// A room with a session, in a process that supports these features.
    private func bench(_ features: FeatureSet) throws -> Bench {
        var bench = Bench.joined()
        let snapshot = bench.room.snapshot()
        bench.room = RoomState(features: features, digest: Bench.digest)
        try bench.room.restore(from: snapshot.raw)
        return bench
    }

    private func raised() throws -> Bench {
        var bench = try bench(next)
        #expect(bench.apply(.raiseLevel(next.level, view: bench.last.epoch)) == .done)
        return bench
    }

    private var newEntry: Command {
        var entry = Command(
            .insert(key: "k", element: [1]),
            session: Bench.session,
            origin: Origin(Bench.a),
            sequence: 99
        )
        entry.type = next.type(of: .insert)
        return entry
    }

    @Test("before the level has risen, old and new versions refuse a new entry alike, and go on")
    func early() throws {
        var (old, new) = (try bench(.current), try bench(next))
        #expect(old.apply(newEntry) == .refused(.upgradeNeeded(type: 0x224)))
        #expect(new.apply(newEntry) == .refused(.upgradeNeeded(type: 0x224)))
        #expect(old.room.snapshot() == new.room.snapshot())
        #expect(old.room.upgradeNeeded == nil && old.current != nil)
    }

    @Test("afterward it takes effect, and the level does not fall")
    func late() throws {
        var bench = try raised()
        bench.apply(.raiseLevel(.base, view: bench.last.epoch))
        bench.apply(newEntry)
        #expect(bench.current?.values["k"]?.content == .set([[1]]))
    }

    @Test("a rise that was checked for another view is refused")
    func otherView() throws {
        var bench = try bench(next)
        let former = Epoch(counter: 0, proposer: Bench.a.tag)
        #expect(bench.apply(.raiseLevel(next.level, view: former)) == .refused(.notLeader))
        #expect(bench.room.level == .base)
    }

    @Test("a snapshot keeps the level, and a version that is too old refuses it")
    func snapshot() throws {
        let snapshot = try raised().room.snapshot()
        var (old, new) = (Bench().room, RoomState(features: next, digest: Bench.digest))
        try new.restore(from: snapshot.raw)
        #expect(new.level == next.level && new.snapshot() == snapshot)
        #expect(throws: WireError.self) { try old.restore(from: snapshot.raw) }
    }

    @Test(
        "a merge takes the higher level, also on a replica that cannot read the rest of the patch"
    )
    func merge() throws {
        var (winner, old) = (try bench(next), try bench(.current))
        let branch = LosingBranch(
            base: winner.room,
            state: try raised().room,
            members: [Bench.c],
            buried: [],
            commands: []
        )
        let patch = winner.room.plan(branch).patch
        winner.room.merge(patch, buried: [], at: winner.last)
        old.room.merge(patch + [9, 9, 9], buried: [], at: old.last)
        #expect([winner.room.level, old.room.level] == [next.level, next.level])
    }

    @Test("every command that a released version has logged is read, and written the same again")
    func recordedCommands() throws {
        let recorded = try Recording.load("commands.txt") {
            CodingTests.commands.map { (String($0.type.rawValue, radix: 16), $0.payload) }
        }
        #expect(recorded.joined().count >= 50)
        for (name, payload) in recorded.joined() {
            let type = try #require(UInt16(name, radix: 16))
            #expect(try RoomCommand(type: type, payload: payload).payload == payload, "\(name)")
        }
    }
}
