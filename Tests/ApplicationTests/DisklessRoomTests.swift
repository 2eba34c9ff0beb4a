import Huddle
import HuddleTesting
import Testing

@MainActor
@Suite("A room without disks keeps three votes")
struct DisklessRoomTests {
    private func sellsSeat(on index: Int, _ stage: Stage) async throws -> Bool {
        try await stage.run(index) { session in
            (try? await session.values.set("seat", to: [UInt8(index)], if: .absent)) != nil
        }
    }

    private func buyer(on index: Int, _ stage: Stage) async throws -> [UInt8]? {
        try await stage.run(index) { try await $0.values.current("seat")?.bytes }
    }

    @Test("members that are cut off in turn leave none that writes alone", arguments: [3, 5])
    func cutOffInTurn(count: Int) async throws {
        let stage = try await Stage(count)
        for last in (1..<count).reversed() {
            stage.simulation.network.partition(
                groups: [Array(0..<last)] + (last..<count).map { [$0] }
            )
            await stage.advance(3)
        }
        #expect(try await !sellsSeat(on: 0, stage))

        await stage.members[0].kill()
        stage.simulation.network.heal()
        await stage.advance(10)
        #expect(try await sellsSeat(on: 1, stage))
        #expect(try await buyer(on: count - 1, stage) == [1])
    }

    @Test("a write outlasts the crash of either member that has it", arguments: [0, 1])
    func crashAfterWrite(lost: Int) async throws {
        let stage = try await Stage(3)
        await stage.isolate(2)
        #expect(try await sellsSeat(on: lost, stage))
        await stage.members[lost].kill()
        await stage.advance(3)
        stage.simulation.network.heal()
        await stage.advance(10)
        #expect(try await !sellsSeat(on: 2, stage))
        #expect(try await buyer(on: 2, stage) == [UInt8(lost)])
    }

    @Test("a member that stops gives up its vote", arguments: [true, false])
    func orderlyStop(stopsFirst: Bool) async throws {
        let stage = try await Stage(3)
        for index in [2, 1] {
            if stopsFirst == (index == 2) {
                try await stage.members[index].stop()
            } else {
                await stage.members[index].kill()
            }
            await stage.advance(3)
        }
        #expect(try await sellsSeat(on: 0, stage))
    }

    @Test("a room that has lost its votes names all members that it needs")
    func missingMembers() async throws {
        let stage = try await Stage(5)
        for index in [4, 3] { try await stage.members[index].stop() }
        for index in [0, 1] { await stage.members[index].kill() }
        await stage.advance(3)
        for index in [0, 1] { try await stage.restart(index) }
        for (index, wait) in [(3, "waits for the members "), (4, "waits for the member ")] {
            await stage.advance(10)
            let problem = try await stage.run(2) { session -> String in
                do { return "\(try await session.values.set("seat", to: [2]))" } catch {
                    return "\(error)"
                }
            }
            #expect(problem.contains(wait), "\(problem)")
            #expect(!problem.contains("m0") && !problem.contains("m1"), "\(problem)")
            try await stage.restart(index)
        }
        await stage.advance(10)
        #expect(try await sellsSeat(on: 2, stage))
    }

    private func expectAdoption(on index: Int, _ stage: Stage) async throws {
        let problem = try await stage.run(index) { session -> String in
            do { return "\(try await session.values.set("seat", to: [9], if: .absent))" } catch {
                return "\(error)"
            }
        }
        #expect(problem.contains("writes were lost in the restart of"), "\(problem)")
        try await stage.run(index) { _ in try await Room.current().adoptPrimary() }
        await stage.advance(3)
        #expect(try await sellsSeat(on: index, stage))
    }

