import Foundation
import Glibc
import Testing

@Suite("Programs in the lab", .sideBySide)
struct LabProgramTests {
    private static let sources = URL(filePath: #filePath).appending(path: "../../../Sources")
        .standardized.path

    /// Copies the example with the package beside it, and drops the expectations that need a quick machine.
    private static let copyExample = """
        cp -r '\(sources)/Examples/PythonGame/'* '\(sources)/Clients/python/huddle' .
        sed -i 's/p50 < 200/min > 20/; s/count > 100/count > 0/' game.json5
        """

    /// Runs a shell script beside the nodes `a` and `b`.
    private func run(
        _ script: String,
        in home: Home,
        _ keys: String = "",
        seconds: Int = 2,
        grace: String = "60s",
        ready: Bool = false
    ) throws -> Program.Outcome {
        try script.write(toFile: "\(home.folder)/p.sh", atomically: true, encoding: .utf8)
        try """
        { duration: "\(seconds)s", backend: "processes", nodes: ["a", "b"],
          workload: [{ kind: "program", command: ["sh", "p.sh", " $x "], grace: "\(grace)", ready: \(ready) }], \(keys) }
        """.write(toFile: "\(home.folder)/x.json5", atomically: true, encoding: .utf8)
        return try home.run(
            "lab",
            "run",
            "\(home.folder)/x.json5",
            "--allow-programs",
            "--out",
            "\(home.folder)/out"
        )
    }

    @Test("SIGTERM wakes the main thread of a program that has others")
    func threadedProgram() throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try run(
            """
            trap '' TERM; exec python3 -c 'import signal, sys, threading, time
            signal.signal(signal.SIGTERM, lambda *_: sys.exit())
            for _ in range(8): threading.Thread(target=time.sleep, args=[600], daemon=True).start()
            print("{\\"ready\\": true}"); time.sleep(600)'
            """,
            in: home,
            ready: true
        )
        #expect(outcome.code == 0, "\(outcome.output)\(outcome.errors)")
    }

