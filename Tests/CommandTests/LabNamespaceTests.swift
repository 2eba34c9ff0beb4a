import Foundation
import Glibc
import Testing

@Suite(
    "The lab's namespaces backend",
    .sideBySide,
    .enabled(
        if: system(
            "PATH=$PATH:/usr/sbin; unshare -Urn ip link >/dev/null && which ping iperf3 redis-sentinel etcd nats-server >/dev/null"
        ) == 0,
        "needs user namespaces, ping, iperf3, Redis, etcd and NATS"
    )
)
struct LabNamespaceTests {
    private static let root = URL(filePath: #filePath).appending(path: "../../..").standardized.path

    /// These hold on a link that works, and fail if it is cut for good.
    static let tcpExpectations = [
        "tcp.rtt.max < 60s", "tcp.latency.max < 60s", "tcp.sent >= 80 during 0s..4s",
        "tcp.delivered >= 80",
        "tcp.missing == 0", "tcp.time.max < 60s", "tcp.goodput > 1kbit/s", "tcp.bytes >= 48002B",
        "tcp.hash_ok == 1",
    ]

    /// These hold for a queue that CoDel manages, and fail for one that only grows.
    static let queueExpectations = [
        "queue.delay.p90 < 500ms", "queue.marks > 0", "queue.drops < 5",
    ]

    /// Runs an experiment on the hosts `a`, `b` and `c`, with the results in `out`.
    private func run(
        _ keys: String,
        script: String = "",
        in home: Home,
        options: [String] = []
    ) throws -> Program.Outcome {
        try script.write(toFile: "\(home.folder)/p.sh", atomically: true, encoding: .utf8)
        try #"{ backend: "namespaces", nodes: ["a", "b", "c"], \#(keys) }"#
            .write(toFile: "\(home.folder)/x.json5", atomically: true, encoding: .utf8)
        let words = ["lab", "run", "\(home.folder)/x.json5", "--allow-programs"]
        return try Program.run(words + ["--out", "\(home.folder)/out"] + options, home: home)
    }

    private static let client =
        #"{ kind: "program", from: "a", command: ["sh", "-e", "p.sh"], grace: "60s" }"#

    @Test(
        "without root, programs have hosts of their own, whose packets cross the links and go nowhere else"
    )
    func ordinaryUser() throws {
        let home = try Home()
        defer { home.remove() }
        let output = try home.shell(
            #"""
            work=$(mktemp -d /tmp/hosts.XXXXXX); trap "rm -r $work" EXIT; chmod 777 $work
            cp "$(command -v huddle)" $work; cd $work
            cat >p.sh <<'END'
            trap '' TERM
            test "$(id -u) $(hostname) $HUDDLE_NODES" = "$1 a a,b"
            # On a slow machine, the one SIGTERM at the end of the run can hit this command, which heeds it.
            huddle values set key 1 || huddle values set key 1
            ping -c 3 -i 0.2 -W 30 b; ping -c 1 -W 30 fd77::2; env --block-signal=TERM iperf3 -c b -n 500k -f k
            test "$(ls /sys/class/net | xargs)" = "eth0 lo"; test -z "$(ip route show default)"
            END
            user=$(id -u); become=(); [ $user != 0 ] || { user=7000; become=(setpriv --reuid=7000 --regid=7000 --clear-groups); }
            echo '{ duration: "2s", nodes: ["a", "b"], links: [{ rtt: "40ms", rate: "2Mbit/s" }], workload: [
              { kind: "server", from: "b", command: ["iperf3", "-s"], ready: ["sh", "-c", "ss -ltn | grep 5201"] },
              { kind: "program", from: "a", command: ["sh", "-e", "p.sh", "'$user'"], grace: "60s" }] }' >x.json5
            HOME=$work "${become[@]}" env TMPDIR=/tmp ./huddle lab run x.json5 --allow-programs --out out >&2
            cat out/a.log
            """#
        )
        let times = output.matches(of: /time=([\d.]+) ms/).compactMap { Double($0.1) }
        #expect(times.count == 4 && times.allSatisfy { $0 >= 40 }, "\(output)")
        let rate = try #require(
            output.firstMatch(of: /([\d.]+) Kbits\/sec +receiver/).flatMap { Double($0.1) }
        )
        #expect(rate > 0 && rate <= 2000)
    }

    @Test("where user namespaces are forbidden, nothing runs")
    func forbidden() throws {
        let home = try Home()
        defer { home.remove() }
        let output = try home.shell(
            """
            echo 0 >/proc/sys/user/max_user_namespaces
            huddle lab sweep --compare tcp 2>&1 || echo $?
            """,
            under: "unshare -Ur"
        )
        #expect(
            output.hasSuffix("\n77\n") && output.contains("user.max_user_namespaces"),
            "\(output)"
        )
    }

    @Test("a hunt that is killed leaves no process and no file")
    func killed() throws {
        let home = try Home()
        defer { home.remove() }
        try home.shell(
            """
            mkdir tmp; export TMPDIR=$PWD/tmp LAB_TEST=$PWD
            left() { grep -lsaz "^LAB_TEST=$PWD$" /proc/[0-9]*/environ || ls tmp | grep .; }
            echo '{ duration: "600s", backend: "namespaces", nodes: 2, faults: {},
              workload: [{ kind: "server", command: ["sh", "-c", "setsid sleep 600 & touch started; wait"] }] }' >x.json5
            huddle lab hunt x.json5 --allow-programs >/dev/null 2>&1 &
            unset LAB_TEST
            until test -e started; do [ $SECONDS -lt 60 ]; sleep .1; done
            left >/dev/null; kill -9 $!
            while left >/dev/null; do [ $SECONDS -lt 120 ]; sleep .1; done
            """
        )
    }

    @Test(
        "heartbeats do not show that a fault had an effect",
        arguments: ["partition", "link"],
        ["b", "c"]
    )
    func heartbeats(kind: String, peer: String) throws {
        let home = try Home()
        defer { home.remove() }
        let scope =
            kind == "link"
            ? #"between: ["\#(peer)", "*"], delay: "5ms""# : #"shape: "isolate:\#(peer)""#
        let outcome = try run(
            #"duration: "6s", workload: [\#(Self.client)], timeline: [{ at: "1s", fault: "\#(kind)", \#(scope) }]"#,
            script:
                "trap 'exit 0' TERM; while :; do ping -c 1 -W 1 b >/dev/null || true; sleep 0.1; done",
            in: home
        )
        #expect(outcome.code == (peer == "b" ? 0 : 1), "\(outcome.output)\(outcome.errors)")
        #expect(outcome.output.contains("no packet of a program") == (peer == "c"))
    }

    @Test(
        "no packet crosses a link until a program uses Huddle, which then works despite a partition"
    )
    func roomOnDemand() throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try run(
            #"duration: "4s", workload: [\#(Self.client)], timeline: [{ at: "0s", fault: "partition", shape: "isolate:c" }]"#,
            script: """
                trap '' TERM; sleep 1; grep '^Udp: 0 0 0 0 ' /proc/net/snmp
                huddle values set key 1; test "$(huddle values get key)" = 1; ping -c 1 -W 0.1 c || true
                """,
            in: home
        )
        #expect(outcome.code == 0, "\(outcome.output)\(outcome.errors)")
    }

    @Test(
        "a run that nothing judges is invalid if its command is cut short",
        arguments: [("sleep 600", 1), ("trap 'exit 0' TERM; sleep 600 & wait", 0)]
            as [(String, Int32)]
    )
    func cutShort(script: String, code: Int32) throws {
        let home = try Home()
        defer { home.remove() }
        let program = Self.client.replacing("grace:", with: "ready: true, grace:")
        let outcome = try run(
            #"duration: "1s", workload: [\#(program)]"#,
            script: script.replacing("sleep", with: #"echo '{"ready": true}'; sleep"#),
            in: home
        )
        #expect(
            outcome.code == code
                && outcome.output.contains("before it had finished") == (code == 1),
            "\(outcome.output)"
        )
    }

    @Test(
        "a fault finds the leader that most hosts name, and no other",
        arguments: [
            (
                #"leader: ["sh", "-c", "test $HUDDLE_NODE = a && echo a || echo 10.77.0.3"],"#,
                #""target":"c""#
            ),
            (#"leader: ["echo", "nobody"],"#, "printed 'nobody'"), ("", "no program uses Huddle"),
        ]
    )
    func leader(key: String, result: String) throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try run(
            """
            duration: "3s", \(key) timeline: [{ at: "0.5s", fault: "kill", node: "leader" }],
            workload: [{ kind: "server", command: ["sleep", "600"] }]
            """,
            in: home
        )
        #expect(
            try (outcome.output + home.shell("cat out/history.ndjson")).contains(result),
            "\(outcome.output)"
        )
        #expect((outcome.code == 0) == result.contains("target"))
    }

    @Test(
        "a server that stops at a disk error starts again, and a fault that fails no call is invalid",
        arguments: ["disk-full", "sync-error"]
    )
    func diskFaults(kind: String) throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try run(
            """
            duration: "6s", workload: [{ kind: "server", from: "a", command: ["sh", "-e", "p.sh"] }],
            timeline: [{ at: "0.5s", fault: "\(kind)", node: "a", for: "3s" }, { at: "1s", fault: "\(kind)", node: "b" }]
            """,
            script:
                "echo started; while :; do echo x >>$HUDDLE_DATA/f; sync $HUDDLE_DATA/f; sleep 0.1; done",
            in: home
        )
        #expect(
            outcome.output.contains("after a disk error") && !outcome.output.contains("FAILED"),
            "\(outcome.output)"
        )
        #expect(
            outcome.code == 1
                && outcome.output.matches(of: /at ([\d.]+) s failed no call/).map { Double($0.1) }
                    == [1]
        )
        #expect(try home.shell("grep -c started out/a.log") == "2\n")
    }

    @Test(
        "transfers of two hosts share a bottleneck, whose marks keep its queue short",
        arguments: [true, false]
    )
    func bottleneck(isManaged: Bool) throws {
        let home = try Home()
        defer { home.remove() }
        let queue = isManaged ? #"queue: "10s", aqm: "codel", ecn: true"# : #"queue: "700ms""#
        let outcome = try run(
            """
            duration: "8s", bottlenecks: [{ to: "c", rate: "2Mbit/s", \(queue) }],
            workload: [{ kind: "bulk", lane: "tcp", congestion: "reno", from: ["a", "b"], to: "c" }],
            expect: \(Self.queueExpectations + ["tcp.bytes <= 2MB", "tcp.hash_ok == 1"])
            """,
            in: home
        )
        let verdicts = outcome.output.matches(of: /(passed|FAILED)  \w+\./).map { $0.1 == "passed" }
        #expect(
            verdicts == [isManaged, isManaged, isManaged, true, true],
            "\(outcome.output)\(outcome.errors)"
        )
        #expect(outcome.output.contains("tcp.goodput(b, c)"))
    }

    @Test(
        "in the examples, NATS loses writes in a power cut, and etcd's serializable reads are stale",
        arguments: [
            (
                "PowerCut/nats", #"at: "3s", fault: "power-cut", restart: "0.5s""#,
                "acknowledged elements are lost"
            ),
            (
                "StaleReads/etcd", #"at: "1s", fault: "partition", shape: "isolate:n1", for: "9s""#,
                "no order of these"
            ),
        ]
    )
    func checkerExample(file: String, fault: String, finding: String) throws {
        let home = try Home()
        defer { home.remove() }
        let output = try home.shell(
            """
            cp "$(dirname '\(Self.root)/Sources/Examples/\(file)')"/* .
            sed -i -z 's/faults: {[^}]*}/timeline: [{ \(fault) }]/; s/duration: "[0-9]*s"/duration: "20s"/' *.json5
            huddle lab run *.json5 --allow-programs --out out || test $? = 3
            grep -q 'class="witness"' out/report.html
            """
        )
        #expect(output.contains(finding), "\(output)")
    }

    @Test("a kill resets connections, and a power cut is silent", arguments: ["kill", "power-cut"])
    func crash(fault: String) throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try run(
            """
            duration: "9s", timeline: [{ at: "5s", fault: "\(fault)", node: "b" }], workload: [\(Self.client),
              { kind: "server", from: "b", command: ["redis-server", "--protected-mode", "no", "--save", ""], ready: ["redis-cli", "ping"] }]
            """,
            script: "trap 'exit 0' TERM; redis-cli -h b blpop nothing 0 2>&1 | cat",
            in: home
        )
        #expect(outcome.code == 0, "\(outcome.output)\(outcome.errors)")
        #expect(
            try home.shell("cat out/a.log").contains("closed the connection") == (fault == "kill")
        )
    }

    @Test(
        "TCP's metrics pass on a link that works, and fail on one that is cut",
        arguments: [false, true]
    )
    func tcp(isCut: Bool) throws {
        let home = try Home()
        defer { home.remove() }
        let faults =
            #"{ at: "0s", fault: "partition", shape: "isolate:b" }, { at: "1.5s", fault: "kill", node: "a" }"#
        let outcome = try run(
            """
            duration: "6s", timeline: [\(isCut ? faults : "")], expect: \(Self.tcpExpectations), workload: [
              { kind: "echo", lane: "tcp", to: "b" }, { kind: "stream", lane: "tcp", from: "c", to: "b", congestion: "reno" },
              { kind: "bulk", lane: "tcp", from: "c", to: "b", bytes: "48002B", at: "2s" }]
            """,
            in: home,
            options: ["--json"]
        )
        let result = try #require(
            (outcome.json["runs"] as? [[String: Any]])?.first,
            "\(outcome.errors)"
        )
        let checks = try #require(result["expectations"] as? [[String: Any]])
        #expect(checks.allSatisfy { $0["passed"] as? Bool == !isCut }, "\(checks)")
        #expect((result["congestionControl"] as? String)?.contains("reno") == true)
    }

    @Test("a restarted server has new process IDs, and its shared memory ends with the run")
    func restart() throws {
        let home = try Home()
        defer { home.remove() }
        let memory = "/dev/shm/\(UUID())"
        let outcome = try run(
            """
            duration: "8s", timeline: [{ at: "1s", fault: "power-cut", node: "b", restart: "0.1s" }],
            workload: [{ kind: "server", from: "b", command: ["sh", "p.sh"], ready: ["test", "-s", "\(memory)"] }]
            """,
            script: "echo $$ >>\(memory); xargs <\(memory); exec sleep 99",
            in: home
        )
        #expect(outcome.code == 0 && !outcome.output.contains("rejoin"), "\(outcome.output)")
        #expect(outcome.output.contains("no program sent a packet"))
        #expect(try home.shell("cat out/b.log").contains(/\b1\d\d 11\d\d\n/))
        #expect(!FileManager.default.fileExists(atPath: memory))
    }

    @Test("the sweep puts TCP beside both lanes")
    func sweep() throws {
        let home = try Home()
        defer { home.remove() }
        let output = try home.shell(
            """
            huddle lab sweep --compare tcp:reno --loss 0% --rtt 10ms --rate 1Mbit/s --duration 4s --out out
            grep -q 'TCP (reno)' out/report.html
            """
        )
        #expect(output.contains("TCP goodput") && output.contains("congestion control is reno"))
    }

    @Test("a capture has the programs' packets and Huddle's, with their verdicts")
    func capture() throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try run(
            #"duration: "2s", links: [{ from: "a", to: "b", loss: "20%", corrupt: "20%" }], workload: [\#(Self.client), { kind: "stream", rate: 50 }]"#,
            script: "trap '' TERM; ping -c 100 -i 0.01 -W 1 b",
            in: home,
            options: ["--pcap"]
        )
        #expect(outcome.code == 0, "\(outcome.output)\(outcome.errors)")
        let output = try home.shell(
            """
            for filter in 'icmp.type == 8' udp; do
                tshark -r out/b.pcapng -Y "$filter && ip.src == 10.77.0.1" -T fields -e frame.comment | cut -d' ' -f1 | sort -u | xargs
            done
            """
        )
        #expect(output == "corrupted delivered lost\ncorrupted delivered lost\n")
    }

    @Test("a switch that drops packets makes the run invalid")
    func overload() throws {
        let home = try Home()
        defer { home.remove() }
        let output = try home.shell(
            """
            echo 'trap "" TERM; touch started; until test -e stopped; do sleep .1; done
            python3 -c "import socket
            for _ in range(20000): socket.socket(type=socket.SOCK_DGRAM).sendto(bytes(9), (\\"10.77.0.2\\", 9))"; touch sent' >p.sh
            echo '{ duration: "2s", backend: "namespaces", nodes: 2,
              workload: [{ kind: "program", from: "n1", command: ["sh", "p.sh"], grace: "60s" }] }' >x.json5
            huddle lab run x.json5 --allow-programs 2>&1 &
            await() { until test -e $1; do [ $SECONDS -lt 100 ]; sleep .1; done; }
            await started; switch=$(pgrep -P $! -x huddle); kill -STOP $switch; touch stopped
            await sent; kill -CONT $switch; wait $! || echo $?
            """
        )
        #expect(
            output.contains("the switch was overloaded") && output.hasSuffix("\n1\n"),
            "\(output)"
        )
    }

    @Test(
        "a mistake is refused with its cause",
        arguments: [
            (#"nodes: ["a b", "c"], backend: "namespaces""#, "host name"),
            (#"nodes: ["a", "A"], backend: "namespaces""#, "host name"),
            (
                #"nodes: 2, backend: "processes", workload: [{ kind: "echo", lane: "tcp" }]"#,
                "needs the namespaces"
            ),
            (#"nodes: 2, workload: [{ kind: "echo", congestion: "bbr" }]"#, "needs lane"),
            (
                #"nodes: 2, workload: [{ kind: "server", command: ["sh", "-c", "echo no port; exit 1"], ready: ["false"] }]"#,
                "| no port"
            ),
            (
                #"nodes: 2, workload: [{ kind: "server", command: ["sleep", "99"], ready: ["./redy"] }]"#,
                "'ready' command cannot start"
            ),
        ]
    )
    func refusal(keys: String, cause: String) throws {
        let home = try Home()
        defer { home.remove() }
        let outcome = try home.lab("run", #"{ duration: "2s", \#(keys) }"#, "--allow-programs")
        #expect(outcome.code == 2 && outcome.errors.contains(cause), "\(outcome.errors)")
    }

    @Test(
        "in the example, Redis loses writes when its master is cut off, and etcd does not",
        arguments: ["redis", "etcd"]
    )
    func example(store: String) throws {
        let home = try Home()
        defer { home.remove() }
        let output = try home.shell(
            """
            cp '\(Self.root)'/Sources/Examples/LostWrites/* .
            sed -i 's/faults: .*/timeline: [{ at: "1s", fault: "partition", shape: "isolate:n1", for: "11s" }],/' \(store).json5
            huddle lab run \(store).json5 --allow-programs || echo $?
            """
        )
        #expect(
            output.contains(store == "redis" ? "acknowledged writes are lost" : "etcd: passed"),
            "\(output)"
        )
    }
}
