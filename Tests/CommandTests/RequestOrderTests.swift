import Foundation
import Huddle
import HuddleClient
import MeshWire
import Testing

@testable import HuddleControl

@Suite("The requests of a connection take effect in their order", .sideBySide)
struct RequestOrderTests {
    /// What a random batch of requests must leave behind if they ran one after the other.
    private struct Model {
        var requests: [Request] = []
        var hasFault = false
        var isJoined = false
        var values: [String: String] = [:]
        var messages: [String] = []
        var chat: [String] = []

        mutating func addRequest(using random: inout SeededGenerator) {
            let text = "\(random.next())"
            let key = "k\(random.next() % 2)"
            switch random.next() % 9 {
            case 0:
                requests.append(.setFault(partition: nil, conditions: "delay 1ms"))
                hasFault = true
            case 1:
                requests.append(.clearFaults(cutsOnly: nil))
                hasFault = false
            case 2:
                requests.append(.joinSession(session: "game"))
                isJoined = true
            case 3:
                requests.append(.leaveSession(session: "game"))
                isJoined = false
            case 4, 5:
                requests.append(.setValue(key: key, value: text, session: "game"))
                (values[key], isJoined) = (text, true)
            case 6 where values[key] != nil:
                requests.append(
                    .deleteValue(key: key, session: "game", expect: nil, ifRevision: nil)
                )
                (values[key], isJoined) = (nil, true)
            case 7:
                requests.append(.sendChat(text: text))
                chat.append(text)
            default:
                requests.append(.sendMessage(session: "room", channel: "c", lane: nil, text: text))
                messages.append(text)
            }
        }
    }

    @discardableResult
    private func pipeline(_ requests: [Request], on client: ControlClient) throws -> [ControlReply]
    {
        try requests.map(client.send).map { try client.answer(to: $0, within: .seconds(60)) }
    }

    @Test("random batches leave what they would if each request waited for the one before")
    func randomBatches() throws {
        let room = try Household(["ada", "bob"])
        let (ada, bob) = try (
            ControlClient(path: room[0].socket), ControlClient(path: room[1].socket)
        )
        try pipeline([.startSession(activity: "game")], on: ada)
        try pipeline([.subscribe(topic: "chat")], on: ada)
        try pipeline([.openMessages(session: "room", channel: "c", lane: nil)], on: ada)
        try room[1].eventually("huddle sessions | grep game")
        var random = SeededGenerator(seed: 1)
        var model = Model()
        for batch in 0..<20 {
            model.requests = []
            for _ in 0..<30 { model.addRequest(using: &random) }
            try pipeline(model.requests, on: bob)
            let replies = try pipeline(
                [.listFaults, .sessions, .listValues(session: "game", local: nil)],
                on: bob
            )
            let faults = try replies[0].decode(FaultList.self).active ?? []
            let game = try replies[1].decode(SessionList.self).sessions.first {
                $0.activity == "game"
            }
            let values = try replies[2].decode(ValueList.self).values.map {
                ($0.key, $0.value ?? "")
            }
            try #require(faults.isEmpty != model.hasFault, "batch \(batch)")
            try #require(game?.participants.count == (model.isJoined ? 2 : 1), "batch \(batch)")
            try #require(Dictionary(uniqueKeysWithValues: values) == model.values, "batch \(batch)")
        }
        var chat: [String] = []
        while chat.count < model.chat.count, let event = try ada.nextEvent(within: .seconds(60)) {
            if event.header.event == "chat" {
                chat.append(try event.decode(ChatEvent.self).text ?? "")
            }
        }
        #expect(chat == model.chat)
        var messages: [String] = []
        let deadline = ContinuousClock.now + .seconds(60)
        while messages.count < model.messages.count, ContinuousClock.now < deadline {
            let list = try pipeline(
                [.listMessages(session: "room", channel: "c", lane: nil)],
                on: ada
            )
            messages = try list[0].decode(MessageList.self).messages.map(\.text)
        }
        #expect(messages == model.messages)
    }

    @Test("a read includes the connection's earlier writes")
    func readAfterWrite() throws {
        let room = try Household(["ada", "bob"])
        let bob = try ControlClient(path: room[1].socket)
        for number in 0..<20 {
            let requests: [Request] = [
                .setValue(key: "k", value: "\(number)"), .getValue(key: "k"),
            ]
            #expect(try pipeline(requests, on: bob)[1].decode(ValueInfo.self).value == "\(number)")
        }
    }

    @Test("requests that wait for the room do not hold up the one that ends their wait")
    func waitingRequests() throws {
        let room = try Household(["ada", "bob"])
        let (ada, bob) = try (
            ControlClient(path: room[0].socket), ControlClient(path: room[1].socket)
        )
        try pipeline([.startSession(activity: "game")], on: ada)
        try room[1].eventually("huddle sessions | grep game")
        try pipeline([.setFault(partition: nil, conditions: "delay 20ms")], on: ada)
        let writes = try ["1", "2"].map {
            try bob.send(.setValue(key: "k", value: $0, session: "game"))
        }
        let probe = try bob.send(.dialMembers(addresses: ["127.0.0.1:9"]))
        try pipeline([.status, .clearFaults(cutsOnly: nil), .sessions], on: bob)
        for write in writes { try bob.answer(to: write, within: .seconds(60)) }
        // The dial finds nobody, and lasts for ten seconds.
        #expect(throws: ControlFailure.self) { try bob.answer(to: probe, within: .zero) }
        #expect(try room[0].shell("huddle values get k --session game") == "2\n")
    }

    @Test("a client that closes without waiting loses none of its requests")
    func earlyClose() throws {
        let room = try Household(["ada"])
        do {
            let client = try ControlClient(path: room[0].socket)
            for _ in 0..<20 {
                _ = try client.send(.setFault(partition: nil, conditions: "delay 1ms"))
                _ = try client.send(.clearFaults(cutsOnly: nil))
            }
            _ = try client.send(.setValue(key: "done", value: "yes"))
        }
        try room[0].eventually("huddle values get done")
        #expect(try !room[0].shell("huddle fault list").contains("delay"))
    }
}
