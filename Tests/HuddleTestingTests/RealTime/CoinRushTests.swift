import Huddle
import HuddleTesting
import Testing

@testable import CoinRush

/// A fault-injection test to copy: it needs only `HuddleTesting` and the program under test.
@Suite("Coin Rush with four players at 10 % loss")
@MainActor
struct CoinRushTests {
    /// A simulated machine that plays the game, and the longest time between two of its frames.
    @MainActor
    final class Seat {
        let machine: SimulatedParticipant
        let player: Player
        private(set) var longestFrame = Duration.zero
        private(set) var lastFrame: Duration

        init(_ name: String, in simulation: Simulation) async throws {
            let machine = try await simulation.participant(name)
            self.machine = machine
            player = try await machine.run {
                try await Player(name: name, in: #require(await machine.node.room))
            }
            lastFrame = simulation.elapsed
            try await machine.run { @MainActor [self, clock = simulation.clock] in
                Task {
                    try await player.play(on: clock) {
                        longestFrame = max(longestFrame, clock.now.elapsed - lastFrame)
                        lastFrame = clock.now.elapsed
                    }
                }
            }
        }
    }

    private func startGame(in simulation: Simulation) async throws -> [Seat] {
        simulation.network.set(loss: 0.1, delay: .milliseconds(2))
        var seats: [Seat] = []
        for name in ["ada", "bob", "cy", "dee"] {
            seats.append(try await Seat(name, in: simulation))
        }
        seats[1].player.isReversed = true
        seats[3].player.isReversed = true
        await simulation.advance(by: .seconds(5))
        return seats
    }

    private func points(_ seat: Seat) -> Int { seat.player.scores.values.reduce(0, +) }

    @Test("a crash of the host stops no frame loop, and a new host acts", arguments: 1...5)
    func hostCrash(seed: Int) async throws {
        let simulation = Simulation(seed: UInt64(seed), policy: .available)
        let seats = try await startGame(in: simulation)
        let survivors = seats.dropFirst()
        try #require(seats.allSatisfy { $0.player.host?.name == "ada" })

        await seats[0].machine.kill()
        let (crash, before) = (simulation.elapsed, points(seats[1]))
        // A player sees the coin only after the host that it follows has placed it.
        func isPlaying(_ seat: Seat) -> Bool {
            seat.player.host?.name == "bob" && seat.player.coin != nil
        }
        while !survivors.dropFirst().contains(where: isPlaying),
            simulation.elapsed - crash < .seconds(2)
        {
            await simulation.advance(by: .milliseconds(1))
        }
        #expect(simulation.elapsed - crash <= .milliseconds(500))

        // Longer than the grace period, after which the room gives the crashed player up.
        await simulation.advance(by: .seconds(35))
        for seat in survivors {
            #expect(isPlaying(seat))
            #expect(seat.longestFrame <= Player.frameTime + .milliseconds(1))
            #expect(simulation.elapsed - seat.lastFrame <= Player.frameTime)
            #expect(points(seat) > before + 10)
        }
    }

    @Test("both sides of a partition play on, and the scores agree afterwards", arguments: 1...3)
    func partition(seed: Int) async throws {
        let simulation = Simulation(seed: UInt64(seed), policy: .available)
        let seats = try await startGame(in: simulation)
        let before = points(seats[0])

        simulation.network.partition([seats[2].machine, seats[3].machine])
        await simulation.advance(by: .seconds(10))
        #expect(seats.map(\.player.host?.name) == ["ada", "ada", "cy", "cy"])
        #expect(seats.allSatisfy { points($0) > before })
        let earned = seats[0].player.scores.merging(seats[2].player.scores, uniquingKeysWith: max)

        simulation.network.heal()
        await simulation.advance(by: .seconds(5))
        // The game goes on, so wait for a frame in which no point is on its way.
        let agree = { seats.allSatisfy { $0.player.scores == seats[0].player.scores } }
        for _ in 0..<10 where !agree() { await simulation.advance(by: Player.frameTime) }
        #expect(agree())
        #expect(seats.allSatisfy { $0.player.host?.name == "ada" })
        for (name, score) in earned { #expect(seats[0].player.scores[name, default: 0] >= score) }
    }
}
