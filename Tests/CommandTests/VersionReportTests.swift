import Glibc
import Testing

@Suite(
    "A peer with another protocol version",
    .sideBySide,
    .enabled(if: system("unshare -rn ip link set lo up") == 0, "needs network namespaces")
)
struct VersionReportTests {
    @Test("is reported by join, status, doctor and the log")
    func reported() throws {
        let home = try Home()
        defer { home.remove() }
        // An invite beacon of version 17 repeats while the join runs. The namespace keeps out the
        // invitations of other tests, one of which could have the code's slot.
        let report = try home.shell(
            #"""
            ip link set lo up
            huddle up --detach --loopback --no-room --port 4000
            while printf '\x21\x11%62s' >/dev/udp/127.0.0.1/4000; do sleep 0.2; done &
            huddle join 07-4K9QXMC 2>&1 || echo "exit $?"
            kill $!
            """#,
            under: "unshare -rn"
        )
        #expect(report.hasSuffix("exit 1\n"))
        let log = try home.shell("cat state/huddle/node.log")
        for text in [report, try home.run("status").output, try home.run("doctor").output, log] {
            let mentions = text.ranges(
                of: "runs Huddle 1.x (protocol version 17), and cannot share"
            )
            #expect(mentions.count == 1 && text.contains("upgrade Huddle there"), "\(text)")
        }
    }

    @Test("a node that still runs the previous version is named by status, doctor and up")
    func staleNode() throws {
        let home = try Home()
        defer { home.remove() }
        _ = try home.up()
        // Answers every request as a node of 1.1 does that has refused an upgraded peer.
        let server = try home.startShell(
            #"""
            huddle status --json >status.json
            huddle down
            exec python3 -c '
            import json, os, socket
            status = json.load(open("status.json"))
            status["node"].update(version="1.1.0", protocolVersion=17)
            status["incompatible"] = [{"address": "127.0.0.1:9", "protocolVersion": 18}]
            listener = socket.create_server("new.sock", family=socket.AF_UNIX)
            os.chmod("new.sock", 0o600)
            os.rename("new.sock", "old.sock")
            while True:
                with listener.accept()[0] as client, client.makefile() as requests:
                    for line in requests:
                        reply = {**status, "peers": [], "ok": True, "id": json.loads(line).get("id")}
                        client.sendall(json.dumps(reply).encode() + b"\n")
            '
            """#
        )
        defer { server.signal(SIGTERM) }
        try home.eventually("test -S old.sock")
        for command in ["status", "doctor"] {
            let text = try home.shell("huddle \(command) --socket $PWD/old.sock || true")
            #expect(text.contains("the running node has version 1.1.0, protocol 17"), "\(text)")
            #expect(text.contains("cannot share a room with Huddle 1.x"), "\(text)")
        }
        let resumed = try home.shell(
            "huddle up --detach --resume --loopback --socket $PWD/old.sock 2>&1 || echo exit $?"
        )
        #expect(resumed.contains("its version (it has 1.1.0)") && resumed.hasSuffix("exit 2\n"))
    }
}
