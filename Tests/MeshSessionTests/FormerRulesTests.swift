import MeshSession
import MeshWire
import TestSupport
import Testing

@testable import MeshConsensus

@Suite("Log entries that earlier versions have stored")
struct FormerRulesTests {
    private static let members = [Bench.a, Bench.b, Bench.c]
    private let second = RulesVersion(number: 1)

    /// The command with which a leader of 1.1 raised its room's level.
    private func transition(in view: Epoch, by leader: ProcessID = Bench.a) -> Command {
        var writer = ByteWriter()
        writer.put(UInt8(1), view)
        return Command(type: 4, origin: Origin(leader), sequence: 999, payload: writer.bytes)
    }

    private func move(_ number: UInt64, in bench: Bench) -> RoomCommand {
        let id = MoveID(participant: bench.id(Bench.b), number: number)
        return .append(LogDraft(number: number, answers: id, payload: [7]))
    }

    private func fill(_ bench: inout Bench) {
        bench.apply(.edit((0..<1024).map { ValueEdit(key: "k\($0)", value: [1]) }))
    }

    @Test("an entry keeps its effect, and today's rules begin with the next view")
    func boundary() {
        var bench = Bench.joined(rules: .initial)
        fill(&bench)
        #expect(bench.apply(.put(key: "x", value: [1])) == .refused(.full(.keys, limit: 1024)))
        #expect(bench.apply(move(1, in: bench)) == .appended(index: 0, version: bench.last))
        #expect(bench.apply(.declineHosting) == .refused(.malformed))
        bench.rules = .current
        bench.install(Self.members)
        #expect(bench.room.rules == .current && bench.current?.values["x"] == nil)
        #expect(bench.apply(.put(key: "x", value: [1])) == .stored(version: bench.last))
        #expect(bench.apply(move(2, in: bench)) == .refused(.stale))
        #expect(bench.apply(.declineHosting) == .done)
    }

    @Test("replicas agree wherever in the log their snapshots were taken")
    func snapshots() throws {
        var bench = Bench.joined(rules: .initial)
        var steps: [(inout Bench) -> Void] = [fill]
        for number: UInt64 in 1...3 {
            steps.append { $0.apply(.put(key: "k1\(number)x", value: Array(0...200))) }
            steps.append { $0.apply(.put(key: "k\(number)", value: Array(0...200))) }
            steps.append { $0.apply(move(number, in: $0)) }
        }
        steps.insert({ $0.apply(transition(in: $0.last.epoch)) }, at: 7)
        steps.append {
            $0.rules = .current
            $0.install(Self.members)
        }
        var replicas: [Bench] = []
        for step in steps {
            var restored = bench
            try restored.room.restore(from: bench.room.snapshot().raw) { _ in bench.room.pages }
            replicas.append(restored)
            step(&bench)
            for index in replicas.indices { step(&replicas[index]) }
        }
        #expect(bench.current?.values.count == 1025 && bench.current?.log.entries.count == 2)
        #expect(replicas.allSatisfy { $0.room.snapshot() == bench.room.snapshot() })
    }

    @Test("the transition of 1.1 counts only from the leader, in its own view, and in history")
    func transitions() {
        var bench = Bench.joined(rules: .initial)
        let former = Epoch(counter: 0, proposer: Bench.a.tag)
        #expect(bench.apply(transition(in: former)) == .refused(.notLeader))
        #expect(bench.apply(transition(in: bench.last.epoch, by: Bench.b)) == .refused(.notLeader))
        #expect(bench.room.rules == .initial)
        #expect(bench.apply(transition(in: bench.last.epoch)) == .done)
        bench.install(Self.members)
        #expect(bench.room.rules == second)
        var today = Bench.joined()
        #expect(today.apply(transition(in: today.last.epoch)) == .refused(.malformed))
    }

    @Test("a merge of 1.1 takes over the loser's rules")
    func merge() {
        var bench = Bench.joined(rules: .initial)
        bench.room.merge([0xfe, 1], buried: [], at: bench.last)
        #expect(bench.room.rules == second)
    }

    @Test("a snapshot with the rules of a later version is refused")
    func laterSnapshot() {
        var room = Bench.joined().room
        var snapshot = room.snapshot()
        #expect(snapshot.starts(with: [0xfe, RulesVersion.current.number]))
        snapshot[1] += 1
        #expect(throws: WireError.self) { try room.restore(from: snapshot.raw) }
    }

    @Test(
        "only a standing session with the 33 places of 1.0 gets 64",
        arguments: [("huddle.room", 33, 64), ("huddle.game", 8, 8), ("org.example.chess", 33, 33)]
    )
    func capacity(activity: String, before: UInt8, after: UInt8) {
        var blueprint = SessionBlueprint(activity: Activity(identifier: activity))
        blueprint.options.capacity = before
        var bench = Bench.joined(blueprint, rules: .initial)
        bench.rules = .current
        bench.install(Self.members)
        #expect(bench.current?.options.capacity == after)
    }

    @Test("every command that a released version has logged is read, and written the same again")
    func recordedCommands() throws {
        let recorded = try Recording.load("commands.txt") {
            CodingTests.commands.map { (String($0.type.rawValue, radix: 16), $0.payload) }
        }
        #expect(recorded.joined().count >= 50)
        for (name, payload) in recorded.joined() {
            let type = try #require(UInt16(name, radix: 16))
            guard type != 4 else {
                var bench = Bench.joined(rules: .initial)
                let record = Command(
                    type: 4,
                    origin: Origin(Bench.b),
                    sequence: 9,
                    payload: payload
                )
                #expect(bench.apply(record) == .refused(.notLeader))
                continue
            }
            #expect(try RoomCommand(type: type, payload: payload).payload == payload, "\(name)")
        }
    }
}
