import Foundation
import MeshWire
import Testing

@testable import MeshConsensus

@Suite("Random splits and merges")
struct RandomHistoryTests {
    private static let isLong = ProcessInfo.processInfo.environment["HUDDLE_LONG"] == "1"
    /// The last four reach rare orders of events: gaps that change sides, and a branch that both forget.
    private static let seeds: [UInt64] = (1...(isLong ? 5_000 : 200)) + [900, 919, 1_339, 1_421]

    /// Runs every seed, and returns the share of the forks that the merges found.
    private func run(views: Int, absences: Int, restoresBackups: Bool = false) throws -> Double {
        var limits = RetentionLimits()
        (limits.views, limits.absences) = (views, absences)
        var (existing, found) = (0, 0)
        for seed in Self.seeds {
            var model = HistoryModel(seed: seed, limits: limits, restoresBackups: restoresBackups)
            for _ in 0..<30 { model.step() }
            try #require(model.failures.isEmpty, "seed \(seed)")
            existing += model.forks.existing
            found += model.forks.found
        }
        return Double(found) / Double(existing)
    }

    @Test("histories that forget nothing find every fork")
    func complete() throws {
        #expect(try run(views: 1_024, absences: 64, restoresBackups: true) == 1)
    }

    @Test(
        "a merge starts only from a state that has every entry that both sides share",
        arguments: [(1_024, 64), (3, 64), (3, 1)]
    )
    func bases(views: Int, absences: Int) throws {
        var limits = RetentionLimits()
        limits.views = views
        limits.absences = absences
        // In seed 116, both sides take in more of one view after their fork.
        let seeds = Self.isLong ? Self.seeds : Array(101...130)
        var used = 0
        for seed in seeds {
            var model = HistoryModel(
                seed: seed,
                limits: limits,
                restoresBackups: false,
                writes: true
            )
            for _ in 0..<30 { model.step() }
            try #require(model.failures.isEmpty, "seed \(seed)")
            used += model.baseCount
        }
        #expect(used > seeds.count * 3)
    }

    @Test("histories that keep three views and every absence find most forks, and no wrong one")
    func withAbsences() throws {
        #expect(try run(views: 3, absences: 64) > 0.9)
    }

    @Test(
        "dropped absences and restored backups never lead to a wrong answer",
        arguments: [(3, 1, false), (4, 2, false), (3, 64, true), (2, 1, true)]
    )
    func beyondLimits(views: Int, absences: Int, restoresBackups: Bool) throws {
        #expect(try run(views: views, absences: absences, restoresBackups: restoresBackups) > 0.5)
    }
}
