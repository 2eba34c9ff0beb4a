import Foundation
import Testing

@testable import HuddleLab

@Suite("Every metric of the lab can fail", .sideBySide)
struct LabMetricTests {
    /// A failure, and the expectations that pass without it and must fail with it.
    struct Planted: CustomTestStringConvertible, Sendable {
        let testDescription: String
        let keys: String
        let timeline: String
        let expectations: [String]
    }

    private static let messages = """
        workload: [{ kind: "echo" }, { kind: "echo", lane: "fast" }, { kind: "stream", lane: "reliable" },
                   { kind: "stream" }, { kind: "state" }]
        """

    static let planted = [
        Planted(
            testDescription: "a slow link",
            keys: messages,
            timeline: #"{ at: "2s", fault: "link", for: "2s", delay: "80ms" }"#,
            expectations: [
                "rtt", "reliable.rtt", "fast.rtt", "reliable.latency", "fast.age", "state.latency",
            ].map { "\($0).max < 50ms" }
        ),
        Planted(
            testDescription: "a partition that never heals",
            keys: messages,
            timeline: #"{ at: "2s", fault: "partition", shape: "isolate:n3" }"#,
            expectations: [
                "reliable.delivered == 320", "reliable.missing == 0", "fast.delivered == 320",
                "fast.loss < 5%",
                "state.divergent == 0", "room.view_changes == 0", "room.components == 1",
                "room.members == 3",
            ]
        ),
        Planted(
            testDescription: "a sender that dies",
            keys: messages,
            timeline: #"{ at: "2s", fault: "kill", node: "n1" }"#,
            expectations: [
                "reliable.sent == 320", "fast.sent == 320", "state.writes == 240",
                "state.acked == 240", "failover.time.count == 0",
            ]
        ),
        Planted(
            testDescription: "a power cut without disks, while the writing goes on",
            keys: #"workload: [{ kind: "state", rate: "20/s" }]"#,
            timeline: #"{ at: "2s", fault: "power-cut", restart: "1s" }"#,
            expectations: ["state.lost_writes == 0", "rejoin.time.count == 0"]
        ),
        Planted(
            testDescription: "a link that is too narrow for a fast stream",
            keys: #"workload: [{ kind: "stream", to: "n2", rate: 100, size: 1000, at: "1s" }]"#,
            timeline: #"{ at: "2s", fault: "link", rate: "400kbit/s", queue: "1MB" }"#,
            expectations: ["fast.loss < 5%", "fast.dropped == 0"]
        ),
        Planted(
            testDescription: "a transfer that is cut off",
            keys:
                #"links: [{ rate: "2Mbit/s" }], workload: [{ kind: "bulk", to: "n2", bytes: "1MB" }]"#,
            timeline: #"{ at: "2s", fault: "partition", shape: "isolate:n2" }"#,
            expectations: [
                "bulk.time.max < 7s", "bulk.goodput > 1Mbit/s", "bulk.bytes == 1MB",
                "bulk.hash_ok == 1",
            ]
        ),
    ]

    /// Failures that only a fault of Huddle could cause, as a node would report them.
    private static let reported: [(expectation: String, events: [Record.Event])] = [
        ("reliable.duplicates == 0", [.received(workload: 0, number: 1, from: 0, isIntact: true)]),
        (
            "reliable.out_of_order == 0",
            [.received(workload: 0, number: 0, from: 0, isIntact: true)]
        ),
        ("state.conflicts == 0", [.state(numbers: ["k": 0], conflicts: ["k"], digest: "d")]),
        (
            "state.lost_writes == 0",
            [.reverted(key: "k"), .state(numbers: ["k": 0], conflicts: [], digest: "d")]
        ),
    ]

    @Test("no metric lacks a planted failure")
    func coverage() {
        let expectations =
            Self.planted.flatMap(\.expectations) + Self.reported.map(\.expectation)
            + LabNamespaceTests.tcpExpectations + LabNamespaceTests.queueExpectations
        for metric in Metric.all {
            #expect(
                expectations.contains {
                    $0.hasPrefix("\(metric.name) ") || $0.hasPrefix("\(metric.name).")
                },
                "\(metric.name)"
            )
        }
    }

    @Test(
        "an expectation passes without the failure, and fails with it",
        arguments: planted,
        [false, true]
    )
    func plant(row: Planted, hasFailure: Bool) throws {
        let home = try Home()
        defer { home.remove() }
        let text =
            #"{ duration: "8s", nodes: 3, \#(row.keys), timeline: [\#(hasFailure ? row.timeline : "")], expect: \#(row.expectations) }"#
        let outcome = try home.lab("run", text, "--json")
        let run = try #require(
            (outcome.json["runs"] as? [[String: Any]])?.first,
            "\(outcome.errors)"
        )
        let checks = try #require(run["expectations"] as? [[String: Any]])
        #expect(
            checks.map { $0["passed"] as? Bool } == row.expectations.map { _ in !hasFailure },
            "\(checks)"
        )
        #expect(outcome.code == (hasFailure ? 3 : 0))
        for link in try #require(run["links"] as? [[String: Any]]) {
            var outcomes = try #require(link["outcomes"] as? [String: Int])
            let (packets, copies) = (
                try #require(link["packets"] as? Int),
                outcomes.removeValue(forKey: "extraCopies") ?? 0
            )
            #expect(packets + copies == outcomes.values.reduce(link["queueDrops"] as? Int ?? 0, +))
        }
    }

    @Test(
        "the same holds for the failures that no timeline causes",
        arguments: reported.indices,
        [false, true]
    )
    func report(index: Int, hasFailure: Bool) throws {
        let (expectation, events) = Self.reported[index]
        let experiment = try Experiment(
            parsing:
                #"{ duration: "2s", nodes: 2, workload: [{ kind: "stream", lane: "reliable" }], expect: ["\#(expectation)"] }"#
        )
        let healthy: [Record.Event] = [
            .received(workload: 0, number: 1, from: 0, isIntact: true),
            .wrote(workload: 1, number: 0, key: "k", isAcknowledged: true),
            .state(numbers: ["k": 0], conflicts: [], digest: "d"),
        ]
        let records = (healthy + (hasFailure ? events : [])).map {
            Record(node: 1, time: 1, event: $0)
        }
        let sent = Record(node: 0, time: 0, event: .sent(workload: 0, number: 1, to: 1))
        let run = try Run([sent] + records, of: Trial(experiment, cell: 0, seed: 1))
        #expect(run.result.expectations.map(\.passed) == [!hasFailure])
    }
}
