import Huddle
import HuddleClient
import HuddleTesting
import MeshFaults
import Testing

@testable import DaemonSimulator

@Suite("Publications go only to subscribers") struct RoutingTests {
    private final class Inbox {
        let program: Program
        private(set) var texts: [String] = []

        init(
            on index: Int,
            of cluster: Cluster,
            _ fields: KeyValuePairs<String, JSON?>
        ) async throws {
            program = try cluster.program(on: index)
            program.onMessage = { [unowned self] in
                texts.append(String(decoding: $0.payload, as: UTF8.self))
            }
            try await cluster.ask(program, "messages.subscribe", fields)
        }
    }

    @discardableResult
    private static func publish(
        _ text: String,
        on channel: String = "c",
        with program: Program,
        in cluster: Cluster
    ) async throws -> [String] {
        try await cluster.ask(
            program,
            "messages.publish",
            ["channel": .string(channel), "text": .string(text)]
        ).outcomes
    }

    /// The bytes that a node has sent to each of the others, by name.
    private static func bytesSent(by program: Program, in cluster: Cluster) async throws -> [Int64]
    {
        let peers = try await cluster.ask(program, "peers")["peers"]?.elements ?? []
        return peers.sorted { $0["name"]?.text ?? "" < $1["name"]?.text ?? "" }.compactMap {
            $0["bytesSent"]?.whole
        }
    }

