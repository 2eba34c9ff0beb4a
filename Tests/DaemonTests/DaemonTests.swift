import Foundation
import Huddle
import HuddleTesting
import MeshCrypto
import MeshFaults
import Testing

@testable import DaemonSimulator

extension Cluster {
    /// Runs `body` with the daemons of one room, on a perfect network.
    fileprivate static func room(
        of count: Int,
        policy: PartitionPolicy = .available,
        _ body: @escaping @Sendable (Cluster) async throws -> Void
    ) async throws {
        try await with(seed: 1, nodes: count) { cluster in
            cluster.simulation.network.set(delay: .milliseconds(5))
            try await cluster.formRoom(policy: policy)
            try await cluster.run(for: .seconds(1))
            try await body(cluster)
            #expect(cluster.ledger.violation?.detail == nil)
        }
    }

    fileprivate func program(on index: Int) throws -> Program {
        try #require(machines[index].connect("test"))
    }

    @discardableResult
    fileprivate func ask(
        _ program: Program,
        _ operation: String,
        _ fields: KeyValuePairs<String, JSON?> = [:]
    ) async throws -> JSON {
        var answer: Program.Answer?
        program.ask(operation, fields) { answer = $0 }
        try await run(for: .seconds(60)) { answer != nil }
        return try #require(answer).get()
    }

    fileprivate func isolate(_ index: Int?) {
        simulation.network.partition(groups: [
            machines.indices.filter { $0 == index }, machines.indices.filter { $0 != index },
        ])
    }
}

extension JSON {
    /// The recipients of a receipt or an offer, as "name outcome".
    fileprivate var outcomes: [String] {
        (self["recipients"]?.elements ?? []).map {
            "\($0["name"]?.text ?? "") \(($0["outcome"] ?? $0["state"])?.text ?? "")"
        }.sorted()
    }
}

@Suite("Daemons in virtual time")
struct DaemonTests {
    @Test("a seed gives the same run each time, and another seed another")
    func determinism() async throws {
        var traces: [UInt64] = []
        for seed: UInt64 in [3, 3, 4] {
            let report = try await DaemonRun(seed: seed, nodes: 2, duration: .seconds(10)).run()
            #expect(report.violation?.detail == nil && report.checks > 20)
            traces.append(report.trace)
        }
        #expect(traces[0] == traces[1] && traces[0] != traces[2])
    }

    @Test("both ends learn of a partition beyond the grace period", arguments: [0, 1])
    func longPartition(isolated: Int) async throws {
        try await Cluster.room(of: 3) { cluster in
            let (publisher, subscriber) = try (cluster.program(on: 0), cluster.program(on: 1))
            var (seen, undelivered): ([String], [String]) = ([], [])
            subscriber.onEvent = { kind, _ in seen.append(kind) }
            subscriber.onMessage = { seen.append(String(decoding: $0.payload, as: UTF8.self)) }
            publisher.onEvent = { _, event in undelivered += event.outcomes }
            try await cluster.ask(subscriber, "messages.subscribe", ["channel": "c"])
            try await cluster.ask(publisher, "chat.send", ["text": "first"])
            cluster.isolate(isolated)
            try await cluster.run(for: .seconds(36))

            let chat = try await cluster.ask(publisher, "chat.send", ["text": "second"])
            #expect(chat["missed"]?.elements?.contains("bob") == true)
            try await cluster.ask(
                publisher,
                "messages.publish",
                ["channel": "c", "text": "lost", "to": ["bob"], "confirm": "accepted"]
            )
            cluster.isolate(nil)
            try await cluster.run(for: .seconds(10))
            try await cluster.ask(publisher, "messages.publish", ["channel": "c", "text": "back"])
            try await cluster.run(for: .seconds(1))
            #expect(undelivered == ["bob failed"] && seen == ["gap", "back"])
        }
    }

    @Test("the first chat line and the first file include a member that takes seconds to join")
    func distantMember() async throws {
        try await Cluster.room(of: 3) { cluster in
            let slow = try LinkConditions(parsing: "delay 1200ms")
            for index in 0...1 { cluster.simulation.network.set(slow, between: index, and: 2) }
            try await cluster.run(for: .seconds(20))
            let program = try cluster.program(on: 0)
            let chat = try await cluster.ask(program, "chat.send", ["text": "first"])
            #expect(chat == ["delivered": ["bob", "cy"], "missed": []])
            let file = cluster.machines[0].folder.appending(path: "file")
            try Data("tea".utf8).write(to: file)
            let reply = try await cluster.ask(program, "files.send", ["path": .string(file.path)])
            #expect(reply["file"]?.outcomes.map { $0.prefix(2) } == ["bo", "cy"])
        }
    }