    @Test(
        "a write that has ended with its only holder is not sold again without an adoption",
        arguments: [2, 3],
        [true, false]
    )
    func soleHolder(count: Int, losesPower: Bool) async throws {
        let stage = try await Stage(count)
        if count == 3 { try await stage.members[2].stop() }
        await stage.isolate(1)
        let seller = stage.members[0]
        // The crash follows the answer at once.
        try await stage.run(0) { session in
            try await session.values.set("seat", to: [0], if: .absent)
            await losesPower ? seller.cutPower() : seller.kill()
        }
        stage.simulation.network.heal()
        for index in 0..<count where index != 1 { try await stage.restart(index) }
        await stage.advance(10)
        // Another restart must not make it forget the loss.
        try await stage.restart(0)
        await stage.advance(10)
        try await expectAdoption(on: 1, stage)

        // The adoption has settled that loss, so the next restart needs none.
        try await stage.restart(0)
        await stage.advance(10)
        #expect(try await buyer(on: 0, stage) == [1])
    }

    @Test("the same holds when both holders end", arguments: [0.0, 2.0])
    func bothHolders(secondsAfterCut: Double) async throws {
        let stage = try await Stage(3)
        try await stage.run(0) { try await $0.values.set("earlier", to: [1]) }
        await stage.isolate(2, waiting: secondsAfterCut)
        #expect(try await sellsSeat(on: 0, stage))
        await stage.advance(2)
        for index in [0, 1] { await stage.members[index].kill() }
        stage.simulation.network.heal()
        for index in [0, 1] { try await stage.restart(index) }
        await stage.advance(10)
        try await expectAdoption(on: 2, stage)
    }

    @Test("a holder that stops notes its last write, although its view has not ended")
    func stoppedHolder() async throws {
        let stage = try await Stage(3)
        try await stage.run(0) { try await $0.values.set("earlier", to: [1]) }
        await stage.isolate(2, waiting: 0)
        #expect(try await sellsSeat(on: 0, stage))
        await stage.members[1].kill()
        try await stage.members[0].stop()
        stage.simulation.network.heal()
        for index in [0, 1] { try await stage.restart(index) }
        await stage.advance(10)
        try await expectAdoption(on: 2, stage)
    }

    @Test(
        "a follower notes a write whose commit it never heard of",
        arguments: [0.0, 5.0],
        [true, false]
    )
    func unconfirmedHolder(secondsAfterCrash: Double, leaderSells: Bool) async throws {
        let stage = try await Stage(3)
        stage.simulation.network.set(delay: .milliseconds(100))
        await stage.advance(5)
        try await stage.run(0) { try await $0.values.set("earlier", to: [1]) }
        await stage.advance(1)
        await stage.isolate(2, waiting: 0)
        let (leader, network) = (stage.members[0], stage.simulation.network)
        let follower = stage.members[1]
        try await stage.run(leaderSells ? 0 : 1) { session in
            try await session.values.set("seat", to: [0], if: .absent)
            network.partition([leader], [follower])
            await leader.kill()
        }
        await stage.advance(secondsAfterCrash)
        try await follower.stop()
        network.heal()
        for index in [0, 1] { try await stage.restart(index) }
        await stage.advance(15)
        try await expectAdoption(on: 2, stage)
    }

    @Test("a member that wrote nothing while it was alone restarts without an adoption")
    func nothingLost() async throws {
        let stage = try await Stage(2)
        #expect(try await sellsSeat(on: 0, stage))
        await stage.isolate(1)
        try await stage.restart(0)
        await stage.advance(5)
        stage.simulation.network.heal()
        await stage.advance(10)
        #expect(try await buyer(on: 0, stage) == [0])
    }

    @Test("a room whose members have all restarted begins anew", arguments: [1, 3])
    func allRestart(count: Int) async throws {
        let stage = try await Stage(count)
        for _ in 0..<2 {
            #expect(try await sellsSeat(on: 0, stage))
            try await stage.cutPowerAndRestartAll()
            await stage.advance(5)
        }
        #expect(try await buyer(on: 0, stage) == nil)
    }

    @Test("the founder of a room of two outlasts any number of guests that crash")
    func changingGuests() async throws {
        let stage = try await Stage(1)
        for index in 1...3 {
            try await stage.add()
            await stage.members[index].kill()
            await stage.advance(3)
        }
        #expect(try await sellsSeat(on: 0, stage))
    }
}
