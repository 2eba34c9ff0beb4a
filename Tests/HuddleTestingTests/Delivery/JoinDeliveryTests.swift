import GroupActivities
import Huddle
import HuddleTesting
import Testing

@MainActor
@Suite("Delivery around a join")
struct JoinDeliveryTests {
    /// Returns a fixture whose recipient is reading, but receives the room's log over a slow link.
    private func laggingRecipient(_ conditions: String) async throws -> DeliveryFixture {
        let room: DeliveryFixture = try await .init(.session, senderJoins: false)
        try room.setLink(conditions, from: room.leader, to: room.recipient)
        try await room.recipient.start { await $0.read() }
        await room.advance(3)
        return room
    }

    @Test("a large message may arrive before its sender's join")
    func largeFirstMessage() async throws {
        let room: DeliveryFixture = try await laggingRecipient("delay 120ms")
        try await room.sender.start {
            try await $0.session.join()
            await $0.send(1, size: 1_500_000)
            await $0.send(7)
        }
        await room.expectDelivery(of: 8)
    }

    @Test("the sender may leave the room before its join arrives")
    func briefVisit() async throws {
        let room: DeliveryFixture = try await laggingRecipient("delay 400ms")
        try await room.sender.start {
            try await $0.session.join()
            await $0.send(2)
            try await $0.host.node.room?.leave()
        }
        await room.expectDelivery(of: 2)
    }

    @Test("the join may be queued behind a backlog of writes")
    func logBacklog() async throws {
        let room: DeliveryFixture = try await laggingRecipient("delay 1ms rate 2Mbit/s")
        try await room.sender.start {
            let values: Values = try #require(await $0.host.node.room).shared.values
            for _ in 0..<48 { try await values.set("filler", to: Array(Data(count: 15_000))) }
            try await $0.session.join()
            await $0.send(10)
        }
        await room.expectDelivery(of: 10, within: 300)
    }

    @Test("a targeted message survives a state request to a new provider")
    func providerChanges() async throws {
        let room: DeliveryFixture = try await .init(.session, leaderJoins: true)
        // The recipient is the lead and the first provider; the room's leader is the newcomer.
        let (newcomer, successor) = (try await room.leader.id(), try await room.sender.id())
        let lead: ParticipantID = try await room.recipient.id()
        await room.sender.session.provideState { [] }
        try await room.sender.start {
            try await $0.session.send([0, 0], to: .only([newcomer, lead]))
            try await $0.session.send([1, 0])
        }
        try await room.recipient.start { try await $0.session.giveLead(to: successor) }
        await room.advance(1)
        try await room.leader.start {
            let state = try await $0.session.state()
            #expect(state.from?.participantID == successor)
            await $0.read()
        }
        await room.advance(2)
        #expect(room.leader.numbers == [0])
    }

    @Test("a state request keeps a broadcast that the provider missed")
    func providerMissesOne() async throws {
        let room: DeliveryFixture = try await .init(.session, leaderJoins: true)
        await room.recipient.session.provideState { [] }
        try await room.recipient.start { await $0.read() }
        try room.setLink("down", from: room.sender, to: room.recipient)
        try await room.sender.host.run { [session = room.sender.session] in
            try? await session.send([0, 0], deadline: .milliseconds(30))
        }
        try room.setLink("delay 1ms", from: room.sender, to: room.recipient)
        try await room.sender.start { try await $0.session.send([1, 0]) }
        await room.advance(1)
        try await room.leader.start {
            _ = try await $0.session.state()
            await $0.read()
        }
        await room.advance(2)
        #expect(room.recipient.numbers == [1])
        #expect(room.leader.numbers == [0])
    }

    @Test("a state request keeps a message addressed only to the newcomer")
    func privateMessageSurvivesState() async throws {
        let room: DeliveryFixture = try await .init(.session, leaderJoins: true)
        let newcomer: ParticipantID = try await room.sender.id()
        try await room.recipient.start { await $0.session.provideState { [1] } }
        try await room.leader.start { try await $0.session.send([7, 0], to: .only([newcomer])) }
        await room.advance(1)
        try await room.sender.start {
            _ = try await $0.session.state()
            await $0.read()
        }
        await room.advance(5)
        #expect(room.sender.numbers == [7])
    }
}
