import MeshWire
import TestSupport
import Testing

@testable import MeshConsensus
@testable import MeshSession

@Suite("A state machine in the room's state")
struct LogMachineTests {
    private func opened() -> Bench {
        var bench = Bench.joined()
        #expect(save(in: &bench) == .done)
        return bench
    }

    private func save(in bench: inout Bench) -> CommandResult {
        let log = bench.current?.log
        let snapshot = MachineSnapshot(name: "m", version: 1, mark: log?.head ?? .start, bytes: [1])
        return bench.apply(.saveSnapshot(snapshot, replacing: log?.machine?.savedAt ?? .zero))
    }

    private func command(_ previous: UInt64, of writer: UInt64 = 1, cost: Int = 97) -> RoomCommand {
        let payload = [UInt8](repeating: 1, count: cost - OrderedLog.overheadBytes)
        return .appendCommands(
            CommandBatch(writer: writer, previous: previous, payloads: [payload])
        )
    }

    private func plan(of loser: Bench, into winner: Bench) -> MergePlan {
        winner.room.plan(
            LosingBranch(base: nil, state: loser.room, members: [Bench.c], buried: [], commands: [])
        )
    }

    @Test("a released version's snapshot and merge patch with a state machine are read whole")
    func readsRecordedMachines() throws {
        let recordings = try Recording.load("machine.txt", since: "1.1") {
            var winner = opened()
            var loser = opened()
            winner.apply(.declineHosting)
            winner.apply(command(0, of: 1))
            loser.apply(command(0, of: 2))
            return [
                ("snapshot", winner.room.snapshot()),
                ("patch", plan(of: loser, into: winner).patch),
            ]
        }
        #expect(!recordings.isEmpty)
        for items in recordings {
            let snapshot = items[0].bytes
            var bench = opened()
            try bench.room.restore(from: snapshot.raw)
            #expect(bench.room.snapshot() == snapshot)
            #expect(bench.current?.participants.map(\.declinesHosting) == [true, false, false])
            bench.room.merge(items[1].bytes, buried: [], at: bench.last)
            #expect(bench.current?.log.entries.map { $0.stamp?.writer } == [1, 2])
        }
    }

    @Test("a retry is ignored, and a gap is refused")
    func numbering() {
        var bench = opened()
        let results = [0, 0, 2, 1, .max].map { bench.apply(command($0)) }
        #expect(results == [.done, .done, .refused(.stale), .done, .refused(.invalid)])
        #expect(bench.current?.log.nextIndex == 2)
    }

    @Test("it keeps 1.5 MiB after the snapshot, and then makes writers wait")
    func backlog() {
        var bench = opened()
        for number: UInt64 in 0..<96 {
            #expect(bench.apply(command(number, cost: 16 << 10)) == .done)
        }
        #expect(bench.apply(command(96)) == .refused(.full(.log, limit: 1536 << 10)))
        #expect(bench.current?.log.firstIndex == 0)
        #expect(save(in: &bench) == .done)
        #expect(bench.current?.log.entries.count == 16)
        #expect(bench.apply(command(96)) == .done)
    }

    @Test("merges add every command, although writers must stop at 1.5 MiB")
    func overflowingMerges() throws {
        let sides = (1...3 as ClosedRange<UInt64>).map { writer in
            var bench = opened()
            for number: UInt64 in 0..<90 {
                bench.apply(command(number, of: writer, cost: 16 << 10))
            }
            return bench
        }
        var winner = sides[0]
        for loser in sides[1...] {
            let plan = plan(of: loser, into: winner)
            for page in plan.pages { winner.room.stage(page, at: winner.last) }
            winner.room.merge(plan.patch, buried: [], at: winner.last)
        }
        #expect(winner.current?.log.nextIndex == 270)
        #expect(winner.current?.log.machine?.losses.isEmpty == true)
        let snapshot = winner.room.snapshot()
        var copy = Bench().room
        try copy.restore(from: snapshot.raw)
        #expect(copy.sessions == winner.room.sessions)
    }

    @Test(
        "a damaged snapshot or patch is refused, or gives a state that can be stored",
        arguments: [false, true]
    )
    func damage(hasOwnCommand: Bool) throws {
        var winner = opened()
        var loser = opened()
        if hasOwnCommand { winner.apply(command(0, of: 2)) }
        for number: UInt64 in 0..<3 { loser.apply(command(number)) }
        for (bytes, isPatch) in [
            (plan(of: loser, into: winner).patch, true), (loser.room.snapshot(), false),
        ] {
            for index in bytes.indices {
                for value: UInt8 in [0, 1, 0xff] {
                    var damaged = bytes
                    damaged[index] = value
                    var bench = winner
                    if isPatch {
                        bench.room.merge(damaged, buried: [], at: bench.last)
                    } else {
                        try? bench.room.restore(from: damaged.raw)
                    }
                    bench.apply(command(3))
                    let stored = bench.room.snapshot()
                    try bench.room.restore(from: stored.raw)
                    #expect(bench.room.snapshot() == stored)
                }
            }
        }
    }
}
