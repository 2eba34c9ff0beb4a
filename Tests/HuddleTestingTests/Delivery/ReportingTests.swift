import GroupActivities
import Huddle
import HuddleTesting
import Testing

@MainActor
@Suite("Delivery reports and counters") struct ReportingTests {
    @Test("a blocked send names its recipient, and keeps waiting") func backPressure() async throws
    {
        let room = try await DeliveryFixture(.session)
        let events = await room.sender.session.backPressure
        try await room.sender.start { await $0.send(8, size: 250_000, on: "bulk") }
        await room.advance(45)
        let event = try await room.sender.host.run { await events.first { _ in true } }
        #expect(event?.participant == (try await room.recipient.id()))
        #expect(event?.channel == "bulk" && room.sender.pendingSends == 1)

        try await room.recipient.start { await $0.read(on: "bulk") }
        await room.expectDelivery(of: 8)
        let counts = await room.recipient.host.node.messageStatistics
        #expect(counts.admitted == 8 && counts.bufferedBytes == 0)
    }

    @Test("the refusal of an accepted send is reported and counted") func refusal() async throws {
        let room = try await DeliveryFixture(.session)
        let (session, recipient) = (room.sender.session, try await room.recipient.id())
        try room.setLink("delay 100ms", from: room.sender, to: room.recipient)
        try await room.sender.start { await $0.post(3) }
        try await room.recipient.start { try await $0.leave() }
        await room.advance(3)
        let failure = try await room.sender.host.run {
            await session.deliveryFailures.first { _ in true }
        }
        #expect(failure == .notDelivered([recipient: .left]))
        #expect(await room.sender.host.node.messageStatistics.undelivered == 3)
        #expect(await room.recipient.host.node.messageStatistics.refused == 3)
    }

    @Test("an accepted send that is unfinished when its node ends is reported") func abandoned()
        async throws
    {
        let room = try await DeliveryFixture(.session)
        let failures = await room.sender.session.deliveryFailures
        try room.setLink("down", from: room.sender, to: room.recipient)
        try await room.sender.start { await $0.post(1) }
        await room.simulation.advance(by: .milliseconds(100))
        await room.sender.host.kill()
        let reported = try await room.recipient.host.run { await failures.reduce([]) { $0 + [$1] } }
        #expect(reported == [.sessionInvalidated])
    }

    @Test("a message names a sender that has left the room") func sender() async throws {
        let room = try await DeliveryFixture(.session)
        try await room.sender.start {
            await $0.post(1)
            try await $0.host.node.room?.leave()
        }
        await room.advance(40)
        let session = room.recipient.session
        let message = try await room.recipient.host.run {
            await session.messages().first { _ in true }
        }
        #expect(message?.sender.name == "sender")
    }

    private struct Score<Value: Codable & Sendable>: Codable, CustomMessageIdentifiable {
        static var messageIdentifier: String { "score" }
        let value: Value
    }

    @Test("a message that does not decode is reported and skipped") func undecodable() async throws
    {
        let room = try await DeliveryFixture(.messenger)
        let messenger = try #require(room.recipient.messenger)
        try await room.sender.start {
            try await $0.messenger?.send(Score(value: "seven"))
            try await $0.messenger?.send(Score(value: 8))
        }
        let (score, failure) = try await room.recipient.host.run {
            await (
                messenger.messages(of: Score<Int>.self).first { _ in true },
                messenger.decodingFailures.first { _ in true }
            )
        }
        await room.advance(1)
        #expect(score?.0.value == 8)
        #expect(failure?.source.name == "sender" && failure?.error is DecodingError)
        #expect(messenger.statistics.undecodable == 1)
        #expect(await room.recipient.host.node.messageStatistics.undecodable == 1)
    }
}
