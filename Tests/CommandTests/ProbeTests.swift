import Foundation
import Testing

@testable import HuddleMeasurement

@Suite("huddle ping and perf report true figures", .sideBySide)
struct ProbeTests {
    /// The `fault` is set before Ben joins, because a sudden long delay would make him look unreachable.
    private func withRoom(
        fault: String? = nil,
        _ body: (_ ada: Home, _ ben: Home) throws -> Void
    ) throws {
        let (ada, ben) = (try Home(), try Home())
        defer { for home in [ada, ben] { home.remove() } }
        let link = try ada.shell(
            "huddle up --loopback --detach --name ada >&2; huddle invite --link"
        )
        if let fault { try ada.shell("huddle fault set '\(fault)'") }
        try ben.shell("huddle up --loopback --detach --no-room --name ben")
        try ben.shell("huddle join '\(link.dropLast())'")
        try ada.shell("timeout 60 sh -c 'until huddle ping ben --count 1; do sleep .1; done'")
        try body(ada, ben)
    }

    private func record(_ line: (some StringProtocol)?) throws -> [String: Any] {
        let data = Data(try #require(line).utf8)
        return try #require(JSONSerialization.jsonObject(with: data) as? [String: Any])
    }

    /// Starts a command that goes on until it is stopped, and waits for its first figures.
    private func begin(_ command: String, in home: Home) throws -> Program.Running {
        let running = try home.startShell("exec huddle \(command) --json")
        try #require(try record(running.outputLine())["error"] == nil)
        return running
    }

    @Test("ping gets replies again after its peer has restarted", arguments: ["fast", "reliable"])
    func restart(lane: String) throws {
        try withRoom { ada, ben in
            let ping = try begin("ping ben --lane \(lane) --count 600 --interval 100ms", in: ada)
            defer { _ = (ping.signal(SIGTERM), ping.finish()) }
            try ben.shell("huddle down")
            try ada.shell("huddle fault set 'delay 300ms'")
            try ben.shell("huddle up --loopback --detach")
            // Only a reply of the new process has crossed the delay.
            var sample = try record(ping.outputLine())
            while sample["sequence"] != nil, sample["rttMilliseconds"] as? Double ?? 0 < 300 {
                sample = try record(ping.outputLine())
            }
            #expect(sample["sequence"] != nil, "\(sample)")
        }
    }

    @Test("ping stops with an error when its own node leaves the room")
    func departure() throws {
        try withRoom { _, ben in
            let ping = try begin("ping ada --count 600 --interval 100ms", in: ben)
            try ben.shell("huddle leave")
            let outcome = ping.finish()
            #expect(outcome.code == 1 && outcome.errors.contains("left the room"), "\(outcome)")
        }
    }

    @Test("probes that a sender drops are not loss")
    func senderDrops() throws {
        try withRoom(fault: "delay 400ms") { ada, _ in
            let output = try ada.shell(
                "huddle ping ben --lane fast --count 50 --interval 5ms --size 2000 --json"
            )
            let summary = try record(output.split(separator: "\n").last)
            let dropped = try #require(summary["dropped"] as? Int)
            #expect(dropped > 0 && summary["lossPercent"] as? Double == 0, "\(summary)")
            #expect(summary["received"] as? Int == 50 - dropped)
        }
    }

    @Test(
        "drops at both ends count, across a new connection, less those of other traffic and outages"
    )
    func attribution() {
        var drops = ProbeDrops()
        drops.updateLocal(FastTotals(offered: 500, dropped: 70))
        drops.updateLocal(FastTotals(offered: 600, dropped: 90))
        drops.updateLocal(FastTotals(offered: 100, dropped: 20))
        drops.updateRemote(FastTotals(offered: 9, dropped: 9))
        drops.updateRemote(FastTotals(offered: 89, dropped: 14))
        for number in 0..<50 { drops.noteTimeout(probesSent: 100, wasLinkAlive: number >= 3) }
        #expect(drops.count == 40 / 2 + 5 - 3)
    }

    @Test("a second perf is refused in the same direction only, from either node")
    func concurrentRuns() throws {
        try withRoom { ada, ben in
            try ada.shell("huddle fault set 'rate 8Mbit/s' --direction both")
            let first = try begin("perf ben --reverse --seconds 600", in: ada)
            defer { _ = (first.signal(SIGTERM), first.finish()) }
            for second in [try ada.run("perf", "ben", "--reverse"), try ben.run("perf", "ada")] {
                #expect(second.code == 1 && second.errors.contains("another 'huddle perf'"))
            }
            try ada.shell("huddle ping ben --count 2")
            let opposite = try ada.shell("huddle perf ben --seconds 2 --json")
            let total = try record(opposite.split(separator: "\n").last)
            #expect((1..<8.5e6).contains(try #require(total["goodputBitsPerSecond"] as? Double)))
            first.signal(SIGTERM)
            var last: String?
            while let line = first.outputLine() { last = line }
            #expect(
                (1..<8.5e6).contains(try #require(record(last)["goodputBitsPerSecond"] as? Double))
            )
            try ben.shell(
                "timeout 60 sh -c 'until huddle perf ada --seconds 1; do sleep .1; done'"
            )
        }
    }
}
