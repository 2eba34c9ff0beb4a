import Foundation
import Huddle
import HuddleTesting
import MeshWire
import Testing

/// Sells seats in a room without disks, while its members are cut off, stopped, killed and restarted.
@MainActor
private final class Sale {
    private let stage: Stage
    private var random: SeededGenerator
    /// The member that keeps running, so that the room never begins anew.
    private let survivor: Int
    private var ended: Set<Int> = []
    private var cutOff: Set<Int> = []
    private var lastKill: Duration = .zero
    private var sold: [String] = []
    private(set) var steps: [String] = []

    init(seed: UInt64) async throws {
        random = SeededGenerator(seed: seed)
        let count = Int.random(in: 2...4, using: &random)
        survivor = Int.random(in: 1..<count, using: &random)
        stage = try await Stage(count)
        stage.simulation.network.set(delay: .milliseconds(seed.isMultiple(of: 2) ? 2 : 60))
        await stage.advance(4)
        try await sell(on: 0)
    }

    func step() async throws {
        let index = Int.random(in: stage.members.indices, using: &random)
        let mayEnd = index != survivor
        switch Int.random(in: 0..<10, using: &random) {
        case _ where ended.contains(index):
            guard Bool.random(using: &random) else { return }
            try await restart(index)
        case 0, 1: toggleCut(of: Bool.random(using: &random) ? survivor : index)
        case 2: await stage.advance([0.05, 0.5, 3].randomElement(using: &random) ?? 0)
        case 3 where mayEnd: try await end(index, isOrderly: true)
        case 4, 5:
            try await sell(on: index)
            if mayEnd { try await end(index, isOrderly: false) }
        case 6 where mayEnd, 7 where mayEnd:
            // The sale falls into the moment before anybody has noticed the cut.
            if !cutOff.contains(survivor) { toggleCut(of: survivor) }
            try await sell(on: index)
            let others = stage.members.indices.filter { $0 != survivor && !ended.contains($0) }
            for other in others.shuffled(using: &random) {
                try await end(other, isOrderly: Bool.random(using: &random))
            }
        default: try await sell(on: index)
        }
    }

    /// Returns the sold seats that the healed room lacks without having refused to go on.
    func silentLosses() async throws -> [String] {
        stage.simulation.network.heal()
        for index in ended.sorted() { try await restart(index) }
        await stage.advance(20)
        return try await stage.run(survivor) { [sold] session in
            do { try await session.values.set("last", to: [1]) } catch {
                #expect("\(error)".contains("writes were lost in the restart of"), "\(error)")
                return []
            }
            let keys = await session.values.all.map(\.key)
            return sold.filter { !keys.contains($0) }
        }
    }

    private func sell(on index: Int) async throws {
        let seat = "seat\(steps.count)"
        let revision = try? await stage.run(index) { try await $0.values.set(seat, to: [1]) }
        if revision != nil { sold.append(seat) }
        steps.append("\(index) \(revision == nil ? "cannot sell" : "sells") \(seat)")
    }

    private func toggleCut(of index: Int) {
        cutOff.formSymmetricDifference([index])
        stage.simulation.network.partition(groups: cutOff.sorted().map { [$0] })
        steps.append("cut off \(cutOff.sorted())")
    }

    private func end(_ index: Int, isOrderly: Bool) async throws {
        // Nobody can tell what is lost when a majority crashes together.
        if isOrderly || stage.simulation.elapsed - lastKill < .seconds(3) {
            try await stage.members[index].stop()
            steps.append("\(index) stops")
        } else {
            await stage.members[index].kill()
            lastKill = stage.simulation.elapsed
            steps.append("\(index) is killed")
        }
        ended.insert(index)
    }

    private func restart(_ index: Int) async throws {
        try await stage.restart(index)
        ended.remove(index)
        steps.append("\(index) restarts")
    }
}

@MainActor
@Suite("A room without disks under random faults")
struct DisklessScheduleTests {
    private nonisolated static let seedCount: UInt64 =
        ProcessInfo.processInfo.environment["HUDDLE_LONG"] == nil ? 48 : 1000

    @Test("it loses no acknowledged write without saying so", arguments: 1...seedCount)
    func noSilentLoss(seed: UInt64) async throws {
        let sale = try await Sale(seed: seed)
        for _ in 0...seed % 12 { try await sale.step() }
        let lost = try await sale.silentLosses()
        #expect(lost.isEmpty, "\(sale.steps)")
    }
}
