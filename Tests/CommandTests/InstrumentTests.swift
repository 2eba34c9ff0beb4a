import Foundation
import Testing

@Suite("huddle ping, perf, top, fault, lab relay and metrics", .sideBySide)
struct InstrumentTests {
    private func withRoom(
        _ body: (_ ada: Home, _ ben: Home) throws -> Void
    ) throws {
        let (ada, ben) = (try Home(), try Home())
        defer { for home in [ada, ben] { home.remove() } }
        let link = try ada.shell(
            "huddle up --loopback --detach --name ada >&2; huddle invite --link"
        )
        try ben.shell("huddle up --loopback --detach --no-room --name ben")
        try ben.shell("huddle join '\(link.dropLast())'")
        try ada.shell("timeout 60 sh -c 'until huddle ping ben --count 1; do sleep .1; done'")
        try body(ada, ben)
    }

    private func records(_ output: String) throws -> [[String: Any]] {
        try output.split(separator: "\n").map {
            try #require(JSONSerialization.jsonObject(with: Data($0.utf8)) as? [String: Any])
        }
    }

    @Test(
        "ping sees the delay of both directions, on either lane",
        arguments: ["reliable", "fast"]
    )
    func ping(lane: String) throws {
        try withRoom { ada, _ in
            try ada.shell("huddle fault set 'rtt 60ms' --direction both")
            let lines = try records(
                ada.shell("huddle ping ben --count 5 --interval 20ms --lane \(lane) --json")
            )
            #expect(lines.count == 6)
            #expect(lines.last?["sent"] as? Int == 5)
            let times = try #require(lines.last?["rttMilliseconds"] as? [String: Double])
            #expect(try #require(times["min"]) >= 60)
            #expect(Set(times.keys).isSuperset(of: ["p50", "p95", "p99"]))
            let table = try ada.shell("huddle ping ben --count 2 --interval 1ms --csv")
            #expect(table.wholeMatch(of: /sequence,seconds,rtt_ms\n(\d,[\d.]+,[\d.]+\n){2}/) != nil)
        }
    }

    @Test("a path below 1,200 bytes carries a large write, and peers and doctor name it")
    func narrowPath() throws {
        try withRoom { ada, _ in
            try ada.shell("huddle fault set 'mtu 700B' --direction both")
            try ada.shell("huddle values set notes \(String(repeating: "x", count: 15_000))")
            try ada.eventually("huddle peers | grep 'ben: the path drops 1,200-byte datagrams'")
            #expect(try ada.run("doctor").output.contains("split at 548 bytes"))
        }
    }

    @Test("ping counts the fast probes that a link drops, and exits with 4 if all are lost")
    func loss() throws {
        try withRoom { ada, _ in
            try ada.shell("huddle fault set 'mtu 600B'")
            let outcome = try ada.run(
                "ping",
                "ben",
                "--lane",
                "fast",
                "--size",
                "1000",
                "--count",
                "3",
                "--json"
            )
            #expect(outcome.code == 4)
            #expect(try records(outcome.output).last?["lossPercent"] as? Int == 100)
        }
    }

    @Test("perf measures no more than the link carries", arguments: ["", "--reverse"])
    func perf(option: String) throws {
        try withRoom { ada, _ in
            try ada.shell("huddle fault set 'rate 8Mbit/s' --direction both")
            let lines = try records(ada.shell("huddle perf ben --seconds 2 --json \(option)"))
            let goodput = try #require(lines.last?["goodputBitsPerSecond"] as? Double)
            #expect(goodput > 0 && goodput < 8.5e6)
        }
    }

    @Test("a cut follows a peer that restarts on another port, until it is removed")
    func cut() throws {
        try withRoom { ada, ben in
            try ada.shell("huddle fault set --partition ben")
            try ben.shell("huddle down; huddle up --loopback --detach")
            // With a slow disk, the node looks for the others for longer than `up` waits.
            try ben.eventually("huddle values set k v --mergeable")
            #expect(try ada.run("values", "get", "k", "--local").code != 0)
            #expect(try ada.shell("huddle top --count 1").contains("to and from ben: cut off"))
            #expect(try ada.run("fault", "remove", "2").code == 2)
            try ada.shell("huddle fault remove 1")
            try ada.shell("timeout 90 sh -c 'until huddle values get k; do sleep .2; done'")
        }
    }

