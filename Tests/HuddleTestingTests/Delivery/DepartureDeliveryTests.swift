import GroupActivities
import Huddle
import HuddleTesting
import Testing

@MainActor
@Suite("Delivery around a leave or an end")
struct DepartureDeliveryTests {
    enum Departure: CaseIterable {
        case leave, end, leaveRoom, stop

        @MainActor func perform(by client: DeliveryClient) async throws {
            switch self {
            case .leave: try await client.leave()
            case .end: try await client.end()
            case .leaveRoom: try await client.host.node.room?.leave()
            case .stop: await client.host.node.stop()
            }
        }
    }

    @Test(
        "a departure waits for earlier sends",
        arguments: MessagingAPI.allCases,
        Departure.allCases
    )
    func flushes(api: MessagingAPI, departure: Departure) async throws {
        let room: DeliveryFixture = try await .init(api)
        try room.setLink("delay 60ms", from: room.sender, to: room.recipient)
        try await room.recipient.start { await $0.read() }
        try await room.sender.start {
            await $0.post(8, size: 20_000)
            try await departure.perform(by: $0)
        }
        await room.expectDelivery(of: 8)
    }

    @Test(
        "a reader that is megabytes behind drains its backlog",
        arguments: zip(MessagingAPI.allCases, [Departure.end, .leave])
    )
    func backlog(api: MessagingAPI, departure: Departure) async throws {
        let room: DeliveryFixture = try await .init(api)
        try await room.recipient.start { await $0.read(pause: 500) }
        try await room.sender.start {
            await $0.send(20, size: 250_000)
            try await departure.perform(by: $0)
        }
        await room.expectDelivery(of: 20, within: 20)
    }

    @Test("the first reader may start after the sender has left", arguments: MessagingAPI.allCases)
    func readAfterLeave(api: MessagingAPI) async throws {
        let room: DeliveryFixture = try await .init(api)
        try await room.sender.start {
            await $0.send(3)
            try await $0.leave()
        }
        await room.advance(2)
        try await room.recipient.start { await $0.read() }
        await room.expectDelivery(of: 3)
    }

    @Test("messages stay readable for 60 s after the end", arguments: MessagingAPI.allCases)
    func readAfterEnd(api: MessagingAPI) async throws {
        let room: DeliveryFixture = try await .init(api)
        try await room.sender.start {
            await $0.send(3)
            try await $0.end()
        }
        await room.advance(58)
        try await room.recipient.start { await $0.read() }
        await room.expectDelivery(of: 3, within: 1)
        #expect(room.recipient.activeReaders == 0)
    }

    @Test("messages sent after a kick are refused", arguments: MessagingAPI.allCases)
    func kicked(api: MessagingAPI) async throws {
        let room: DeliveryFixture = try await .init(api)
        let sender: ParticipantID = try await room.sender.id()
        // The sender learns of the kick late, so the recipient has to refuse the message.
        try room.setLink("delay 100ms", from: room.leader, to: room.sender)
        try await room.recipient.start { await $0.read() }
        try await room.sender.start { await $0.send(1) }
        await room.expectDelivery(of: 1)
        try await room.recipient.host.run { try await room.recipient.session.kick(sender) }
        try #require(await room.sender.session.localParticipant != nil)
        try await room.sender.start { await $0.send(1) }
        await room.advance(5)
        #expect(room.recipient.numbers == [0])
        #expect(room.sender.errors[1] != nil)
    }
}
