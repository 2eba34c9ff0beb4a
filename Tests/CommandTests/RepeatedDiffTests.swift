import Foundation
import HuddleLab
import Testing

@Suite("Comparing repeated experiments", .sideBySide)
struct RepeatedDiffTests {
    @Test(
        "intervals use Student's quantiles",
        arguments: [(2, 12.706), (3, 4.303), (4, 3.182), (5, 2.776), (12, 2.201)]
    )
    func quantiles(count: Int, quantile: Double) throws {
        // The mean of this sample is 1, and so is its standard error.
        let sample = [Double(count)] + Array(repeating: 0, count: count - 1)
        let interval = try #require(MeanDifference([0, 0], sample)).interval(confidence: 0.95)
        #expect(
            abs(interval.upperBound - 1 - quantile) < 0.001
                && abs(1 - interval.lowerBound - quantile) < 0.001
        )
    }

    @Test("another seed passes, and a slower link fails")
    func verdicts() throws {
        let home = try Home()
        defer { home.remove() }
        let output = try home.shell(
            """
            echo '{ duration: "3s", nodes: 2, repeat: 5, links: [{ rtt: "40ms", loss: "10%", loss_burst: 3 }],
                    workload: [{ kind: "echo", rate: "50/s" }, { kind: "stream", rate: "50/s" }] }' >x.json5
            sed s/40ms/60ms/ x.json5 >y.json5
            { huddle lab run x.json5 --out a; huddle lab run x.json5 --out b --seed 4; huddle lab run y.json5 --out c; } >&2
            huddle lab diff a b --fail-over 10% --json
            huddle lab diff a c --fail-over 10% || test $? = 3
            """
        )
        let json = try #require(
            JSONSerialization.jsonObject(with: Data(output.prefix { $0 != "\n" }.utf8))
                as? [String: Any]
        )
        let changes = try #require(json["estimates"] as? [[String: Any]]).compactMap { estimate in
            (estimate["before"] as? Double).flatMap { before in
                (estimate["after"] as? Double).map { abs($0 / before - 1) }
            }
        }
        #expect(changes.contains { $0 > 0.1 }, "the seed alone must move a mean beyond the limit")
        #expect(
            output.contains(/fast.age.p50 .* \+49.9 % +\+49.9 % to \+49.9 % +OVER/),
            "\(output)"
        )
    }
}
