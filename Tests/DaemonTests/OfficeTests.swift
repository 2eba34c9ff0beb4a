import Foundation
import Huddle
import HuddleClient
import HuddleTesting
import MeshCrypto
import Testing

@testable import DaemonSimulator

extension Cluster {
    /// Runs `body` in a room whose first machines are servers, and whose last are temporary.
    fileprivate static func office(
        of count: Int,
        servers: Int = 0,
        containers: Int = 0,
        policy: PartitionPolicy? = nil,
        _ body: @escaping @Sendable (Cluster) async throws -> Void
    ) async throws {
        try await with(seed: 1, nodes: count) { cluster in
            cluster.simulation.network.set(delay: .milliseconds(1))
            for machine in cluster.machines.prefix(servers) { machine.isServer = true }
            for machine in cluster.machines.suffix(containers) { machine.isTemporary = true }
            try await cluster.formRoom(policy: policy)
            try await cluster.run(for: .seconds(2))
            try await body(cluster)
            #expect(cluster.ledger.violation?.detail == nil)
        }
    }

    fileprivate func room(on index: Int) async throws -> JSON {
        try #require(try await ask(program(on: index), "status")["room"])
    }

    fileprivate func canLock(on index: Int) async throws -> Bool {
        let program = try program(on: index)
        defer { program.close() }
        let fields: KeyValuePairs<String, JSON?> = [
            "name": "backup", "timeoutMilliseconds": 12_000,
        ]
        return (try? await ask(program, "lock.acquire", fields)) != nil
    }

    fileprivate func stop(_ index: Int, _ end: Machine.End = .kill) async throws {
        await machines[index].stop(end)
        try await run(for: .seconds(4))
    }

    fileprivate func start(_ index: Int) async throws {
        try await machines[index].start()
        try await run(for: .seconds(6))
    }
}

@Suite("An office of servers, laptops and containers")
struct OfficeTests {
    private static let policies: [PartitionPolicy] = [.available, .majority(survivor: nil)]

    @Test("a restarted founder keeps the deciding vote", arguments: policies)
    func lastingRank(policy: PartitionPolicy) async throws {
        try await Cluster.office(of: 2, policy: policy) { cluster in
            try await cluster.stop(0, .shutdown)
            try await cluster.start(0)
            try await cluster.stop(1)
            #expect(try await cluster.canLock(on: 0))
        }
    }

