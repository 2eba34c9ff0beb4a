import Foundation
import Glibc
import Testing

@Suite(
    "The lab's namespaces backend",
    .sideBySide,
    .enabled(
        if: system(
            "PATH=$PATH:/usr/sbin; unshare -Urn ip link >/dev/null && which ping iperf3 redis-sentinel etcd >/dev/null"
        ) == 0,
        "needs user namespaces, ping, iperf3, Redis and etcd"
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
            test "$(id -u) $(hostname) $HUDDLE_NODES" = "$1 a a,b"; huddle values set key 1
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
            script: "while :; do ping -c 1 -W 1 b >/dev/null || true; sleep 0.1; done",
            in: home
        )
        #expect(outcome.code == (peer == "b" ? 0 : 1), "\(outcome.output)\(outcome.errors)")
        #expect(outcome.output.contains("no packet of a program") == (peer == "c"))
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
            script: "redis-cli -h b blpop nothing 0 2>&1 | cat",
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
