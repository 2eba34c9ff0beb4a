import DaemonSimulator
import Foundation
import Huddle
import HuddleTesting
import MeshWire
import Testing

@MainActor
@Suite("Applications with disks and no other option")
struct DefaultApplicationTests {
    /// `HUDDLE_APPS_SEEDS=A..B` selects other seeds.
    @Test("each answer is final under partitions, pauses, kills, power cuts and turns")
    func randomFaults() async throws {
        let range = ProcessInfo.processInfo.environment["HUDDLE_APPS_SEEDS"] ?? "1..8"
        let bounds = range.split(separator: "..").compactMap { UInt64($0) }
        try #require(bounds.count == 2 && bounds[0] <= bounds[1], "expected seeds as A..B")
        for seed in bounds[0]...bounds[1] {
            let simulation = Simulation(seed: seed)
            let shop = Shop(in: simulation)
            do {
                try await play(shop, in: simulation)
            } catch {
                Issue.record("seed \(seed) fails: \(error)")
            }
            shop.close()
            for member in simulation.participants { await member.kill() }
            shop.history.checkLinearizability()
            if let (rule, detail) = shop.history.violation {
                Issue.record("seed \(seed) breaks '\(rule.rawValue)': \(detail)")
            }
        }
    }

    private func play(_ shop: Shop, in simulation: Simulation) async throws {
        let seed = simulation.seed
        let count = 2 + Int(seed % 4)
        simulation.network.set(delay: .milliseconds(2 + Int(seed % 7) * 5))
        for index in 0..<count {
            let member = try await simulation.participant("m\(index)", isDurable: true)
            try await member.run { _ = try await Shop.session() }
        }
        for member in simulation.participants { try await shop.start(on: member) }
        if seed % 3 == 1 { try await takeTurns(shop, in: simulation) }
        let schedule = RandomFaults(
            kinds: [.partition, .partition, .pause, .kill, .powerCut],
            count: 6
        )
        .schedule(seed: seed, nodeCount: count, within: .seconds(30))
        try await simulation.inject(schedule) { try await shop.start(on: $0) }

        shop.stallsHolders = false
        let goals = Shop.prefixes.map { max(shop.history.acknowledgedCount(prefix: $0) + 1, 5) }
        var stuck = Shop.prefixes
        for _ in 0..<60 where !stuck.isEmpty {
            await simulation.advance(by: .seconds(1))
            stuck = zip(Shop.prefixes, goals)
                .filter { shop.history.acknowledgedCount(prefix: $0) < $1 }.map(\.0)
        }
        #expect(stuck.isEmpty, "seed \(seed): the healed room takes too few writes")
        shop.close()
        await simulation.advance(by: .seconds(12))
        for member in simulation.participants where !member.isGone {
            let (isPrimary, conflicts) = try await member.run {
                try await shop.audit()
                let room = try await Room.current()
                return await (room.view?.isPrimary, room.conflicts.count)
            }
            #expect(isPrimary == true && conflicts == 0, "seed \(seed), \(member.name)")
        }
    }

    /// Switches all members off, then on one at a time, and in the end all on again.
    private func takeTurns(_ shop: Shop, in simulation: Simulation) async throws {
        var random = SeededGenerator(seed: simulation.seed).stream("turns")
        func switchOff(_ member: SimulatedParticipant) async throws {
            if random.happens(0.5) { try await member.stop() } else { await member.kill() }
        }
        let members = simulation.participants
        for member in members.shuffled(using: &random) {
            await simulation.advance(by: .seconds(1))
            try await switchOff(member)
        }
        for member in members.shuffled(using: &random).prefix(3) {
            let restarted = try await simulation.restart(member)
            try await shop.start(on: restarted)
            await simulation.advance(by: .seconds(6))
            try await switchOff(restarted)
        }
        for member in members { try await shop.start(on: simulation.restart(member)) }
    }
}