    @Test("a member that has left a majority room while cut off can join it again")
    func returnWithKeptDatabase() async throws {
        try await Cluster.room(of: 3, policy: .majority(survivor: nil)) { cluster in
            cluster.isolate(2)
            try await cluster.run(for: .seconds(5))
            let program = try cluster.program(on: 2)
            #expect(try await cluster.ask(program, "room.leave")["keptDatabase"] != .none)
            cluster.isolate(nil)
            let invite = try await cluster.ask(cluster.program(on: 0), "invite.open")
            try await cluster.ask(program, "room.join", ["target": invite["link"]])
            try await cluster.ask(program, "values.set", ["key": "k", "value": "v"])
            #expect(try await cluster.ask(program, "status")["room"]?["policy"] == "majority")
        }
    }

    @Test("a member that joins a suspended room with its kept database is in it after a restart")
    func returnToSuspendedRoom() async throws {
        try await Cluster.room(of: 4, policy: .majority(survivor: nil)) { cluster in
            for index in 0...1 { await cluster.machines[index].stop(isKilled: true) }
            try await cluster.run(for: .seconds(5))
            let program = try cluster.program(on: 3)
            #expect(try await cluster.ask(program, "room.leave")["keptDatabase"] != .none)
            let invite = try await cluster.ask(cluster.program(on: 2), "invite.open")
            try await cluster.ask(program, "room.join", ["target": invite["link"]])
            try await cluster.run(for: .seconds(1))

            await cluster.machines[3].stop(isKilled: true)
            for index in [3, 0, 1] { try await cluster.machines[index].start() }
            try await cluster.run(for: .seconds(15))
            let status = try await cluster.ask(cluster.program(on: 3), "status")
            #expect(status["room"]?["phase"] == "joined")
        }
    }

    @Test("a publisher that a majority room has dropped still tells of the loss")
    func droppedPublisher() async throws {
        try await Cluster.room(of: 3, policy: .majority(survivor: nil)) { cluster in
            let (publisher, subscriber) = try (cluster.program(on: 2), cluster.program(on: 1))
            var events: [String] = []
            subscriber.onEvent = { kind, _ in events.append(kind) }
            try await cluster.ask(subscriber, "messages.subscribe", ["channel": "c"])
            cluster.isolate(2)
            try await cluster.ask(
                publisher,
                "messages.publish",
                ["channel": "c", "text": "lost", "confirm": "accepted"]
            )
            try await cluster.run(for: .seconds(62))
            cluster.isolate(nil)
            try await cluster.run(for: .seconds(45))
            #expect(events == ["gap"])
            #expect(await cluster.machines[2].node?.room?.shared.isJoined == true)
        }
    }

    @Test("the backlog of a dropped publisher does not follow what it sends after its return")
    func backlogOfDroppedPublisher() async throws {
        try await Cluster.room(of: 3, policy: .majority(survivor: nil)) { cluster in
            let (publisher, subscriber) = try (cluster.program(on: 2), cluster.program(on: 1))
            var numbers: [UInt8] = []
            subscriber.onMessage = { numbers.append($0.payload[0]) }
            try await cluster.ask(subscriber, "messages.subscribe", ["channel": "c"])
            let slow = try LinkConditions(parsing: "delay 5ms rate 200kbit")
            cluster.simulation.network.set(slow, between: 1, and: 2)
            cluster.isolate(2)
            try await cluster.run(for: .seconds(28))
            for number in UInt8(0)..<100 {
                if number == 50 { cluster.isolate(nil) }
                let payload = [UInt8](repeating: number, count: number < 50 ? 4000 : 1)
                publisher.ask(
                    "messages.publish",
                    ["channel": "c", "confirm": "accepted"],
                    payloads: [payload]
                )
                try await cluster.run(for: .milliseconds(100))
            }
            try await cluster.run(for: .seconds(20))
            #expect(numbers.last == 99 && numbers == numbers.sorted())
        }
    }

