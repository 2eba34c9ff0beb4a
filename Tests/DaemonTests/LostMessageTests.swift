import Huddle
import HuddleClient
import HuddleTesting
import MeshCrypto
import MeshFaults
import Testing

@testable import DaemonSimulator

@Suite("What publishers and subscribers hear of lost messages")
struct LostMessageTests {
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

    @Test(
        "a member that has rejoined behind a partition hears of a message that was addressed to it"
    )
    func formerMember() async throws {
        try await Cluster.room(of: 3) { cluster in
            let (publisher, subscriber) = try (cluster.program(on: 0), cluster.program(on: 2))
            var events: [String] = []
            subscriber.onEvent = { kind, _ in events.append(kind) }
            try await cluster.ask(subscriber, "room.leave")
            try await cluster.run(for: .seconds(2))
            cluster.isolate(0)
            try await cluster.run(for: .seconds(5))
            let invite = try await cluster.ask(cluster.program(on: 1), "invite.open")
            try await cluster.ask(subscriber, "room.join", ["target": invite["link"]])
            try await cluster.ask(subscriber, "messages.subscribe", ["channel": "c"])
            let key = JSON.string(cluster.machines[2].key.fingerprint)
            let receipt = try await cluster.ask(
                publisher,
                "messages.publish",
                ["channel": "c", "text": "lost", "to": [key]]
            )
            try await cluster.run(for: .seconds(5))
            #expect(receipt.outcomes.map { $0.suffix(6) } == ["failed"] && events.isEmpty)
            cluster.isolate(nil)
            try await cluster.run(for: .seconds(20))
            #expect(events == ["gap"])
        }
    }

    @Test("a subscription follows a session that ends and starts again while it joins")
    func replacedSession() async throws {
        try await Cluster.room(of: 3) { cluster in
            let (publisher, subscriber) = try (cluster.program(on: 0), cluster.program(on: 2))
            let fields: KeyValuePairs<String, JSON?> = [
                "session": "game", "channel": "c", "text": "move",
            ]
            var (events, isOpen): ([String], Bool) = ([], false)
            subscriber.onEvent = { kind, _ in events.append(kind) }
            subscriber.onMessage = { events.append(String(decoding: $0.payload, as: UTF8.self)) }
            try await cluster.ask(publisher, "messages.publish", fields)
            try await cluster.run(for: .seconds(1))
            // The subscriber's node hears of the end only after it has asked to join.
            cluster.simulation.network.set(delay: .milliseconds(200))
            try await cluster.run(for: .seconds(10))
            try await cluster.ask(publisher, "session.end", ["session": "game"])
            publisher.ask("messages.publish", ["session": "game", "channel": "x", "text": ""]) {
                _ in
            }
            subscriber.ask("messages.subscribe", ["session": "game", "channel": "c"]) {
                isOpen = (try? $0.get()) != nil
            }
            try await cluster.run(for: .seconds(10))
            try await cluster.ask(publisher, "messages.publish", fields)
            try await cluster.run(for: .seconds(1))
            #expect(isOpen && events == ["gap", "move"])
        }
    }

    @Test("a publisher that a majority room has dropped still tells of the loss")
    func droppedPublisher() async throws {
        try await Cluster.room(of: 3) { cluster in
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
        try await Cluster.room(of: 3) { cluster in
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
            await cluster.machines[2].stop(.kill)
            cluster.isolate(nil)
            try await cluster.machines[2].start()
            try await cluster.run(for: .seconds(15))
            #expect(seen == ["first", "gap", "other", "gap"])
        }
    }

    @Test("a gap precedes the first message of a publisher that was dropped")
    func firstMessageWhileDropped() async throws {
        try await Cluster.room(of: 3) { cluster in
            let (publisher, subscriber) = try (cluster.program(on: 2), cluster.program(on: 1))
            var seen: [String] = []
            subscriber.onEvent = { kind, _ in seen.append(kind) }
            subscriber.onMessage = { seen.append(String(decoding: $0.payload, as: UTF8.self)) }
            try await cluster.ask(subscriber, "messages.subscribe", ["channel": "c"])
            cluster.isolate(2)
            try await cluster.ask(
                publisher,
                "messages.publish",
                ["channel": "c", "text": "lost", "confirm": "accepted"]
            )
            try await cluster.run(for: .seconds(36))
            cluster.isolate(nil)
            // Its own side has dropped the subscriber too, so this is the first moment to address it.
            try await cluster.run(for: .seconds(10)) {
                await cluster.machines[2].isReunited(with: cluster.machines)
            }
            try await cluster.ask(
                publisher,
                "messages.publish",
                ["channel": "c", "text": "late", "confirm": "accepted"]
            )
            await cluster.machines[2].stop(.shutdown)
            try await cluster.run(for: .seconds(15))
            #expect(seen.prefix(2) == ["gap", "late"])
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

    @Test("a member that goes while a request joins its session gets an outcome")
    func departureDuringJoin() async throws {
        try await Cluster.room(of: 3) { cluster in
            let slow = try LinkConditions(parsing: "delay 1200ms")
            for index in [0, 2] { cluster.simulation.network.set(slow, between: index, and: 1) }
            try await cluster.run(for: .seconds(30))
            await cluster.machines[2].stop(.shutdown)
            let program = try cluster.program(on: 1)
            var outcomes: [[JSON?]] = []
            for pause in [0, 20, 1] {
                program.ask("messages.publish", ["session": "s", "channel": "c", "text": ""]) {
                    outcomes.append(
                        ((try? $0.get())?["recipients"]?.elements ?? []).map { $0["outcome"] }
                    )
                }
                try await cluster.run(for: .seconds(pause))
            }
            #expect(outcomes == [["failed"], ["failed"], []])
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
}
