import Huddle
import HuddleTesting
import Testing

@Suite("The README's Seats, without any option")
@MainActor
struct ReadmeSeatsTests {
    private struct Seats: ReplicableState {
        struct Taken: Error {}
        var sold: Set<Int> = []

        mutating func apply(_ seat: Int) throws {
            guard sold.insert(seat).inserted else { throw Taken() }
        }
    }

    private enum Answer { case yes, taken, none }

    private func buy(from seats: Replicated<Seats>, on stage: Stage) async throws -> Answer {
        do {
            let error = try await stage.failure { try await seats.submit(12) }
            return error == nil ? .yes : .none
        } catch is Seats.Taken {
            return .taken
        }
    }

    @Test(
        "one side of a partition says yes, whether or not the other has noticed the cut",
        arguments: [(2, 1), (3, 0), (3, 2)],
        [0.0, 2, 45]
    )
    func partition(room: (size: Int, cutOff: Int), seconds: Double) async throws {
        let stage = try await Stage(room.size)
        let seats = try await stage.replicas(Seats())
        let (minority, primary) = (seats[room.cutOff], seats[room.cutOff == 0 ? 1 : 0])
        await stage.isolate(room.cutOff, waiting: seconds)
        #expect(try await buy(from: minority, on: stage) == .none)
        #expect(try await buy(from: primary, on: stage) == .yes)
        try await stage.heal()
        for replica in seats { #expect(try await buy(from: replica, on: stage) == .taken) }
    }

    @Test(
        "two laptops that are switched on in turn say yes once",
        arguments: [0, 1],
        [false, true]
    )
    func inTurn(first: Int, losesPower: Bool) async throws {
        let stage = try await Stage(2, isDurable: true)
        _ = try await stage.replicas(Seats())
        func switchOff(_ index: Int) async throws {
            let member = stage.members[index]
            if losesPower { await member.cutPower() } else { try await member.stop() }
            await stage.advance(2)
        }
        func buy(at index: Int) async throws -> Answer {
            do {
                try await stage.run(index) { try await $0.replicate(Seats()).submit(12) }
                return .yes
            } catch is Seats.Taken {
                return .taken
            } catch is HuddleError {
                return .none
            }
        }
        let second = 1 - first
        try await switchOff(second)
        var answers = [try await buy(at: first)]
        try await switchOff(first)
        try await stage.restart(second)
        await stage.advance(10)
        answers.append(try await buy(at: second))
        try await stage.restart(first)
        try await stage.heal()
        for index in 0..<2 { answers.append(try await buy(at: index)) }
        #expect(answers.count { $0 == .yes } == 1 && answers.last == .taken, "\(answers)")
        // A laptop that is shut down hands over the primary role, so the other one can sell alone.
        if !losesPower { #expect(answers[0] == .yes) }
    }
}
