import Foundation
import Testing

@Suite("huddle lab diff --fail-over", .sideBySide)
struct RegressionGateTests {
    /// The metric's values over the seeds in each result, the options, the exit status and the conclusion.
    static let rows: [(String, [Int], [Int], String, Int32, String)] = [
        ("fast.loss", [4, 6], [11, 19], "", 0, "inconclusive"),
        ("fast.loss", [4, 6], [11, 19], "--strict", 3, "inconclusive"),
        ("fast.loss", [4, 6], [4, 6], "--strict", 3, "inconclusive"),
        ("fast.loss", [50, 50, 51], [50, 51, 51], "--strict", 0, "within"),
        ("fast.loss", [50, 50, 51], [10, 11, 11], "", 3, "over"),
        ("fast.loss", [50, 50, 51], [10, 11, 11], "--strict", 0, "within"),
        ("bulk.goodput", [50, 50, 51], [10, 11, 11], "--strict", 3, "over"),
        ("bulk.goodput", [50, 50, 51], [10, 11, 11], "--strict --metrics rtt", 0, "within"),
        ("program.x.p50", [50], [10], "--strict", 3, "over"),
        ("program.x.p50", [50], [10], "--strict --metrics program.x:lower", 0, "within"),
        ("program.x.p50", [50], [10], "--metrics program.x:lower", 0, "within"),
        ("fast.loss", [50], [50], "--metrics fast.los", 2, "did you mean 'fast.loss'?"),
        ("fast.loss", [50], [50], "--metrics fast.loss:less", 2, "'higher' or 'lower'"),
    ]

    @Test("the conclusion follows the evidence", arguments: rows.indices)
    func conclusion(index: Int) throws {
        let (metric, before, after, options, status, text) = Self.rows[index]
        let home = try Home()
        defer { home.remove() }
        for (folder, values) in [("a", before), ("b", after)] {
            let runs = values.enumerated().map { seed, value in
                """
                {"blockedPackets": 0, "links": [], "metrics": {"\(metric)": \(value), "rtt.p50": 1}, "problems": [], "expectations": [],
                 "parameters": [{"key": "seed", "value": "\(seed)"}], "seed": \(seed), "verdict": "passed"}
                """
            }
            try home.shell(
                """
                mkdir \(folder); echo '{"backend": "simulated", "name": "x", "replay": "", "schema": 1, "seed": 0,
                  "verdict": "passed", "runs": [\(runs.joined(separator: ","))]}' >\(folder)/result.json
                """
            )
        }
        let outcome = try home.startShell("huddle lab diff a b --fail-over 10% \(options)").finish()
        let last =
            status == 2 ? outcome.errors : String(outcome.output.split(separator: "\n").last ?? "")
        #expect(outcome.code == status && last.contains(text), "\(outcome.output)\(outcome.errors)")
    }
}
