import Foundation
import Huddle
import HuddleTesting
import Testing

@testable import CoinRush

/// A fault-injection test to copy: it needs only `HuddleTesting` and the program under test.
@Suite("Coin Rush with four players at 10 % loss")
@MainActor
struct CoinRushTests {
    /// A simulated machine that plays the game, and what its player has seen.
    @MainActor
    final class Seat {
        struct Setback {
            let time: Duration
            let ticks: UInt
            let host: String?
        }

        let machine: SimulatedParticipant
        let player: Player
        private(set) var longestFrame = Duration.zero
        private(set) var lastFrame: Duration
        private(set) var tick: UInt = 0
        /// The frames in which the world went back.
        private(set) var setbacks: [Setback] = []

        init(_ machine: SimulatedParticipant, in simulation: Simulation) async throws {
            self.machine = machine
            let room = try await machine.run { try #require(await machine.node.room) }
            player = try await machine.run { try await Player(name: machine.name, in: room) }
            lastFrame = simulation.elapsed
            let clock = FreezingClock(base: simulation.clock, node: machine.node)
            try await machine.run { @MainActor [self] in
                Task { try await player.play(on: clock) { didDraw(at: clock.now.elapsed) } }
                Task { try await GameLobby.runWhileHosting(in: room) }
            }
        }

        private func didDraw(at time: Duration) {
            longestFrame = max(longestFrame, time - lastFrame)
            lastFrame = time
            let shown = player.world.value.tick
            if shown < tick {
                setbacks.append(Setback(time: time, ticks: tick - shown, host: player.host?.name))
            }
            tick = shown
        }
    }

    /// Makes a pause of the node freeze its program too, as it does with a real process.
    struct FreezingClock: Clock {
        let base: SimulationClock
        let node: Node

        var now: SimulationClock.Instant { base.now }
        var minimumResolution: Duration { base.minimumResolution }

        func sleep(until deadline: SimulationClock.Instant, tolerance: Duration?) async throws {
            try await base.sleep(until: deadline, tolerance: tolerance)
            _ = await node.profile
        }
    }

    private func startGame(in simulation: Simulation) async throws -> [Seat] {
        simulation.network.set(loss: 0.1, delay: .milliseconds(2))
        var seats: [Seat] = []
        for name in ["ada", "bob", "cy", "dee"] {
            seats.append(try await Seat(simulation.participant(name), in: simulation))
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
        let lastTick = seats[0].tick
        func isPlaying(_ seat: Seat) -> Bool {
            seat.player.host?.name == "bob" && seat.tick > lastTick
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

    @Test("a newcomer finds the game after its first host has crashed, under a name that is free")
    func lobby() async throws {
        let simulation = Simulation(seed: 1, policy: .available)
        let seats = try await startGame(in: simulation)
        let guests = [
            try await simulation.participant("bob"), try await simulation.participant("eve"),
        ]
        for guest in guests { try await guest.run { try await guest.node.room?.leave() } }
        await seats[0].machine.kill()
        await simulation.advance(by: .seconds(2))

        var joined: [Bool] = []
        for guest in guests {
            let room = try await guest.run {
                await GameLobby.joinNearbyGame(with: guest.node) { _ in }
            }
            joined.append(room != nil)
        }
        #expect(joined == [false, true])
        let eve = try await Seat(guests[1], in: simulation)
        await simulation.advance(by: .seconds(1))
        #expect(eve.tick + 5 >= seats[1].tick)
    }

    /// `HUDDLE_GAME_SEEDS=200` runs that many.
    nonisolated static let seeds =
        1...(ProcessInfo.processInfo.environment["HUDDLE_GAME_SEEDS"].flatMap { UInt64($0) } ?? 6)

    @Test("no player on the host's side goes back by more than half a second", arguments: seeds)
    func randomFaults(seed: UInt64) async throws {
        let simulation = Simulation(seed: seed, policy: .available)
        var seats = try await startGame(in: simulation)
        let names = seats.map(\.machine.name)
        let start = simulation.elapsed
        let schedule = RandomFaults(kinds: [.pause, .kill, .partition], count: 5)
            .schedule(seed: seed, nodeCount: 4, within: .seconds(15))
        try await simulation.inject(schedule) { seats.append(try await Seat($0, in: simulation)) }
        await simulation.advance(by: .seconds(6))

        /// Whether a fault had just kept this player away from the host's side.
        func wasAway(_ player: String, at setback: Seat.Setback) -> Bool {
            schedule.contains { fault in
                let hit = fault.nodes.map { names[$0] }
                let isRecent = (fault.start...fault.start + fault.length + .seconds(4)).contains(
                    setback.time - start
                )
                let isSplit = fault.kind == .partition && hit.count == 2
                return isRecent
                    && (hit.contains(player) || isSplit && hit.contains(setback.host ?? ""))
            }
        }
        for seat in seats {
            for setback in seat.setbacks where Player.frameTime * setback.ticks > .milliseconds(500)
            {
                #expect(
                    wasAway(seat.machine.name, at: setback),
                    "\(seat.machine.name): \(setback), from \(start) on: \(schedule)"
                )
            }
        }
        let playing = seats.filter { !$0.machine.isGone }
        let ticks = playing.map(\.tick)
        await simulation.advance(by: .seconds(1))
        #expect(Set(playing.map(\.player.host?.name)).count == 1)
        #expect(playing.allSatisfy { $0.tick >= ticks.max()! + 20 }, "\(ticks)")
    }
}