    @Test("a publisher that was dropped, published on and then crashed leaves a second gap")
    func crashWhileDropped() async throws {
        try await Cluster.room(of: 3) { cluster in
            let (lost, steady) = try (cluster.program(on: 2), cluster.program(on: 0))
            let subscriber = try cluster.program(on: 1)
            var seen: [String] = []
            subscriber.onEvent = { kind, _ in seen.append(kind) }
            subscriber.onMessage = { seen.append(String(decoding: $0.payload, as: UTF8.self)) }
            try await cluster.ask(subscriber, "messages.subscribe", ["channel": "c"])
            try await cluster.ask(lost, "messages.publish", ["channel": "c", "text": "first"])
            cluster.isolate(2)
            try await cluster.run(for: .seconds(36))
            try await cluster.ask(steady, "messages.publish", ["channel": "c", "text": "other"])
            try await cluster.ask(lost, "messages.publish", ["channel": "c", "text": "lost"])
            await cluster.machines[2].stop(isKilled: true)
            cluster.isolate(nil)
            try await cluster.machines[2].start()
            try await cluster.run(for: .seconds(15))
            #expect(seen == ["first", "gap", "other", "gap"])
        }
    }

    @Test("a member that wakes from a long pause reconnects to one that has given it up meanwhile")
    func wakingWithOldPackets() async throws {
        try await Cluster.room(of: 3) { cluster in
            let (publisher, subscriber) = try (cluster.program(on: 1), cluster.program(on: 2))
            try await cluster.ask(subscriber, "messages.subscribe", ["channel": "c"])
            // It finds cy's last packets when it wakes, but not cy's CLOSE.
            cluster.machines[1].pause(for: .seconds(40))
            try await cluster.run(for: .seconds(5))
            cluster.isolate(2)
            try await cluster.run(for: .seconds(36))
            cluster.isolate(nil)
            try await cluster.run(for: .seconds(20))
            let receipt = try await cluster.ask(
                publisher,
                "messages.publish",
                ["channel": "c", "text": "awake", "to": ["cy"]]
            )
            #expect(receipt.outcomes == ["cy received"])
        }
    }

    @Test("a subscriber is warned if a participant cannot learn of its join")
    func unannouncedSubscriber() async throws {
        try await Cluster.room(of: 2) { cluster in
            let (publisher, subscriber) = try (cluster.program(on: 1), cluster.program(on: 0))
            var events: [String] = []
            subscriber.onEvent = { kind, _ in events.append(kind) }
            try await cluster.ask(
                publisher,
                "messages.publish",
                ["session": "s", "channel": "c", "text": ""]
            )
            cluster.isolate(1)
            try await cluster.ask(
                subscriber,
                "messages.subscribe",
                ["session": "s", "channel": "c"]
            )
            #expect(events == ["gap"])
        }
    }

    @Test("a publisher that wakes up tells a subscriber of which it did not know, but no later one")
    func unknownSubscriber() async throws {
        try await Cluster.room(of: 3) { cluster in
            let (early, late) = try (cluster.program(on: 0), cluster.program(on: 1))
            let publisher = try cluster.program(on: 2)
            var (seen, seenLate): ([String], [String]) = ([], [])
            early.onEvent = { kind, _ in seen.append(kind) }
            early.onMessage = { seen.append(String(decoding: $0.payload, as: UTF8.self)) }
            late.onEvent = { kind, _ in seenLate.append(kind) }
            let topic: KeyValuePairs<String, JSON?> = ["session": "s", "channel": "c"]
            func publish(_ text: JSON, with program: Program) async throws -> JSON {
                try await cluster.ask(
                    program,
                    "messages.publish",
                    ["session": "s", "channel": "c", "text": text, "confirm": "accepted"]
                )
            }
            _ = try await publish("first", with: publisher)
            // Behind a slow link, it takes the others for present for a while after it wakes.
            let slow = try LinkConditions(parsing: "delay 400ms")
            for index in 0...1 { cluster.simulation.network.set(slow, between: index, and: 2) }
            try await cluster.run(for: .seconds(20))
            cluster.machines[2].pause(for: .seconds(15))
            cluster.isolate(2)
            try await cluster.run(for: .seconds(5))
            try await cluster.ask(early, "messages.subscribe", topic)
            let other = try cluster.program(on: 1)
            _ = try await publish("other", with: other)
            _ = try await publish("lost", with: publisher)
            cluster.isolate(nil)
            try await cluster.run(for: .seconds(20))
            try await cluster.ask(late, "messages.subscribe", topic)
            try await cluster.run(for: .seconds(5))
            #expect(seen == ["gap", "other", "gap"] && seenLate.isEmpty, "\(seen) \(seenLate)")
        }
    }

