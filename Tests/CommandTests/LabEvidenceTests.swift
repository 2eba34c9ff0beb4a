import Foundation
import Testing

@Suite("A pass has tested something, and a finding is a bug", .sideBySide)
struct LabEvidenceTests {
    private static let ticks = #"while :; do echo '{"type": "tick"}'; sleep 0.1; done"#
    private static let ready = #"echo '{"ready": true}'"#

    /// Runs a script as the program of the nodes `a` and `b`, with the results in `out`.
    private func lab(
        _ verb: String,
        _ script: String,
        in home: Home,
        program: String = "",
        keys: String,
        options: [String] = []
    ) throws -> Program.Outcome {
        try script.write(toFile: "\(home.folder)/p.sh", atomically: true, encoding: .utf8)
        try """
        { backend: "processes", nodes: ["a", "b"], seed: 1, \(keys),
          workload: [{ kind: "program", command: ["sh", "p.sh"], grace: "60s", \(program) }] }
        """.write(toFile: "\(home.folder)/x.json5", atomically: true, encoding: .utf8)
        let words = ["lab", verb, "\(home.folder)/x.json5", "--allow-programs"]
        return try Program.run(words + ["--out", "\(home.folder)/out"] + options, home: home)
    }

    @Test(
        "a program that hangs after a restart fails, or leaves the run invalid if time was short",
        arguments: [("4s", 1, "not ready again"), ("25s", 3, "did not become ready again")]
    )
    func staleLock(duration: String, code: Int32, cause: String) throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try lab(
            "run",
            #"until mkdir "$HUDDLE_DATA/lock" 2>/dev/null; do sleep 1; done; \#(Self.ready); \#(Self.ticks)"#,
            in: home,
            program: "ready: true",
            keys:
                #"duration: "\#(duration)", timeline: [{ at: "1s", fault: "kill", node: "b", restart: "0.5s" }]"#
        )
        #expect(outcome.code == code && outcome.output.contains(cause), "\(outcome.output)")
    }

    @Test("a run is invalid if the programs have ended before its faults")
    func earlyEnd() throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try lab(
            "run",
            "echo {}; \(Self.ready)",
            in: home,
            program: "ready: true",
            keys:
                #"duration: "5s", timeline: [{ at: "4s", fault: "pause", node: "b", for: "0.5s" }]"#
        )
        #expect(outcome.code == 1 && outcome.output.contains("no fault met a running program"))
    }

    @Test(
        "a line that the history cannot take fails its program",
        arguments: [
            ("'[1, NaN]'", "invalid JSON"), (#""['add', 1]""#, "invalid JSON"),
            ("'[' * 20 + ']' * 20", "invalid JSON"),
            (#"'["' + 'x' * ((8 << 20) - 3) + '"]'"#, "more than 8 MiB"),
        ]
    )
    func droppedLine(expression: String, cause: String) throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try lab(
            "run",
            "trap '' TERM; python3 - <<'END'\nprint('{}'); print(\(expression))\nEND",
            in: home,
            program: #"from: "a""#,
            keys: #"duration: "2s", check: ["true"]"#
        )
        #expect(
            outcome.code == 3 && outcome.output.contains(cause),
            "\(outcome.output.prefix(999))"
        )
    }

    @Test("the history has long lines, colored ones, and those of threads, but no lines of a log")
    func wholeLines() throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try lab(
            "run",
            #"""
            trap '' TERM; python3 - <<'END'
            import threading
            print('["' + 'x' * ((8 << 20) - 4) + '"]')
            print('\033[1;39m{\033[0m"color": 1}', '[1] done', '[INFO] ok', '[12:00:01]', sep='\n')
            turn = threading.Barrier(4)
            def client():
                for _ in range(200):
                    turn.wait()
                    print('{"type": "ok"}', flush=True)
            for _ in range(4): threading.Thread(target=client).start()
            END
            """#,
            in: home,
            program: #"from: "a""#,
            keys: #"duration: "2s", check: ["true"]"#
        )
        #expect(outcome.code == 0, "\(outcome.output.prefix(999))")
        #expect(try home.shell("wc -l <out/history.ndjson") == "802\n")
    }

    @Test("a kill loses no line that a program has not flushed, and programs keep their core limit")
    func buffering() throws {
        let home = try Home()
        defer { home.remove() }
        let output = try home.shell(
            #"""
            echo '#include <stdio.h>
            #include <unistd.h>
            int main(void) { puts("{\"from\": \"c\"}"); fclose(fopen("printed", "w")); pause(); }' | cc -x c -o writer -
            echo 'echo "{\"core\": $(ulimit -c)}"; exec ./writer' >p.sh
            echo '{ duration: "7s", backend: "processes", nodes: 2, timeline: [{ at: "6s", fault: "kill", node: "n1" }],
              workload: [{ kind: "program", from: "n1", command: ["bash", "p.sh"] }] }' >x.json5
            ulimit -Sc 7; huddle lab run x.json5 --allow-programs --out out >&2
            test -e printed; grep -o '"data.*' out/history.ndjson
            """#
        )
        #expect(output == "\"data\":{\"core\": 7}}\n\"data\":{\"from\": \"c\"}}\n")
    }

    @Test(
        "faults reach the processes that have left a program's group",
        arguments: ["timeout 99", "setsid"]
    )
    func descendants(wrapper: String) throws {
        let home = try Home()
        defer { home.remove() }
        // Node b watches the state of a's process.
        let outcome = try lab(
            "run",
            """
            if [ $HUDDLE_NODE = a ]; then trap 'exit 0' TERM; \(wrapper) sh -c 'echo $$ >pid; exec sleep 99' & wait; fi
            trap '' TERM
            until grep -qs 'T (stopped)' /proc/$(cat pid 2>/dev/null)/status; do sleep 0.05; done
            while test -e /proc/$(cat pid); do sleep 0.05; done
            """,
            in: home,
            keys: #"duration: "8s", timeline: [{ at: "4s", fault: "pause", node: "a", for: "3s" }]"#
        )
        #expect(outcome.code == 0, "\(outcome.output)\(outcome.errors)")
    }

    @Test(
        "a command that cannot start is a mistake in the file",
        arguments: [
            (ticks, #"["./chekc.py"]"#, "before it has opened the history"),
            (ticks, #"["python3", "chekc.py"]"#, "chekc.py"),
            ("exec no-such-program", #"["true"]"#, "a program fails at its start"),
        ]
    )
    func typo(script: String, check: String, cause: String) throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try lab(
            "hunt",
            script,
            in: home,
            keys: #"duration: "4s", faults: { kinds: ["pause"], count: 1 }, check: \#(check)"#
        )
        #expect(outcome.code == 2 && outcome.errors.contains(cause), "\(outcome.errors)")
    }

    @Test("a node that is killed does not release its program's lock")
    func crashKeepsLock() throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try lab(
            "run",
            """
            cat >hold.sh <<'END'
            touch held; \(Self.ready); exec sleep 99
            END
            if [ $HUDDLE_NODE = b ]; then exec huddle lock door -- sh hold.sh; fi
            until test -e held; do sleep 0.1; done
            trap '' TERM; \(Self.ready)
            huddle lock door -- echo '{"metric": "granted", "value": 1}'
            """,
            in: home,
            program: "ready: true",
            keys: #"duration: "3s", timeline: [{ at: "1s", fault: "kill", node: "b" }]"#
        )
        #expect(outcome.code == 0, "\(outcome.output)\(outcome.errors)")
        let time = try home.shell("grep granted out/samples.csv | cut -d, -f1 | tr -d '\\n'")
        #expect(try #require(Double(time)) > 3)
    }

    @Test("the jobs of a program that is killed with its node do not count as failed")
    func killedJobs() throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try lab(
            "run",
            """
            cat >jobs.sh <<'END'
            set -m; for i in $(seq 100); do sleep 99 & done; \(Self.ready); wait
            END
            exec setsid -w bash jobs.sh 2>/dev/null
            """,
            in: home,
            program: #"ready: true, from: "b""#,
            keys: #"duration: "3s", timeline: [{ at: "1s", fault: "kill", node: "b" }]"#
        )
        #expect(outcome.code == 0, "\(outcome.output)\(outcome.errors)")
    }

    @Test("shrinking keeps the first failure, its data and its logs")
    func firstFailure() throws {
        let home = try Home()
        defer { home.remove() }
        try
            #"grep -q fault "$1" && echo "order $$ was lost" || echo no recovery was tested; exit 1"#
            .write(toFile: "\(home.folder)/check.sh", atomically: true, encoding: .utf8)
        let outcome = try lab(
            "hunt",
            #"mkdir -pm 700 "$HUDDLE_DATA/empty"; echo kept >"$HUDDLE_DATA/orders"; \#(Self.ticks)"#,
            in: home,
            keys:
                #"duration: "3s", faults: { kinds: ["kill"], count: 1 }, check: ["sh", "check.sh"]"#,
            options: ["--jobs", "3"]
        )
        #expect(
            outcome.code == 3 && outcome.output.contains(/order \d+ was lost\n1 of 1 random/),
            "\(outcome.output)"
        )
        let output = try home.shell(
            """
            cd out; cat ?.data/program-0/orders first-failure/?.data/program-0/orders | uniq
            test "$(stat -c %a ?.data/program-0/empty | uniq)" = 700
            grep -q 'was lost' first-failure/check.txt; grep -q 'failed in . of 5 replays' report.html
            grep -q 'seed 1' report.html; grep -q 'begins: kill [ab]' report.html
            for link in $(grep -o 'href="[^"]*' report.html | cut -c7-); do test -e $link; echo $link; done | xargs
            """
        )
        #expect(output.hasPrefix("kept\nfirst-failure/report.html ./a.log "), "\(output)")
    }

    @Test("a file that demands a fault passes its hunt, with a warning")
    func demandingFile() throws {
        let home = try Home()
        defer { home.remove() }
        let text = """
            { duration: "9s", nodes: 3, faults: { kinds: ["kill"], targets: "leader", count: 1 },
              expect: ["failover.time.max < 2s"] }
            """
        let outcome = try home.lab("hunt", text, "--seed", "1", "--runs", "3")
        #expect(outcome.code == 0 && outcome.output.contains("without faults, this always fails"))
    }

    @Test(
        "messages to a node that restarts while their sender is cut off are not missing",
        arguments: ["majority", "available"],
        ["stream", "echo"]
    )
    func restartBehindPartition(policy: String, kind: String) throws {
        let home = try Home()
        defer { home.remove() }
        let text = """
            { duration: "15s", nodes: ["a", "b", "c"], room: { policy: "\(policy)", durable: true },
              workload: [{ kind: "\(kind)", lane: "reliable", from: "a", to: "b" }],
              expect: ["reliable.missing == 0", "reliable.delivered == 70 during 8s..15s"],
              timeline: [{ at: "2s", fault: "partition", shape: "isolate:a", for: "5s" },
                         { at: "3s", fault: "kill", node: "b", restart: "1s" }] }
            """
        let outcome = try home.lab("run", text)
        #expect(outcome.code == 0, "\(outcome.output)")
    }

    private func faults(_ keys: String, seconds: Int, seed: Int, repeats: Int) throws -> [[String]]
    {
        let home = try Home()
        defer { home.remove() }
        let text =
            #"{ duration: "\#(seconds)s", nodes: 3, repeat: \#(repeats), faults: { \#(keys) } }"#
        let outcome = try home.lab("run", text, "--seed", "\(seed)", "--json")
        #expect(outcome.code == 0, "\(outcome.output)\(outcome.errors)")
        return try #require(outcome.json["runs"] as? [[String: Any]]).compactMap {
            $0["faults"] as? [String]
        }
    }

    @Test("a file without aims has the schedule that version 1.0 drew")
    func releasedSchedule() throws {
        #expect(
            try faults("count: 5", seconds: 9, seed: 11, repeats: 1) == [
                [
                    #"{ at: "360ms", fault: "pause", node: "n3", for: "608ms" }"#,
                    #"{ at: "371ms", fault: "partition", groups: [["n1"], ["n2", "n3"]], for: "710ms" }"#,
                    #"{ at: "1223ms", fault: "power-cut", node: ["n1", "n2", "n3"], restart: "1960ms" }"#,
                    #"{ at: "3789ms", fault: "link", between: ["n2", "*"], for: "1183ms", delay: "500ms" }"#,
                    #"{ at: "4110ms", fault: "power-cut", node: "n3", restart: "1144ms" }"#,
                ]
            ]
        )
    }

    @Test("random faults have the requested lengths, targets and shapes")
    func aims() throws {
        let drawn = try faults(
            #"count: 2, for: "11s..12s", targets: ["leader", "n3"], shapes: ["isolate", "oneway", "bridge"], kinds: ["partition", "partition", "kill"]"#,
            seconds: 40,
            seed: 1,
            repeats: 20
        ).joined()
        #expect(drawn.allSatisfy { $0.contains(/"1[12]\d\d\dms" \}/) && !$0.contains(/n[12]/) })
        for text in [
            "isolate:leader", "bridge:leader", "bridge:n3", "->*", "*->", #"node: "leader""#,
        ] {
            #expect(drawn.contains { $0.contains(text) }, "\(text)")
        }
    }

    @Test(
        "the report says who was cut off from whom",
        arguments: [
            ("isolate:n2", "n2 cut off from n1, n3"), ("bridge:leader", "n2 cut off from n3"),
            ("oneway:*->leader", "n2, n3 cannot send to n1"),
            ("oneway:n3->*", "n3 cannot send to n1, n2"),
        ]
    )
    func cuts(shape: String, text: String) throws {
        let home = try Home()
        defer { home.remove() }
        let file =
            #"{ duration: "3s", nodes: 3, workload: [{ kind: "echo", from: "*" }], timeline: [{ at: "1s", fault: "partition", shape: "\#(shape)", for: "1s" }] }"#
        #expect(try home.lab("run", file, "--out", "\(home.folder)/out").code == 0)
        #expect(try home.shell("cat out/report.html").contains(">\(text)<"))
    }
}