    @Test("any two of three servers are a quorum, and one is not", arguments: policies)
    func rollingOutages(policy: PartitionPolicy) async throws {
        try await Cluster.office(of: 4, servers: 3, policy: policy) { cluster in
            try await cluster.stop(2)
            try await cluster.stop(0)
            #expect(try await !cluster.canLock(on: 3))
            let gap = try await cluster.room(on: 3)["waitsFor"]
            #expect(gap?["count"] == 1 && gap?["areServers"] == true)
            #expect(
                gap?["members"]?.elements?.compactMap { $0["name"]?.text }.sorted() == [
                    "ada", "cy",
                ]
            )
            try await cluster.start(2)
            #expect(try await cluster.canLock(on: 3))
            #expect(try await cluster.room(on: 3)["waitsFor"] == .none)
        }
    }

    @Test(
        "a server that is added during a partition makes no second primary side",
        arguments: policies
    )
    func promotion(policy: PartitionPolicy) async throws {
        try await Cluster.office(of: 3, policy: policy) { cluster in
            cluster.isolate(2)
            try await cluster.stop(2)
            cluster.machines[2].isServer = true
            try await cluster.start(2)
            #expect(try await !cluster.canLock(on: 2))
            #expect(try await cluster.canLock(on: 0))
            cluster.isolate(nil)
            try await cluster.run(for: .seconds(15))
            let leader = try await cluster.room(on: 0)["leader"]
            #expect(leader?.text == cluster.machines[2].key.fingerprint)
            for laptop in 0...1 { try await cluster.stop(laptop) }
            #expect(try await cluster.canLock(on: 2))
        }
    }

    @Test(
        "the others vote again when the only server resigns or leaves",
        arguments: policies,
        [true, false]
    )
    func lastServer(policy: PartitionPolicy, leaves: Bool) async throws {
        try await Cluster.office(of: 3, servers: 1, policy: policy) { cluster in
            if leaves {
                try await cluster.ask(cluster.program(on: 0), "room.leave")
            } else {
                try await cluster.stop(0, .shutdown)
                #expect(try await !cluster.canLock(on: 1))
                cluster.machines[0].isServer = false
                try await cluster.start(0)
            }
            try await cluster.stop(0)
            #expect(try await cluster.canLock(on: 1))
        }
    }

    @Test(
        "a dead server loses its vote by a removal, and all of them by an adoption",
        arguments: policies
    )
    func deadServers(policy: PartitionPolicy) async throws {
        try await Cluster.office(of: 4, servers: 3, policy: policy) { cluster in
            try await cluster.stop(2)
            try await cluster.ask(cluster.program(on: 3), "room.remove", ["member": "cy"])
            try await cluster.run(for: .seconds(1))
            try await cluster.stop(1)
            #expect(try await cluster.canLock(on: 3))
            try await cluster.stop(0)
            #expect(try await !cluster.canLock(on: 3))
            try await cluster.ask(cluster.program(on: 3), "room.adopt")
            #expect(try await cluster.canLock(on: 3))
        }
    }

    @Test("no write is refused while laptops vanish in quick succession", arguments: [1, 3])
    func departingLaptops(servers: Int) async throws {
        try await Cluster.office(of: servers + 4, servers: servers) { cluster in
            let writers = try [0, servers].map(cluster.program(on:))
            var outcomes: [Bool] = []
            for step in 0..<20 {
                if step % 2 == 0, step < 6 {
                    cluster.machines[servers + 1 + step / 2].pause(for: .seconds(30))
                }
                for writer in writers {
                    writer.ask("values.set", ["key": "k", "value": "v"]) {
                        outcomes.append((try? $0.get()) != nil)
                    }
                }
                try await cluster.run(for: .milliseconds(100))
            }
            try await cluster.run(for: .seconds(2))
            #expect(outcomes == Array(repeating: true, count: 40))
        }
    }

    @Test(
        "a subscription outlasts a long sleep that ends while the server is down",
        arguments: ["room", "news"]
    )
    func subscriptionWithoutQuorum(session: String) async throws {
        try await Cluster.office(of: 3, servers: 1) { cluster in
            let publisher = try cluster.program(on: 1)
            let subscriber = try cluster.program(on: 2)
            var seen: [String] = []
            subscriber.onEvent = { kind, _ in seen.append(kind) }
            subscriber.onMessage = { seen.append(String(decoding: $0.payload, as: UTF8.self)) }
            for program in [publisher, subscriber] {
                try await cluster.ask(
                    program,
                    "messages.subscribe",
                    ["channel": "c", "session": .string(session)]
                )
            }
            cluster.machines[2].pause(for: .seconds(40))
            try await cluster.run(for: .seconds(35))
            // The server stops before the laptop has merged with it.
            cluster.simulation.network.set(delay: .milliseconds(110))
            try await cluster.run(for: .seconds(5))
            let own = try #require(await cluster.machines[2].node?.room?.shared)
            try await cluster.stop(0)
            try await cluster.run(for: .seconds(20))
            #expect(own.isJoined)
            for text in ["down", "back"] {
                if text == "back" { try await cluster.start(0) }
                try await cluster.ask(
                    publisher,
                    "messages.publish",
                    ["channel": "c", "session": .string(session), "text": .string(text)]
                )
                try await cluster.run(for: .seconds(1))
            }
            #expect(seen == ["gap", "down", "back"])
        }
    }

    @Test("after a power cut, a local read has the last value", arguments: 0...2)
    func powerCut(first: Int) async throws {
        try await Cluster.office(of: 3) { cluster in
            for value: JSON in ["old", "new"] {
                try await cluster.ask(
                    cluster.program(on: 0),
                    "values.set",
                    ["key": "k", "value": value]
                )
            }
            try await cluster.run(for: .seconds(1))
            for machine in cluster.machines { await machine.stop(.powerCut) }
            try await cluster.start(first)
            let program = try cluster.program(on: first)
            let read = try await cluster.ask(program, "values.get", ["key": "k", "local": true])
            #expect(read["value"] == "new")
        }
    }

    @Test("a file names a member that has slept for a minute, and reaches a container")
    func sleepingRecipient() async throws {
        try await Cluster.office(of: 3, containers: 1) { cluster in
            cluster.isolate(1)
            try await cluster.run(for: .seconds(60))
            let file = cluster.machines[0].folder.appending(path: "file")
            try Data("tea".utf8).write(to: file)
            let program = try cluster.program(on: 0)
            try await cluster.ask(program, "files.send", ["path": .string(file.path)])
            try await cluster.run(for: .seconds(2))
            let offer = try await cluster.ask(program, "files.list")["files"]?.elements?.first
            #expect(offer?.outcomes == ["bob offered", "cy complete"])
        }
    }

    @Test("more crashed containers than a session has places leave no trace", arguments: policies)
    func containers(policy: PartitionPolicy) async throws {
        try await Cluster.office(of: 2, containers: 1, policy: policy) { cluster in
            let container = cluster.machines[1]
            for _ in 0..<70 {
                await container.replace(after: .kill)
                try await container.start()
                try await cluster.run(for: .seconds(20)) {
                    cluster.faults.administrator.join(container)
                }
                try await cluster.ask(
                    cluster.program(on: 1),
                    "values.set",
                    ["key": "k", "value": "v"]
                )
            }
            try await cluster.run(for: .seconds(35))
            let program = try cluster.program(on: 0)
            let peers = try await cluster.ask(program, "peers")
            #expect(peers["peers"]?.elements?.count == 1 && peers["offline"] == .none)
            let chat = try await cluster.ask(program, "chat.send", ["text": "hello"])
            #expect(chat == ["delivered": ["bob"], "missed": []])
            #expect(try await cluster.ask(program, "status")["keyChanges"] == .none)
        }
    }

    @Test(
        "a container that was only cut off returns by itself, and one that restarts does not",
        arguments: policies
    )
    func cutOffContainer(policy: PartitionPolicy) async throws {
        try await Cluster.office(of: 2, containers: 1, policy: policy) { cluster in
            cluster.isolate(1)
            try await cluster.run(for: .seconds(45))
            #expect(try await cluster.room(on: 0)["members"]?.elements?.count == 1)
            cluster.isolate(nil)
            try await cluster.run(for: .seconds(20))
            let chat = try await cluster.ask(cluster.program(on: 0), "chat.send", ["text": "hello"])
            #expect(chat == ["delivered": ["bob"], "missed": []])
            try await cluster.stop(1)
            try await cluster.start(1)
            #expect(await cluster.machines[1].node?.room == nil)
        }
    }
}