    @Test("a bystander gets nothing, not even the first message or after its subscriber has gone")
    func bystander() async throws {
        try await Cluster.room(of: 3) { cluster in
            let publisher = try cluster.program(on: 0)
            let inbox = try await Inbox(on: 1, of: cluster, ["channel": "c"])
            let frame = String(repeating: "x", count: 100_000)
            let before = try await Self.bytesSent(by: publisher, in: cluster)
            #expect(
                try await Self.publish(frame, with: publisher, in: cluster) == [
                    "bob received", "cy noSubscriber",
                ]
            )
            inbox.program.close()
            try await cluster.run(for: .milliseconds(200))
            #expect(
                try await Self.publish(frame, with: publisher, in: cluster) == [
                    "bob noSubscriber", "cy noSubscriber",
                ]
            )
            let sent = zip(try await Self.bytesSent(by: publisher, in: cluster), before).map(-)
            #expect((100_000..<150_000).contains(sent[0]) && sent[1] < 5000, "\(sent)")
        }
    }

    @Test(
        "a subscription that began behind a partition gets what is published after it",
        arguments: [0.2, 1, 5, 40],
        [0, 1]
    )
    func partition(seconds: Double, isolated: Int) async throws {
        try await Cluster.room(of: 3) { cluster in
            let publisher = try cluster.program(on: 0)
            for _ in 0..<2 { try await Self.publish("early", with: publisher, in: cluster) }
            cluster.isolate(isolated)
            try await cluster.run(for: .seconds(seconds))
            let start = cluster.ledger.now
            let inbox = try await Inbox(on: 1, of: cluster, ["channel": "c"])
            #expect(cluster.ledger.now - start < .seconds(2))
            cluster.isolate(nil)
            if seconds > 30 { try await cluster.run(for: .seconds(5)) }
            #expect(
                try await !Self.publish("late", with: publisher, in: cluster).contains(
                    "bob noSubscriber"
                )
            )
            try await cluster.run(for: .seconds(5))
            #expect(inbox.texts == ["late"])
        }
    }

    @Test("a subscriber behind a partition waits until a publisher on a slow link has noticed it")
    func slowPublisher() async throws {
        let report = try await DaemonRun(seed: 688_836_265, duration: .seconds(25)).run()
        #expect(report.violation?.detail == nil)
    }

    @Test("a publisher whose change of view waits for a distant member sends to everyone")
    func distantMember() async throws {
        try await Cluster.room(of: 3) { cluster in
            var distant = LinkConditions()
            // A link that slows down gradually causes no suspicion.
            for delay in [10, 20, 40, 80, 160, 320, 640, 1280, 1500] {
                distant.delay = .milliseconds(delay)
                cluster.simulation.network.set(distant, between: 0, and: 2)
                try await cluster.run(for: .seconds(5))
            }
            let publisher = try cluster.program(on: 0)
            for _ in 0..<3 { try await Self.publish("early", with: publisher, in: cluster) }
            cluster.isolate(1)
            try await cluster.run(for: .seconds(2))
            let inbox = try await Inbox(on: 1, of: cluster, ["channel": "c"])
            cluster.isolate(nil)
            try await Self.publish("late", with: publisher, in: cluster)
            try await cluster.run(for: .seconds(10))
            #expect(inbox.texts == ["late"])
        }
    }

    @Test(
        "a distant publisher that is cut off sends to everyone before it suspects anybody",
        arguments: [0, 1000, 2000]
    )
    func distantPublisher(millisecondsAfterHeal: Int) async throws {
        try await Cluster.room(of: 3) { cluster in
            var distant = LinkConditions()
            for delay in [10, 20, 40, 80, 160, 320, 640] {
                distant.delay = .milliseconds(delay)
                for other in [0, 1] {
                    cluster.simulation.network.set(distant, between: other, and: 2)
                }
                try await cluster.run(for: .seconds(5))
            }
            let publisher = try cluster.program(on: 2)
            for _ in 0..<3 { try await Self.publish("early", with: publisher, in: cluster) }
            cluster.isolate(2)
            let inbox = try await Inbox(on: 0, of: cluster, ["channel": "c"])
            cluster.isolate(nil)
            try await cluster.run(for: .milliseconds(millisecondsAfterHeal))
            try await Self.publish("late", with: publisher, in: cluster)
            try await cluster.run(for: .seconds(15))
            #expect(inbox.texts == ["late"])
        }
    }

    @Test("a subscriber on the publisher's node does not wait for members that are cut off")
    func pulledCable() async throws {
        try await Cluster.room(of: 3) { cluster in
            let publisher = try cluster.program(on: 0)
            let inboxes = [
                try await Inbox(on: 0, of: cluster, ["channel": "c", "local": true]),
                try await Inbox(on: 1, of: cluster, ["channel": "c"]),
            ]
            cluster.isolate(0)
            let start = cluster.ledger.now
            for _ in 0..<20 { try await Self.publish("x", with: publisher, in: cluster) }
            #expect(inboxes[0].texts.count == 20 && cluster.ledger.now - start < .seconds(5))
        }
    }

    @Test(
        "a drained subscription gets what waits on its publisher's node",
        arguments: [false, true]
    )
    func drain(isPrefix: Bool) async throws {
        try await Cluster.room(of: 3) { cluster in
            let (worker, accepted, isDrained) = try await Self.stalledWorker(
                isPrefix: isPrefix,
                in: cluster
            )
            worker.program.ask("messages.drain", ["subscription": 1])
            try await cluster.run(for: .seconds(3))
            worker.program.isHung = false
            try await cluster.run(for: .seconds(5))
            #expect(
                worker.texts.prefix(accepted).map { Int($0.prefix(4)) }
                    == Array((1000...).prefix(accepted))
            )
            #expect(isDrained())
        }
    }

    @Test("a drain does not wait for a publisher that is cut off")
    func drainBehindPartition() async throws {
        try await Cluster.room(of: 3) { cluster in
            let (worker, accepted, isDrained) = try await Self.stalledWorker(
                isPrefix: false,
                in: cluster
            )
            cluster.isolate(0)
            worker.program.ask("messages.drain", ["subscription": 1])
            worker.program.isHung = false
            try await cluster.run(for: .seconds(5))
            #expect(worker.texts.count < accepted && isDrained())
        }
    }

    /// Returns a subscriber that has stopped reading, with more jobs than its node takes.
    private static func stalledWorker(
        isPrefix: Bool,
        in cluster: Cluster
    ) async throws -> (worker: Inbox, accepted: Int, isDrained: () -> Bool) {
        let publisher = try cluster.program(on: 0)
        let worker = try await Inbox(
            on: 1,
            of: cluster,
            ["channel": "c", "prefix": .bool(isPrefix)]
        )
        var isDrained = false
        worker.program.onEvent = { kind, _ in isDrained = isDrained || kind == "drained" }
        worker.program.isHung = true
        var accepted = 0
        for start in stride(from: 0, to: 2000, by: 20) where start == accepted {
            for number in start..<start + 20 {
                let job = "\(1000 + number)" + String(repeating: " ", count: 20_000)
                publisher.ask(
                    "messages.publish",
                    ["channel": "c", "text": .string(job), "confirm": "accepted"]
                ) { _ in accepted += 1 }
            }
            try await cluster.run(for: .seconds(1)) { accepted == start + 20 }
        }
        try #require((20..<2000).contains(accepted))
        return (worker, accepted, { isDrained })
    }

    @Test("a Swift program is sent a channel while it has a reader") func swiftReader() async throws
    {
        try await Cluster.room(of: 2) { cluster in
            let publisher = try cluster.program(on: 0)
            try await Self.publish("early", with: publisher, in: cluster)
            let node = try #require(cluster.machines[1].node)
            let opened = Task { await node.room?.shared.messages(on: "c") }
            try await cluster.run(for: .milliseconds(200))
            #expect(
                try await Self.publish("late", with: publisher, in: cluster) == ["bob received"]
            )
            #expect(await opened.value?.drain().map(\.payload) == [Array("late".utf8)])
        }
    }
}
