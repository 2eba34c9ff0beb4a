import Glibc
import Testing

@Suite(
    "A peer with another protocol version",
    .sideBySide,
    .enabled(if: system("unshare -rn ip link set lo up") == 0, "needs network namespaces")
)
struct VersionReportTests {
    @Test("is reported by join, status and the log")
    func reported() throws {
        let home = try Home()
        defer { home.remove() }
        // An invite beacon of version 99 repeats while the join runs. The namespace keeps out the
        // invitations of other tests, one of which could have the code's slot.
        let report = try home.shell(
            #"""
            ip link set lo up
            huddle up --detach --loopback --no-room --port 4000
            while printf '\x21\x63%62s' >/dev/udp/127.0.0.1/4000; do sleep 0.2; done &
            huddle join 07-4K9QXMC 2>&1 || echo "exit $?"
            kill $!
            """#,
            under: "unshare -rn"
        )
        #expect(report.hasSuffix("exit 1\n"))
        let log = try home.shell("cat state/huddle/node.log")
        for text in [report, try home.run("status").output, log] {
            let mentions = text.ranges(of: "protocol version 99; this node uses version 17")
            #expect(mentions.count == 1, "\(text)")
        }
    }
}
