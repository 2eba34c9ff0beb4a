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