    @Test("a temporary rule ends by itself, and contradictory settings give a warning")
    func temporary() throws {
        try withRoom { ada, _ in
            let outcome = try ada.run("fault", "set", "delay", "1ms", "rtt", "4ms", "--for", "1s")
            #expect(outcome.errors.contains("delay and rtt contradict each other"))
            try ada.shell(
                "timeout 60 sh -c 'until huddle fault list | grep ^no; do sleep .2; done'"
            )
        }
    }

    private static let freePort = """
        free() { python3 -c "import socket as s; k=s.socket(type=s.$1); k.bind(('127.0.0.1',0)); \
        print(k.getsockname()[1])"; }

        """

    @Test("metrics are served in both formats, and a peer's name stays one label")
    func metrics() throws {
        let (ada, ben) = (try Home(), try Home())
        defer { for home in [ada, ben] { home.remove() } }
        let link = try ada.shell(
            Self.freePort + """
                free SOCK_STREAM >port
                huddle up --loopback --detach --metrics $(cat port) >&2; huddle invite --link
                """
        )
        try ben.shell(#"huddle up --loopback --detach --no-room --name 'b"e\n'"#)
        try ben.shell("huddle join '\(link.dropLast())'; huddle values list")
        func scrape(accepting type: String) throws -> String {
            try ada.shell(
                """
                huddle values list >&2
                python3 -c "import urllib.request as u; u.install_opener(u.build_opener(u.ProxyHandler({})))
                r = u.Request('http://127.0.0.1:$(cat port)/metrics', headers={'Accept': '\(type)'})
                print(u.urlopen(r).read().decode(), end='')"
                """
            )
        }
        let open = try scrape(accepting: "application/openmetrics-text")
        #expect(open.contains("# TYPE huddle_peer_sent_bytes counter\n"))
        #expect(open.contains(#"huddle_peer_sent_bytes_total{peer="b\"e\\n",fingerprint=""#))
        #expect(open.contains("\nhuddle_members 2.0\n") && open.hasSuffix("# EOF\n"))
        #expect(
            try scrape(accepting: "*/*").contains("# TYPE huddle_peer_sent_bytes_total counter\n")
        )
        let second = try ben.shell(
            "huddle down; ! huddle up --metrics $(cat '\(ada.folder)/port') 2>&1"
        )
        #expect(second.contains("cannot serve metrics"))
    }

    @Test("the relay delays another program's datagrams and returns the replies")
    func relay() throws {
        let home = try Home()
        defer { home.remove() }
        let output = try home.shell(
            Self.freePort + """
                python3 - $(free SOCK_DGRAM) <<'END'
                import socket, subprocess, sys, time
                server, client = (socket.socket(type=socket.SOCK_DGRAM) for _ in 'ab')
                server.bind(('127.0.0.1', 0))
                for end in server, client: end.settimeout(60)
                relay = subprocess.Popen(['huddle', 'lab', 'relay', '--listen', sys.argv[1], '--to',
                    str(server.getsockname()[1]), '--fault', 'rtt 80ms'], stderr=subprocess.PIPE)
                try:
                    relay.stderr.readline()
                    start = time.monotonic()
                    client.sendto(b'ping', ('127.0.0.1', int(sys.argv[1])))
                    data, sender = server.recvfrom(99)
                    server.sendto(data.upper(), sender)
                    print(client.recv(99).decode(), time.monotonic() - start >= 0.08, flush=True)
                finally:
                    relay.terminate()
                    relay.wait()
                END
                """
        )
        #expect(output.hasPrefix("PING True\n"))
        let delays = output.matches(of: /1 packets, mean delay ([\d.]+) ms/).compactMap {
            Double($0.1)
        }
        #expect(delays.count == 2 && delays.allSatisfy { $0 >= 40 }, "\(output)")
    }

    @Test("the relay reports a datagram that the kernel refuses")
    func relayRefusal() throws {
        let home = try Home()
        defer { home.remove() }
        // The relay's sockets may not send to the loopback device's broadcast address.
        let output = try home.shell(
            Self.freePort + """
                port=$(free SOCK_DGRAM)
                huddle lab relay --listen $port --to 127.255.255.255:9 2>log >/dev/null &
                timeout 60 sh -c 'until grep -q relaying log; do sleep .1; done'
                echo ping >/dev/udp/127.0.0.1/$port
                empty=$(printf ':%04X 00000000:0000 07 00000000:00000000' $port)
                timeout 60 sh -c 'until grep -q "$0" /proc/net/udp; do sleep .1; done' "$empty"
                kill $!; wait $! || true; cat log
                """
        )
        #expect(output.contains("1 packets were dropped"), "\(output)")
    }
}
