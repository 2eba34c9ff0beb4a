import GroupActivities
import Huddle
import HuddleTesting
import Testing

@MainActor
@Suite("Messenger delivery with one stalled participant")
struct StalledDeliveryTests {
    /// Returns a fixture whose recipient is reading, and the ID of the leader, which is not.
    private func threeParticipants() async throws -> (DeliveryFixture, ParticipantID) {
        let room: DeliveryFixture = try await .init(.messenger, leaderJoins: true)
        try await room.recipient.start { await $0.read() }
        return (room, try await room.leader.id())
    }

    @Test("a participant without a messenger is skipped after 30 s")
    func noMessenger() async throws {
        let (room, stalled): (DeliveryFixture, ParticipantID) = try await threeParticipants()
        try await room.sender.start { await $0.send(100, size: 16_000) }
        await room.advance(28)
        #expect(room.sender.pendingSends == 1)
        #expect(room.sender.reported == [])
        await room.expectDelivery(of: 100)
        #expect(room.sender.reported == [stalled])

        try await room.leader.start { await $0.read() }
        await room.advance(1)
        try await room.sender.start { await $0.send(1) }
        await room.expectDelivery(of: 101)
        #expect(room.leader.numbers.last == 100, "delivery resumes once the participant reads")
        #expect(room.leader.numbers == Set(room.leader.numbers).sorted())
    }

    @Test("a crashed peer is reported, and no later send throws")
    func crashedPeer() async throws {
        let (room, crashed): (DeliveryFixture, ParticipantID) = try await threeParticipants()
        await room.leader.host.kill()
        try await room.sender.start {
            for _ in 0..<160 {
                await $0.send(1, size: 16_000)
                await $0.sleep(milliseconds: 250)
            }
        }
        await room.advance(3)
        #expect(room.sender.succeeded.count > 1)
        await room.expectDelivery(of: 160, within: 45)
        #expect(room.sender.reported == [crashed])
    }

    @Test("a send that reaches nobody throws", arguments: [false, true])
    func onlyRecipient(crashes: Bool) async throws {
        let room: DeliveryFixture = try await .init(.messenger)
        let stalled: ParticipantID = try await room.recipient.id()
        if crashes { await room.recipient.host.kill() }
        let count: Int = crashes ? 1 : 6
        try await room.sender.start { await $0.send(count, size: 250_000) }
        await room.advance(crashes ? 40 : 65)
        #expect(room.sender.errors[count - 1]?.namedRecipients == [stalled])
    }

    @Test("a completion handler waits for every recipient", arguments: [false, true])
    func completionHandler(crashes: Bool) async throws {
        let (room, stalled): (DeliveryFixture, ParticipantID) = try await threeParticipants()
        if crashes { await room.leader.host.kill() }
        try await room.sender.start { await $0.post(7, size: 250_000) }
        await room.advance(20)
        #expect(room.sender.pendingSends > 0)
        await room.advance(20)
        #expect(room.sender.pendingSends == 0)
        #expect(room.sender.errors[6]?.namedRecipients == [stalled])
        #expect(room.recipient.numbers == Array(0..<7))
    }

    @Test("a very slow reader is never skipped")
    func slowReader() async throws {
        let (room, _): (DeliveryFixture, ParticipantID) = try await threeParticipants()
        // For a minute it takes only tiny messages, which free too little credit for a large one.
        try await room.leader.start {
            await $0.read(limit: 3, pause: 20_000)
            await $0.read()
        }
        try await room.sender.start {
            await $0.send(4)
            await $0.send(36, size: 250_000)
        }
        await room.advance(55)
        #expect(room.sender.pendingSends == 1)
        await room.expectDelivery(of: 40)
        #expect(room.leader.numbers == Array(0..<40))
        #expect(room.sender.reported == [])
    }
}
