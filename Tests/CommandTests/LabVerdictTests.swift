import Foundation
import Testing

extension Home {
    /// Runs `huddle lab VERB` on an experiment with this text.
    func lab(_ verb: String, _ text: String, _ options: String...) throws -> Program.Outcome {
        try text.write(toFile: "\(folder)/x.json5", atomically: true, encoding: .utf8)
        return try Program.run(["lab", verb, "\(folder)/x.json5"] + options, home: self)
    }
}

@Suite("huddle lab passes only on evidence", .sideBySide)
struct LabVerdictTests {
    /// An experiment of three nodes and 6 s, with the expectations that must pass and fail.
    struct Row: CustomTestStringConvertible, Sendable {
        let testDescription: String
        let keys: String
        var passing: [String] = []
        let failing: [String]
    }

    private static let available = #"room: { policy: "available" },"#

    private static func kills(_ nodes: String..., at time: String) -> String {
        nodes.map { #"{ at: "\#(time)", fault: "kill", node: "\#($0)" }"# }.joined(separator: ",")
    }

    static let rows = [
        Row(
            testDescription: "three nodes that are each alone",
            keys: #"timeline: [{ at: "1s", fault: "partition", groups: ["n1", "n2", "n3"] }]"#,
            passing: ["room.components == 3 at end", "room.members == 3 during 0s..1s"],
            failing: [
                "room.components == 1 at end", "room.components < 2 at end",
                "room.members == 3 at end", "room.members >= 2 at end",
            ]
        ),
        Row(
            testDescription:
                "a failover that never ends, because the survivor's view is not primary",
            keys: "timeline: [\(kills("leader", at: "1s")), \(kills("leader", at: "4s"))]",
            passing: [
                "failover.time.max < 2s during 0s..3s", "failover.time.max > 2s",
                "room.components == 1 at end", "room.members == 1 at end",
            ],
            failing: [
                "failover.time.max < 1h", "failover.time.mean < 1h", "failover.time.count == 1",
                "failover.time.count == 2", "room.members == 2 at end",
            ]
        ),
        Row(
            testDescription: "the same failovers in a room where every view takes writes",
            keys: available
                + "timeline: [\(kills("leader", at: "1s")), \(kills("leader", at: "4s"))]",
            passing: ["failover.time.max < 1s", "failover.time.count == 2"],
            failing: ["room.members == 2 at end"]
        ),
        Row(
            testDescription: "a minority that talks, and whose writes are refused",
            keys: """
                workload: [{ kind: "state" }],
                timeline: [{ at: "1s", fault: "partition", shape: "isolate:n3" }]
                """,
            passing: [
                "room.components == 2 at end", "room.members == 1 at end",
                "state.latency(n1).max < 2s", "state.latency(n3).max < 1s during 0s..0.9s",
            ],
            failing: ["state.latency(n3).max < 1h", "state.acked(n3) > 0 during 2s..6s"]
        ),
        Row(
            testDescription: "a view that still lists a killed node",
            keys: #"timeline: [{ at: "2s", fault: "kill", node: "n3", id: "k" }]"#,
            passing: [
                "room.members >= 2", "room.components == 1", "failover.time.count == 0",
                "room.members == 2 within 3s of k.start holds",
            ],
            failing: [
                "room.members == 3 within 1s of k.start", "room.members == 2 within 1ms of k.start",
                "failover.time.max < 1s",
            ]
        ),
        Row(
            testDescription: "no survivor",
            keys:
                #"workload: [{ kind: "echo" }], timeline: [\#(kills("n1", "n2", "n3", at: "3s"))]"#,
            passing: ["reliable.missing == 0 during 0s..3s", "state.acked > 0 during 0s..3s"],
            failing: [
                "state.lost_writes == 0", "state.conflicts == 0", "state.divergent == 0",
                "reliable.missing == 0", "rtt.max < 1s", "room.view_changes == 0",
                "room.components <= 1 at end", "room.members < 3 within 3s",
            ]
        ),
        Row(
            testDescription: "one survivor",
            keys: """
                workload: [{ kind: "stream", lane: "reliable", at: "2s" }],
                timeline: [\(kills("n2", "n3", at: "1s"))]
                """,
            passing: ["state.lost_writes == 0"],
            failing: [
                "state.divergent == 0", "reliable.missing == 0", "reliable.duplicates == 0",
                "reliable.out_of_order == 0",
            ]
        ),
        Row(
            testDescription: "windows beyond the run",
            keys: """
                workload: [{ kind: "echo" }],
                timeline: [{ at: "5s", fault: "pause", node: "n3", for: "10ms", id: "p" }]
                """,
            passing: ["rtt.max < 1s during 1s..6s", "room.members == 3 within 9s of p.end"],
            failing: [
                "room.members == 3 during 100s..200s", "room.members == 3 during 1s..7s",
                "room.view_changes == 0 during 7s..8s", "rtt.max < 1s during 1s..7s",
                "rtt.count == 0 during 7s..8s", "rtt.max < 1s within 2s of p.end",
                "room.members == 3 within 9s of p.end holds",
            ]
        ),
        Row(
            testDescription: "messages, writes, a transfer and a rejoin behind a partition",
            keys: """
                links: [{ rate: "1Mbit/s" }],
                workload: [{ kind: "stream", lane: "reliable", to: "n3" }, { kind: "state" },
                           { kind: "bulk", to: "n2", bytes: 2000 },
                           { kind: "bulk", to: "n3", bytes: "1MB" }],
                timeline: [{ at: "0.5s", fault: "restart", node: "n2" },
                           { at: "4s", fault: "partition", groups: ["n1", "n2", "n3"] },
                           { at: "5s", fault: "restart", node: "n2" }]
                """,
            passing: [
                "rejoin.time.max < 3s during 0s..4s", "bulk.time(n1, n2).max < 3s",
                "reliable.latency.max < 2s during 0s..2s", "state.latency.min < 1s",
            ],
            failing: [
                "rejoin.time.max < 1h", "bulk.time.max < 1h", "bulk.time.max < 1h during 0s..3s",
                "reliable.latency.max < 1h", "state.latency.max < 1h",
            ]
        ),
        Row(
            testDescription: "a kill long after messages stopped arriving",
            keys: """
                workload: [{ kind: "echo", to: "n3" }],
                timeline: [{ at: "1s", fault: "partition", shape: "isolate:n3" }, \(kills("n3", at: "5s"))]
                """,
            passing: ["rtt.max < 1s during 0s..0.9s"],
            failing: ["rtt.max < 1s"]
        ),
        Row(
            testDescription: "a sender that outruns a lossless link",
            keys: """
                links: [{ delay: "200ms" }],
                workload: [{ kind: "echo", to: "n2", lane: "fast", rate: 500, size: 1000, for: "2s" }]
                """,
            passing: ["fast.loss == 0%", "fast.dropped > 100"],
            failing: ["fast.delivered == 1000"]
        ),
        Row(
            testDescription: "a fast stream into a partition",
            keys: """
                workload: [{ kind: "stream", to: "n2", rate: 50, size: 1000 }],
                timeline: [{ at: "3s", fault: "partition", shape: "isolate:n2" }]
                """,
            passing: ["fast.loss > 45%"],
            failing: ["fast.dropped > 0"]
        ),
    ]

    @Test("the end of a minority's leader is no failover, since that side took no writes before")
    func minorityLeader() throws {
        let home = try Home()
        defer { home.remove() }
        let text = """
            { duration: "6s", nodes: 5,
              timeline: [{ at: "1s", fault: "partition", groups: [["n1", "n2", "n3"], ["n4", "n5"]] },
                         \(Self.kills("n4", at: "4s"))],
              expect: ["room.members == 2 during 3s..3.9s", "room.components == 2 during 3s..6s",
                       "failover.time.count == 0"] }
            """
        let outcome = try home.lab("run", text)
        #expect(outcome.code == 0, "\(outcome.output)")
    }

    private func firstRun(_ outcome: Program.Outcome) throws -> [String: Any] {
        try #require((outcome.json["runs"] as? [[String: Any]])?.first, "\(outcome.errors)")
    }

    @Test("each expectation gets the verdict that the run supports", arguments: rows)
    func verdicts(row: Row) throws {
        let home = try Home()
        defer { home.remove() }
        let text =
            #"{ duration: "6s", nodes: 3, \#(row.keys), expect: \#(row.passing + row.failing) }"#
        let outcome = try home.lab("run", text, "--json")
        #expect(outcome.code == 3, "\(outcome.output)")
        let checks = try #require(try firstRun(outcome)["expectations"] as? [[String: Any]])
        let passed = checks.filter { $0["passed"] as? Bool == true }
        #expect(passed.map { $0["expectation"] as? String } == row.passing, "\(checks)")
        #expect(passed.allSatisfy { $0["observations"] as? Int ?? 0 > 0 })
    }

    @Test(
        "a fault without an effect makes the run invalid",
        arguments: [
            (
                #"""
                timeline: [{ at: "0s", fault: "partition", shape: "halves", for: "1s" },
                           { at: "1.5s", fault: "kill", node: "n3" },
                           { at: "2s", fault: "partition", shape: "isolate:n3" }]
                """#, "the partition at 2 s blocked no packet"
            ),
            (
                "timeline: [\(kills("leader", "leader", at: "1s"))]",
                "the kill at 1 s found no leader"
            ),
            (#"timeline: [{ at: "3s", fault: "pause", node: "n2", for: "1s" }]"#, "lasts no time"),
            (#"workload: [{ kind: "churn", every: "5s" }]"#, "the churn stops no node"),
        ]
    )
    func idleFault(keys: String, problem: String) throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try home.lab("run", #"{ duration: "3s", nodes: 3, \#(keys) }"#)
        #expect(outcome.code == 1 && outcome.output.contains(problem), "\(outcome.output)")
    }

    @Test(
        "a typo or a bad count is refused with its cause",
        arguments: [
            (#"timeline: [{ at: "1s", fault: "kill", node: "leadr" }]"#, "did you mean 'leader'?"),
            (
                #"timeline: [{ at: "1s", fault: "partition", shape: "isolat:a" }]"#,
                "mean 'isolate'?"
            ),
            (#"workload: [{ kind: "echo", to: "guets" }]"#, "did you mean 'guest'?"),
            (#"expect: ["room.members == 3 within 1s hodls"]"#, "did you mean 'holds'?"),
            (#"expect: ["rtt.p50 < 100"]"#, "write 100ms or"),
            ("repeat: -1", "from 1 to 100"), ("repeat: 99999999999999999999", "from 1 to 100"),
            (#"workload: [{ kind: "echo", rate: 1e99 }]"#, "to 10000/s"),
            (#"workload: [{ kind: "bulk", bytes: 99999999999999999999 }]"#, "over 64MiB"),
        ]
    )
    func refusal(keys: String, cause: String) throws {
        let home = try Home()
        defer { home.remove() }
        let text = #"{ duration: "3s", nodes: ["a", { name: "guest", count: 2 }], \#(keys) }"#
        let outcome = try home.lab("run", text)
        #expect(outcome.code == 2 && outcome.errors.contains(cause), "\(outcome.errors)")
    }

    @Test("text, JSON and the report show the observations, and no control character of the file")
    func presentation() throws {
        let home = try Home()
        defer { home.remove() }
        let text = #"""
            { name: "a\x1b[2J\x9b\x7f\u202eé", duration: "2s", nodes: 2, workload: [{ kind: "echo" }],
              expect: ["rtt.max < 1s"] }
            """#
        let shown = try home.lab("run", text, "--out", "\(home.folder)/out").output
        let json = try home.lab("run", text, "--json")
        let files = try home.shell("cat out/report.html out/result.json out/junit.xml")
        #expect(shown.contains("20 observations") && files.contains("<td>20 observations</td>"))
        #expect(json.output.contains(#""observations":20"#))
        #expect(json.json["name"] as? String == "a\u{1b}[2J\u{9b}\u{7f}\u{202e}é")
        let all = try shown + json.output + files + home.lab("check", text).output
        #expect(
            !all.unicodeScalars.contains(
                where: "\u{1b}\u{9b}\u{7f}\u{202e}".unicodeScalars.contains
            )
        )
    }

    @Test("diff reads an older result, and lists the runs that only one side has")
    func diff() throws {
        let home = try Home()
        defer { home.remove() }
        // The format before verdicts had a number of observations.
        let runs = ["0%", "5%"].map {
            """
            {"blockedPackets": 0, "links": [], "metrics": {"fast.loss": 1e300}, "problems": [],
             "expectations": [{"expectation": "rtt.max < 1s", "observed": "1 ms", "passed": true}],
             "parameters": [{"key": "loss", "value": "\($0)"}], "seed": 1, "verdict": "passed"}
            """
        }
        try home.shell(
            """
            mkdir old; cat >old/result.json <<'END'
            {"backend": "simulated", "name": "x", "replay": "", "schema": 1, "seed": 1,
             "verdict": "passed", "runs": [\(runs.joined(separator: ","))]}
            END
            """
        )
        let text = #"{ duration: "1s", nodes: 2, matrix: { loss: ["1%", "0%"] } }"#
        try #require(try home.lab("run", text, "--out", "\(home.folder)/new").code == 0)
        let shown = try home.shell("huddle lab diff old new")
        #expect(shown.contains("only in the first: loss 5%\nonly in the second: loss 1%\n"))
        let outcome = try home.run(
            "lab",
            "diff",
            "\(home.folder)/new",
            "\(home.folder)/old",
            "--json"
        )
        #expect(outcome.json["onlyInFirst"] as? [String] == ["loss 1%"])
        #expect(outcome.json["onlyInSecond"] as? [String] == ["loss 5%"])
    }
}
