import Foundation
import Glibc
import Testing

@Suite("huddle lab", .sideBySide)
struct ExperimentTests {
    static let examples = URL(filePath: #filePath).deletingLastPathComponent()
        .appending(path: "../../Sources/Examples/Experiments").standardized.path

    /// Its expectations hold however slow the machine is, except the last, which never does.
    ///
    /// The pause comes first, because the timeline waits for a restart, which can outlast the run.
    private static let impossible = """
        { duration: "3s", nodes: 3, links: [{ rtt: "20ms" }],
          workload: [{ kind: "echo", to: "n2" }, { kind: "bulk", to: "n2", bytes: "100kB" }],
          timeline: [{ at: "0.5s", fault: "pause", node: "n2", for: "0.3s" },
                     { at: "1s", fault: "kill", node: "n3", restart: "0.2s" }],
          expect: ["reliable.missing == 0", "bulk.hash_ok == 1", "rtt.max >= 150ms", "rtt.min < 20ms"] }
        """

    private func withFile(_ text: String, _ body: (Home, String) throws -> Void) throws {
        let home = try Home()
        defer { home.remove() }
        try text.write(toFile: "\(home.folder)/x.json5", atomically: true, encoding: .utf8)
        try body(home, "\(home.folder)/x.json5")
    }

    private func verdicts(_ json: String) throws -> [Bool] {
        let result = try #require(
            JSONSerialization.jsonObject(with: Data(json.utf8)) as? [String: Any]
        )
        let run = try #require((result["runs"] as? [[String: Any]])?.first)
        return try #require(run["expectations"] as? [[String: Any]]).map {
            $0["passed"] as? Bool == true
        }
    }

    @Test(
        "each example passes",
        arguments: try FileManager.default.contentsOfDirectory(atPath: examples).filter {
            $0.hasSuffix(".json5")
        }
    )
    func example(name: String) throws {
        let outcome = try Program.run(["lab", "run", "\(Self.examples)/\(name)"])
        #expect(outcome.code == 0, "\(outcome.output)\(outcome.errors)")
    }

    @Test("a replay gives the same files, another seed does not, and 'new' overwrites nothing")
    func replay() throws {
        try withFile("keep") { home, file in
            #expect(try home.run("lab", "new", file).code == 2)
            let output = try home.shell(
                """
                set -e; cat x.json5; huddle lab new first.json5
                for out in a b; do huddle lab run first.json5 --out $out >&2; done
                huddle lab run first.json5 --seed 2 --out c >&2
                diff -r a b; ls a; huddle lab diff a b
                huddle lab diff a c --fail-over 1% >&2 || echo $?
                """
            )
            #expect(
                output
                    == "keepevents.ndjson\njunit.xml\nreport.html\nresult.json\nsamples.csv\nall metrics are equal\n3\n"
            )
        }
    }

    @Test("an impossible expectation exits with 3", arguments: ["simulated", "processes"])
    func impossible(backend: String) throws {
        try withFile(Self.impossible) { home, file in
            let outcome = try home.run("lab", "run", file, "--backend", backend, "--json")
            #expect(outcome.code == 3, "\(outcome.output)")
            #expect(try verdicts(outcome.output) == [true, true, true, false])
        }
    }

    @Test(
        "the same holds through ssh",
        .enabled(
            if: getuid() == 0 && system("test -x /usr/sbin/sshd && unshare -nm true") == 0,
            "needs root, namespaces and sshd"
        )
    )
    func overSSH() throws {
        try withFile(Self.impossible) { home, _ in
            let output = try home.runLabThroughSSH("x.json5 --json || test $? = 3")
            #expect(try verdicts(output) == [true, true, true, false])
        }
    }

    @Test(
        "a run does not pass on what it did not measure",
        arguments: [
            (#"expect: ["reliable.missing == 0"]"#, 3),
            (
                #"workload: [{ kind: "echo", to: "n2" }], expect: ["reliable.missing(n1, n3) == 0"]"#,
                3
            ),
            (#"expect: ["state.lost_writes == 0 during 1s..2s"]"#, 3),
            (#"expect: ["state.lost_writes == 0", "state.acked > 0"]"#, 0),
            (
                #"""
                links: [{ rate: "1Mbit/s" }], workload: [{ kind: "bulk", to: "n2", at: "2s" }],
                timeline: [{ at: "1s", fault: "kill", node: "n2" }], expect: ["bulk.hash_ok == 1"]
                """#, 3
            ),
            (
                #"""
                timeline: [{ at: "1s", fault: "kill", node: "n2" },
                           { at: "2s", fault: "pause", node: "n2", for: "1s" }]
                """#, 1
            ),
        ] as [(String, Int32)]
    )
    func unmeasured(keys: String, status: Int32) throws {
        try withFile(#"{ duration: "4s", nodes: 3, \#(keys) }"#) { home, file in
            let outcome = try home.run("lab", "run", file)
            #expect(outcome.code == status, "\(outcome.output)\(outcome.errors)")
        }
    }

    @Test("a restart does not hide the messages that an earlier partition cost")
    func missingBeforeRestart() throws {
        let text = """
            { duration: "60s", nodes: 2, workload: [{ kind: "stream", lane: "reliable", rate: "1/s" }],
              timeline: [{ at: "1s", fault: "partition", shape: "halves", for: "45s" },
                         { at: "55s", fault: "kill", node: "n2", restart: "2s" }],
              expect: ["reliable.missing > 0 during 0s..50s", "reliable.missing == 0 during 52s..60s"] }
            """
        try withFile(text) { home, file in
            let outcome = try home.run("lab", "run", file, "--json")
            #expect(try verdicts(outcome.output) == [true, true])
        }
    }

    @Test("no node outlives a killed runner, even a paused one")
    func killedRunner() throws {
        let text =
            #"{ duration: "1h", nodes: 3, timeline: [{ at: "0s", fault: "pause", node: "n2", for: "1h" }] }"#
        try withFile(text) { home, _ in
            let output = try home.shell(
                """
                huddle lab run x.json5 --backend processes >/dev/null 2>log &
                timeout 120 sh -c 'until grep -q "^run 1 of 1" log; do sleep .1; done'
                nodes=$(pgrep -d, -P $!); kill -9 $!
                timeout 60 sh -c "while ps -o stat= -p $nodes | grep -qv Z; do sleep .1; done" && echo $nodes
                """
            )
            #expect(output.split(separator: ",").count == 3)
        }
    }

    @Test("the sweep realizes its matrix, and only the fast lane loses messages")
    func sweep() throws {
        let outcome = try Program.run([
            "lab", "sweep", "--loss", "0%,20%", "--rtt", "100ms", "--duration", "6s", "--rate",
            "1mbit", "--json",
        ])
        let runs = try #require(outcome.json["runs"] as? [[String: Any]]).compactMap {
            $0["metrics"] as? [String: Double]
        }
        try #require(runs.count == 2)
        for (metrics, loss) in zip(runs, [0.0...0.0, 25.0...47.0]) {
            #expect((100...130).contains(try #require(metrics["fast.rtt.p50"])))
            #expect(loss.contains(try #require(metrics["fast.loss"])))
            #expect(metrics["reliable.delivered"] == 200)
            #expect((1e5...1e6).contains(try #require(metrics["bulk.goodput"])))
        }
    }

    @Test("names stay text in HTML, XML and CSV")
    func names() throws {
        let text =
            #"{ name: "<b>&", duration: "1s", nodes: ["<script>", "=1,\"2"], workload: [{ kind: "echo" }] }"#
        try withFile(text) { home, _ in
            let output = try home.shell(
                """
                huddle lab run x.json5 --out out >&2 && python3 - <<'END'
                import csv, xml.etree.ElementTree as xml
                page = xml.parse('out/report.html')
                print(page.find('.//title').text, page.find('.//script'), page.find('.//b'))
                print(xml.parse('out/junit.xml').find('testsuite').get('name'))
                print(*next((r['from'], r['to']) for r in csv.DictReader(open('out/samples.csv')) if r['to']))
                END
                """
            )
            #expect(output == "<b>& None None\n<b>&\n<script> '=1,\"2\n")
        }
    }

    @Test(
        "a mistake gets its line, column and cause",
        arguments: [
            (
                #"links: [{ los_burst: 3 }]"#,
                "3:11: unknown key 'los_burst'; did you mean 'loss_burst'?"
            ),
            (
                #"links: [{ loss: 0.02 }]"#,
                "3:17: loss: `0.02` is ambiguous without a unit; write 2% or 0.02%"
            ),
            (
                #"links: [{ delay: "1ms", rtt: "2ms" }]"#,
                "3:18: 'delay' and 'rtt' contradict each other"
            ),
            (#"links: [{ from: "bbo" }]"#, "3:17: unknown node 'bbo'; did you mean 'bob'?"),
            (#"nodes: 2"#, "3:1: 'nodes' is given twice"),
            (#"seed: NaN"#, "3:7: expected a whole number"),
            (#"name: “x”"#, "3:7: use straight quotation marks"),
            (#"seed: 1 name: "x""#, "3:9: expected ',' or '}'"),
            (#"expect: ["rtt.p98 < 1s"]"#, "3:10: unknown statistic 'p98'"),
            (
                #"expect: ["reliable.mising == 0"]"#,
                "3:10: unknown metric 'reliable.mising'; did you mean 'reliable.missing'?"
            ),
            (#"expect: ["rtt.p50 < 1s after x.end"]"#, "3:10: unknown event 'x.end'"),
            (#"workload: [{ kind: "bulk" }]"#, "3:12: a bulk transfer needs 'bytes'"),
            (#"workload: [{ kind: "echo", rate: "10000/s" }]"#, "3:12: the workloads exceed"),
            (#"timeline: [{ at: "1s", fault: "heal" }]"#, "3:12: there is no partition to heal"),
            ("seed: " + String(repeating: "[", count: 99), "3:38: values are nested too deeply"),
        ]
    )
    func mistake(line: String, message: String) throws {
        try withFile("\u{feff}{ Duration: '1 h', // comment\r\nnodes: ['ada', 'bob'],\r\n\(line) }")
        { home, file in
            let outcome = try home.run("lab", "check", file)
            #expect(outcome.code == 2)
            #expect(outcome.errors.contains("x.json5:\(message)"), "\(outcome.errors)")
        }
    }

    @Test("an endless file is refused")
    func oversized() throws {
        let outcome = try Program.run(["lab", "check", "/dev/zero"])
        #expect(outcome.code == 2 && outcome.errors.contains("larger than 1 MiB"))
    }
}
