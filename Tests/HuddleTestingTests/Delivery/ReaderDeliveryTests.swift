import GroupActivities
import Huddle
import HuddleTesting
import Testing

@MainActor
@Suite("Delivery to late and replaced readers")
struct ReaderDeliveryTests {
    @Test("no channel name is reserved")
    func channelNames() async throws {
        let room: DeliveryFixture = try await .init(.session)
        for suffix in ["state", "receipts", "moves", "notice", "latest.x"] {
            try await room.recipient.start { await $0.read(on: "huddle.\(suffix)") }
            try await room.sender.host.run { await room.sender.send(1, on: "huddle.\(suffix)") }
        }
        await room.expectDelivery(of: 5)
    }

    @Test(
        "a new reader starts at the first message not yet taken",
        arguments: MessagingAPI.allCases
    )
    func successiveReaders(api: MessagingAPI) async throws {
        let room: DeliveryFixture = try await .init(api)
        try await room.sender.start { await $0.post(30) }
        try await room.recipient.start { for _ in 0..<6 { await $0.read(limit: 5, pause: 10) } }
        await room.expectDelivery(of: 30)
    }

    @Test("a cancelled reader takes nothing more", arguments: MessagingAPI.allCases)
    func cancelledReader(api: MessagingAPI) async throws {
        let room: DeliveryFixture = try await .init(api)
        let reader: Task<Void, Never> = try await room.recipient.start {
            await $0.read(pause: 5000)
        }
        try await room.sender.start { await $0.send(10) }
        await room.advance(1)
        try await room.recipient.start { _ in reader.cancel() }
        await room.advance(1)
        #expect(room.recipient.numbers == [0])
        try await room.recipient.start { await $0.read() }
        await room.expectDelivery(of: 10)
    }

    @Test(
        "nothing is discarded for 10 s without a reader",
        arguments: MessagingAPI.allCases,
        [false, true]
    )
    func shortGap(api: MessagingAPI, wasRead: Bool) async throws {
        let room: DeliveryFixture = try await .init(api)
        try await room.recipient.start {
            _ = $0.messenger
            if wasRead { await $0.read(limit: 1) }
            await $0.sleep(milliseconds: 9000)
            await $0.read()
        }
        try await room.sender.start { await $0.post(300) }
        await room.expectDelivery(of: 300)
    }

    @Test("a type that never had a subscriber keeps its newest 256 messages")
    func neverSubscribed() async throws {
        let room: DeliveryFixture = try await .init(.messenger)
        try await room.recipient.start { _ = $0.messenger }
        try await room.sender.start { await $0.post(280) }
        await room.advance(12)
        #expect(room.recipient.messenger?.statistics.unclaimed == 24)
        try await room.recipient.start { await $0.read() }
        await room.advance(1)
        #expect(room.recipient.numbers == Array(24..<280))
    }

    @Test("an abandoned channel or type keeps its newest 8 MiB", arguments: MessagingAPI.allCases)
    func abandoned(api: MessagingAPI) async throws {
        let room: DeliveryFixture = try await .init(api)
        try await room.recipient.start { await $0.read(limit: 1) }
        try await room.sender.start { await $0.send(40, size: 250_000) }
        await room.advance(15)
        #expect(room.sender.succeeded.count == 40)
        try await room.recipient.start { await $0.read() }
        await room.advance(1)
        // 8 MiB holds 33 of these messages.
        #expect(room.recipient.numbers == [0] + Array(7..<40))
    }

    @Test("credit is 1 MiB without a reader and at most 8 MiB with one")
    func credit() async throws {
        let room: DeliveryFixture = try await .init(.session)
        try await room.sender.start { await $0.send(40, size: 250_000) }
        // `Session.send` waits even beyond the messenger's 30 s limit.
        await room.advance(35)
        #expect((4...5).contains(room.sender.succeeded.count))
        try await room.recipient.start {
            await $0.read(limit: 1, pause: 4000)
            await $0.read()
        }
        await room.advance(3)
        #expect((6...35).contains(room.sender.succeeded.count))
        await room.expectDelivery(of: 40)
    }

    @Test(
        "a send that is cancelled on its way reports an unknown outcome and still arrives",
        arguments: [SendConfirmation.delivered, .processed]
    )
    func cancelledSend(confirm: SendConfirmation) async throws {
        let room: DeliveryFixture = try await .init(.session)
        try room.setLink("delay 100ms", from: room.sender, to: room.recipient)
        try await room.sender.start { sender in
            let send: Task<Void, Never> = Task {
                await sender.send(1, size: 100_000, confirm: confirm)
            }
            await sender.sleep(milliseconds: 10)
            #expect(sender.pendingSends == 1)
            send.cancel()
            await sender.sleep(milliseconds: 10)
            #expect(sender.pendingSends == 0)
            await sender.send(1)
        }
        try await room.recipient.start { await $0.read() }
        await room.advance(10)
        let recipient: ParticipantID = try await room.recipient.id()
        #expect(room.sender.errors == [0: .deadlineExceeded(undelivered: [recipient])])
        #expect(room.sender.succeeded == [1])
        #expect(room.recipient.numbers == [0, 1])
    }
}
