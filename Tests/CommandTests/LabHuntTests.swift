import Foundation
import Testing

@Suite("huddle lab hunt", .sideBySide)
struct LabHuntTests {
    private static let root = URL(filePath: #filePath).appending(path: "../../..").standardized.path

    /// A power cut of all nodes loses writes, because they have no disks.
    private static let forgetful = """
        { duration: "9s", nodes: 3, workload: [{ kind: "state", rate: "5/s" }], expect: ["state.lost_writes == 0"],
          room: { durable: false }, faults: { kinds: ["pause", "link", "power-cut"], count: 4 } }
        """

    /// Counts its starts in its folder, and a check that fails if a node has started twice.
    private static let restarts = #"""
        cat >p.sh <<'END'
        echo x >>"$HUDDLE_DATA/starts"; echo '{"ready": true}'
        echo "{\"starts\": $(wc -l <"$HUDDLE_DATA/starts"), \"life\": $HUDDLE_INCARNATION, \"seed\": $HUDDLE_SEED}"
        END
        echo 'if grep "starts.: 2" "$1"; then exit 9; fi' >check.sh
        echo '{ duration: "6s", nodes: 2, workload: [{ kind: "program", command: ["sh", "p.sh"], ready: true, grace: "60s" }],
          faults: { kinds: ["kill"], count: 1, quiet: "5s" }, check: ["sh", "check.sh"] }' >x.json5
        """#

    @Test("it finds a failure, shrinks it, and writes a file that fails again")
    func simulated() throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try home.lab(
            "hunt",
            Self.forgetful,
            "--seed",
            "1",
            "--out",
            "\(home.folder)/out",
            "--json"
        )
        let finding = try #require(outcome.json["finding"] as? [String: Any], "\(outcome.errors)")
        let faults = try #require(finding["faults"] as? [String])
        #expect(
            outcome.code == 3 && faults.count == 1 && faults[0].contains("power-cut"),
            "\(faults)"
        )
        #expect(finding["replays"] as? Int == 1 && finding["failedReplays"] as? Int == 1)
        let output = try home.shell(
            """
            huddle lab run out/smallest.json5 --out again >&2 || echo $?; huddle lab diff out again
            huddle lab run x.json5 --seed \(try #require(finding["seed"] as? Int)) | grep -c -e '^random fault' -e '^FAILED'
            sed -i 's/false/true/' x.json5
            huddle lab hunt x.json5 --seed 1 --runs 5 --out out; ls out; grep -c '<testsuite .*seed ' out/junit.xml
            """
        )
        #expect(output.hasPrefix("3\nall metrics are equal\n5\n"), "\(output)")
        #expect(
            output.hasSuffix(
                "no failure in 5 runs from seed 1 (simulated)\njunit.xml\nresult.json\n5\n"
            ),
            "\(output)"
        )
    }

    @Test("programs get their seed, incarnation and folder, and Ctrl-C keeps a finding")
    func programs() throws {
        let home = try Home()
        defer { home.remove() }
        let output = try home.shell(
            Self.restarts + """

                env --default-signal=INT huddle lab hunt x.json5 --allow-programs --seed 7 --jobs 1 --out in/out >log &
                timeout 200 sh -c 'until test -s in/out/result.json; do sleep .1; done'
                kill -INT $!; wait $! || echo $?; cat log in/out/history.ndjson
                grep -q 'folder: "../.."' in/out/smallest.json5; grep -q "each node's history" in/out/report.html
                """
        )
        #expect(output.hasPrefix("3\n") && output.contains("exit status 9"), "\(output)")
        #expect(
            output.contains(
                #"{"time":0.000000,"node":"n2","incarnation":0,"data":{"ready": true}}"#
            )
        )
        #expect(output.contains(/"fault":"kill","event":"start","target":"n\d"/))
        #expect(output.contains(/"incarnation":1,"data":\{"starts": 2, "life": 1, "seed": \d+\}/))
    }

    @Test(
        "a history that says nothing, or not all, does not pass",
        arguments: [
            (#"echo '{"ready": true}'"#, "printed no JSON line"),
            ("echo {}", "ended without printing"),
            (#"echo '{"ready": true}'; echo {}; echo "{'op': 1}""#, "invalid JSON line"),
        ]
    )
    func emptyHistory(script: String, cause: String) throws {
        let home = try Home()
        defer { home.remove() }
        try script.write(toFile: "\(home.folder)/p.sh", atomically: true, encoding: .utf8)
        let text = """
            { duration: "2s", backend: "processes", nodes: 2, check: ["true"],
              workload: [{ kind: "program", command: ["sh", "p.sh"], ready: true }] }
            """
        let outcome = try home.lab("run", text, "--allow-programs")
        #expect(
            outcome.code == 3 && outcome.output.contains(cause),
            "\(outcome.output)\(outcome.errors)"
        )
    }

    @Test(
        "a check passes only if all its work has ended well",
        arguments: [("sleep 600 &", "left work running"), ("(sleep .1; exit 5) &", "background")]
    )
    func backgroundCheck(script: String, cause: String) throws {
        let home = try Home()
        defer { home.remove() }
        let text = """
            { duration: "2s", backend: "processes", nodes: 2, check: ["sh", "-c", "\(script)"],
              workload: [{ kind: "program", command: ["echo", "{}"], grace: "60s" }] }
            """
        let outcome = try home.lab("run", text, "--allow-programs")
        #expect(
            outcome.code == 3 && outcome.output.contains(cause),
            "\(outcome.output)\(outcome.errors)"
        )
    }

    @Test("a node that fails ends the hunt, although earlier runs have passed")
    func failedNode() throws {
        let home = try Home()
        defer { home.remove() }
        let text = """
            { duration: "4s", nodes: 2, faults: { kinds: ["pause"], count: 1, quiet: "3s" }, workload: [{ kind: "program", grace: "60s",
              command: ["sh", "-c", "trap '' TERM; test $HUDDLE_SEED != 2 || kill -9 $PPID"] }] }
            """
        let outcome = try home.lab(
            "hunt",
            text,
            "--allow-programs",
            "--seed",
            "1",
            "--runs",
            "2",
            "--jobs",
            "1"
        )
        #expect(
            outcome.code == 1 && outcome.errors.contains("seed 2: "),
            "\(outcome.output)\(outcome.errors)"
        )
    }

    @Test(
        "the corrected forms of the programs with planted bugs pass a partition",
        arguments: [
            ("Sources/Examples/Counter", "counter"), ("Tests/CommandTests/Hunts", "lock"),
            ("Tests/CommandTests/Hunts", "reader"),
        ]
    )
    func corrected(folder: String, name: String) throws {
        let home = try Home()
        defer { home.remove() }
        try home.shell(
            """
            cp -r '\(Self.root)/\(folder)'/* '\(Self.root)/Sources/Clients/python/huddle' .
            sed -i 's/py"], ready: true/py", "--fixed"], ready: true, grace: "60s"/; s/timeout=0.3/timeout=5/' \(name).json5 \(name).py
            sed -i 's/faults: .*/backend: "processes", timeline: [{ at: "3s", fault: "partition", shape: "isolate:cy", for: "2s" }],/' \(name).json5
            huddle lab run \(name).json5 --allow-programs >&2
            """
        )
    }

    @Test(
        "a mistake is refused with its cause",
        arguments: [
            (#"faults: { kinds: ["partiton"] }"#, "did you mean 'partition'?"),
            ("faults: { kinds: [] }", "at least one kind"),
            ("faults: { count: 33 }", "from 1 to 32"),
            (#"faults: { for: "1s..7s" }"#, "raise 'duration' or lower 'quiet'"),
            (#"faults: { for: "2s..1s" }"#, "a range such as"),
            (#"faults: { for: "0.1s...5s" }"#, "a range such as"),
            (#"faults: { targets: ["leder"] }"#, "did you mean 'leader'?"),
            (#"faults: { targets: "leader", kinds: ["link"] }"#, "cannot follow the leader"),
            (#"faults: { shapes: ["bridge"] }"#, "three nodes"),
            (#"faults: { shapes: ["oneway"], kinds: ["kill"] }"#, "needs the kind 'partition'"),
            (#"faults: { quiet: "9s" }"#, "leave time for faults"),
            ("faults: {}", "nothing in this experiment can fail"),
            (#"expect: ["rtt.max < 1s"]"#, "no random faults"),
            (#"check: ["true"]"#, "needs a 'program' workload"),
            (#"folder: "none""#, "there is no folder"),
            (
                #"faults: {}, workload: [{ kind: "program", command: ["true"] }], check: ["rm", "x"]"#,
                "rm x"
            ),
            (
                #"workload: [{ kind: "program", command: ["true"], ready: true, at: "1s" }]"#,
                "starts before the run"
            ),
        ]
    )
    func refusal(keys: String, cause: String) throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try home.lab("hunt", #"{ duration: "9s", nodes: 2, \#(keys) }"#)
        #expect(outcome.code == 2 && outcome.errors.contains(cause), "\(outcome.errors)")
    }
}