    @Test("a subscriber that joins a running stream gets no gap", arguments: [0, 0.1])
    func lateSubscriber(loss: Double) async throws {
        try await Cluster.room(of: 2) { cluster in
            cluster.simulation.network.set(loss: loss, delay: .milliseconds(5))
            let (publisher, subscriber) = try (cluster.program(on: 0), cluster.program(on: 1))
            var (events, count): ([String], Int) = ([], 0)
            subscriber.onEvent = { kind, _ in events.append(kind) }
            subscriber.onMessage = { _ in count += 1 }
            for number in 0..<60 {
                if number == 10 {
                    subscriber.ask("messages.subscribe", ["session": "s", "channel": "c"])
                }
                try await cluster.ask(
                    publisher,
                    "messages.publish",
                    ["session": "s", "channel": "c", "text": ""]
                )
            }
            #expect(events.isEmpty && count > 30)
        }
    }

    @Test("a recipient's progress survives a merge that replaces the file session")
    func progressAfterMerge() async throws {
        try await Cluster.room(of: 3) { cluster in
            await cluster.machines[2].stop(isKilled: true)
            try await cluster.run(for: .seconds(2))
            cluster.isolate(0)
            try await cluster.machines[2].start()
            try await cluster.run(for: .seconds(10))
            for index in 0...1 {
                let file = cluster.machines[index].folder.appending(path: "file\(index)")
                try Data("tea".utf8).write(to: file)
                let program = try cluster.program(on: index)
                try await cluster.ask(program, "files.send", ["path": .string(file.path)])
            }
            try await cluster.run(for: .seconds(2))
            for isolated in [2, nil] {
                cluster.isolate(isolated)
                try await cluster.run(for: .seconds(10))
            }
            let files = try await cluster.ask(cluster.program(on: 1), "files.list")["files"]
            let own = files?.elements?.first { $0["isLocal"] == true }
            #expect(own?.outcomes == ["ada complete", "cy complete"])
        }
    }

    @Test("a successor does not confirm what a hung subscriber has taken")
    func replacedSubscriber() async throws {
        try await Cluster.room(of: 2) { cluster in
            let (hung, successor) = try (cluster.program(on: 1), cluster.program(on: 1))
            try await cluster.ask(
                hung,
                "messages.subscribe",
                ["channel": "c", "acknowledge": true]
            )
            var outcomes: [String] = []
            try cluster.program(on: 0).ask(
                "messages.publish",
                ["channel": "c", "text": "job", "confirm": "processed"]
            ) { outcomes = (try? $0.get())?.outcomes ?? [] }
            try await cluster.run(for: .seconds(2))
            try await cluster.ask(successor, "messages.subscribe", ["channel": "c"])
            hung.close()
            try await cluster.run(for: .seconds(2))
            #expect(outcomes == ["bob noSubscriber"])
        }
    }

    @Test("one-shot sessions make room for others, unless they have values or a subscriber")
    func oneShotSessions() async throws {
        try await Cluster.room(of: 2) { cluster in
            let program = try cluster.program(on: 0)
            try await cluster.ask(
                program,
                "messages.subscribe",
                ["session": "read", "channel": "c"]
            )
            for number in 0..<20 {
                let name: JSON = "s\(number)"
                try await cluster.ask(
                    program,
                    "messages.publish",
                    ["session": name, "channel": "c", "text": ""]
                )
                guard number == 0 else { continue }
                try await cluster.ask(
                    program,
                    "values.set",
                    ["session": name, "key": "k", "value": "v"]
                )
            }
            let chat = try await cluster.ask(program, "chat.send", ["text": "still there"])
            #expect(chat["delivered"] == ["bob"])
            let value = try await cluster.ask(program, "values.get", ["session": "s0", "key": "k"])
            #expect(value["value"] == "v")
            let sessions = try await cluster.ask(program, "sessions")["sessions"]?.elements ?? []
            #expect(sessions.contains { $0["activity"] == "huddle.read" })
        }
    }
}
