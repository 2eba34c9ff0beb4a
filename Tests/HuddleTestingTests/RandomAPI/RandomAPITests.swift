import Foundation
import HuddleTesting
import Testing

/// Cancels calls, reuses old handles, and leaves, rejoins, stops and releases nodes under faults.
///
/// Each call must end with a result that agrees with what the other nodes saw, and no node may stay
/// alive. `GroupSession` calls that are made without a pause must take effect in their order.
@Suite("The public API under a random workload")
struct RandomAPITests {
    /// `HUDDLE_API_SEEDS=A..B` selects other seeds.
    @Test("every call ends, tells the truth, and leaves nothing running")
    @MainActor
    func workload() async throws {
        let range = ProcessInfo.processInfo.environment["HUDDLE_API_SEEDS"] ?? "1..12"
        let bounds = range.split(separator: "..").compactMap { UInt64($0) }
        try #require(bounds.count == 2 && bounds[0] <= bounds[1], "expected seeds as A..B")
        var observations: [APIModel.Rule: Int] = [:]
        for seed in bounds[0]...bounds[1] {
            let model = APIModel()
            try await APIWorkload(seed: seed, model: model).run()
            await model.checkThatNodesAreFreed()
            for run in 0..<4 {
                try await GroupSessionWorkload(seed: seed &* 4 &+ UInt64(run), model: model).run()
            }
            observations.merge(model.observations, uniquingKeysWith: +)
            for (rule, detail) in model.violations {
                Issue.record("seed \(seed) breaks \(rule): \(detail)")
            }
        }
        guard bounds[1] - bounds[0] >= 11 else { return }
        for rule in APIModel.Rule.allCases {
            #expect(observations[rule, default: 0] > 0, "no seed exercised \(rule)")
        }
    }
}