    @Test("the example passes, and fails with a planted bug")
    func example() throws {
        let home = try Home()
        defer { home.remove() }
        let output = try home.shell(
            """
            \(Self.copyExample)
            huddle lab run game.json5 --allow-programs --out out >&2
            grep -q ',ada,,program.lag,' out/samples.csv; grep -q 'program.lag over time' out/report.html
            sed -i 's/= "reliable"/= "fast"/' player.py
            huddle lab run game.json5 --allow-programs || test $? = 3
            """
        )
        #expect(
            output.contains(/FAILED +'python3 player.py' does not fail +\w+ at .* exit status 1/)
        )
        #expect(output.contains("  | expected move "))
    }

    @Test(
        "the example passes through ssh, on durable nodes",
        .enabled(
            if: getuid() == 0 && system("test -x /usr/sbin/sshd && unshare -nm true") == 0,
            "needs root, namespaces and sshd"
        )
    )
    func overSSH() throws {
        let home = try Home()
        defer { home.remove() }
        try home.shell(
            """
            \(Self.copyExample)
            sed -i 's/"kill"/"power-cut"/; s/lab: 1,/room: { durable: true },/' game.json5
            """
        )
        try home.runLabThroughSSH("game.json5 --allow-programs >&2")
    }

    @Test("nothing runs without permission, or in simulation")
    func refusals() throws {
        let home = try Home()
        defer { home.remove() }
        let text =
            #"{ duration: "1s", nodes: 2, workload: [{ kind: "program", command: ["touch", "ran"] }] }"#
        try text.write(toFile: "\(home.folder)/x.json5", atomically: true, encoding: .utf8)
        for (option, cause) in [
            ("--backend=processes", "touch ran"), ("--allow-programs", "HuddleTesting"),
        ] {
            let outcome = try home.run("lab", "run", "\(home.folder)/x.json5", option)
            #expect(outcome.code == 2 && outcome.errors.contains(cause), "\(outcome.errors)")
        }
        #expect(!FileManager.default.fileExists(atPath: "\(home.folder)/ran"))
    }

    @Test("a program finds its node, is stopped and restarted with it, and leaves nothing behind")
    func lifetime() throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try run(
            """
            sleep 600 & echo $$ $! >>pids; echo "$HUDDLE_SOCKET" >socket
            trap 'echo continued' CONT; trap 'exit 0' TERM; exec 3>&2 2>/dev/null
            huddle status --json | grep -q "name.:.$HUDDLE_NODE" && echo "started[$1]" >&3
            echo '{"metric": "Level", "value": -0.00125}'
            while :; do sleep .1; done
            """,
            in: home,
            """
            timeline: [{ at: "4s", fault: "kill", node: "a", restart: "0.1s" }, { at: "4s", fault: "pause", node: "b", for: "0.2s" }],
            expect: ["program.level(a).count == 2", "program.level.max == -0.00125"]
            """,
            seconds: 9
        )
        #expect(outcome.code == 0, "\(outcome.output)\(outcome.errors)")
        #expect(
            try home.shell("grep -hv metric out/a.log out/b.log") == String(
                repeating: "started[ $x ]\n",
                count: 3
            ) + "continued\n"
        )
        try home.shell(Self.expectNothingLeft)
    }

    private static let expectNothingLeft = """
        timeout 60 sh -c 'while ps -o stat= -p "$(xargs <pids)" | grep -qv Z || test -e "$(sed s,/run/.*,, socket)"; do sleep .1; done'
        """

    @Test("programs and files end with a runner that is killed")
    func killedRunner() throws {
        let home = try Home()
        defer { home.remove() }
        try home.shell(
            """
            echo 'echo $HUDDLE_SOCKET >socket; sleep 600 & echo $$ $! $PPID >pids; wait' >p.sh
            echo '{ duration: "600s", nodes: 2, workload: [{ kind: "program", from: "n1", command: ["sh", "p.sh"] }] }' >x.json5
            huddle lab run x.json5 --backend processes --allow-programs >/dev/null 2>&1 &
            timeout 60 sh -c 'until test -s pids; do sleep .1; done'
            kill -9 $! $(cut -d' ' -f3 pids)
            \(Self.expectNothingLeft)
            """
        )
    }

    @Test(
        "a failure is never a pass",
        arguments: [
            ("exec no-such-program", "exit status 127"),
            ("kill -9 $$", "signal 9"),
            (#"echo '{"metric": "x", "value": NaN}'"#, "invalid sample"),
            (#"echo '{"metric": "a b", "value": 1}'"#, "invalid sample"),
            (#"printf 'waiting... {"metric": "x", "value": 1}\n'"#, "alone on its line"),
            (#"echo "{'metric': 'x', 'value': 1}""#, "invalid sample"),
            (#"echo '{"metric": "x", "value": 1}' >&2"#, "a sample on standard error"),
            ("sleep 600 & printf unfinished; exit 7", "| unfinished"),
            ("sleep 600 &", "left work running in the background"),
            ("setsid sh -c 'sleep 1; exit 6' &", "status 6 of a background process"),
            (
                #"sh -c 'trap "sleep .2; exit 5" TERM; sleep 600 & wait'; :"#,
                "status 5 of a background process"
            ),
            (#"trap 'printf "\033[2Jlast"; exit 7' TERM; sleep 600 & wait"#, #"| \u{1B}[2Jlast"#),
        ]
    )
    func failure(script: String, cause: String) throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try run(script, in: home, seconds: 3)
        #expect(
            outcome.code == 3 && outcome.output.contains(cause),
            "\(outcome.output)\(outcome.errors)"
        )
    }

    @Test(
        "a history that omits lines says so",
        .enabled(
            if: ProcessInfo.processInfo.environment["ASAN_OPTIONS"] == nil,
            "a sanitized build cannot read 32 MiB of JSON within the longest grace time"
        )
    )
    func longHistory() throws {
        let home = try Home()
        defer { home.remove() }
        let script =
            #"trap '' TERM; test $HUDDLE_NODE = b || yes "[\"$(printf %060000d 0)\"]" | head -n 600"#
        let outcome = try run(script, in: home)
        #expect(
            outcome.code == 0 && outcome.output.contains("on a printed too much"),
            "\(outcome.output)"
        )
    }

    @Test("a write that vanishes is lost, even if its key is written again")
    func vanishedWrite() throws {
        let home = try Home()
        defer { home.remove() }
        let text = """
            { duration: "8s", backend: "processes", nodes: 2, expect: ["state.lost_writes == 0"],
              workload: [{ kind: "state", from: "n1", rate: "1/s", keys: 1 }, { kind: "program", from: "n1", grace: "60s",
                command: ["sh", "-c", "for _ in 1 2 3; do until huddle values delete lab.0.0.0.0; do sleep .1; done; done"] }] }
            """
        let outcome = try home.lab("run", text, "--allow-programs")
        #expect(
            outcome.output.contains(/FAILED +state.lost_writes/),
            "\(outcome.output)\(outcome.errors)"
        )
    }

    @Test("a program passes only if it ends within its grace time", arguments: ["0.2s", "60s"])
    func grace(time: String) throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try run(
            "trap 'sleep 3; exit 0' TERM; sleep 600 & wait",
            in: home,
            seconds: 3,
            grace: time
        )
        #expect(outcome.code == (time == "60s" ? 0 : 3), "\(outcome.output)\(outcome.errors)")
        #expect(outcome.output.contains("after SIGTERM") == (time != "60s"))
    }

    @Test(
        "a bad sample counts although its node is stopped",
        arguments: ["kill", "power-cut", "leave"]
    )
    func badSampleBefore(fault: String) throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try run(
            #"[ $HUDDLE_NODE = a ] || echo '{"metric": "x", "value": NaN}'; sleep 600"#,
            in: home,
            #"timeline: [{ at: "3s", fault: "\#(fault)", node: "b" }]"#,
            seconds: 5
        )
        #expect(outcome.code == 3 && outcome.output.contains("invalid sample"), "\(outcome.output)")
    }
}
