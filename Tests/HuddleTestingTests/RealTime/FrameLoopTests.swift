import Huddle
import HuddleTesting
import Testing

@Suite("Typed channels, posting and draining")
@MainActor
struct FrameLoopTests {
    struct Move: Codable, Equatable {
        let x: Int
        let label: String
    }

    @Test("values arrive with their sender", arguments: [DeliveryMode.reliable, .unreliable])
    func typed(mode: DeliveryMode) async throws {
        let room = try await TestRoom(of: 3)
        let channels = room.sessions.map { $0.channel("moves", of: Move.self, mode: mode) }
        let readers = [await channels[1].messages(), await channels[2].messages()]
        #expect(readers[0].drain().isEmpty)
        let second = try #require(await room.sessions[1].localParticipant).participantID
        try await room.run(as: 0) { _ in try await channels[0].send(Move(x: 1, label: "all")) }
        await room.advance(0.1)
        try channels[0].post(Move(x: 2, label: "one"), to: .only([second]))
        await room.advance(0.1)
        let read = readers[0].drain()
        #expect(read.map(\.value) == [Move(x: 1, label: "all"), Move(x: 2, label: "one")])
        #expect(read.map(\.sender.name) == ["m0", "m0"])
        #expect(readers[1].drain().map(\.value.x) == [1])
        #expect(readers[0].drain().isEmpty)
    }

    @Test("a message of another type is skipped and counted")
    func undecodable() async throws {
        let room = try await TestRoom(of: 2)
        let reader = await room.sessions[1].channel("c", of: Int.self).messages()
        try room.sessions[0].post([0xff], on: "c")
        try room.sessions[0].channel("c", of: Int.self).post(1)
        try room.sessions[0].channel("c", of: String.self).post("two")
        try room.sessions[0].channel("c", of: Int.self).post(3)
        await room.advance(1)
        #expect(reader.drain().map(\.value) == [1, 3])
        await room.advance(1)
        #expect(await room.members[1].node.messageStatistics.undecodable == 2)
    }

    @Test("draining counts as processing")
    func receipt() async throws {
        let room = try await TestRoom(of: 2)
        let reader = await room.sessions[1].messages()
        let send = try await room.start(as: 0) { try await $0.send([7], confirm: .processed) }
        await room.advance(1)
        #expect(reader.drain().map(\.payload) == [[7]])
        try await room.result(of: send)
    }

    @Test("a crashed participant delays no post, and the failure is reported")
    func absentRecipient() async throws {
        let room = try await TestRoom(of: 3)
        let reader = await room.sessions[1].messages()
        let failures = await room.sessions[0].deliveryFailures
        let gone = try #require(await room.sessions[2].localParticipant).participantID
        await room.members[2].kill()
        for number in UInt8(0)..<100 {
            try room.sessions[0].post([number] + [UInt8](repeating: 0, count: 100_000))
            await room.advance(0.2)
            #expect(reader.drain().map(\.payload[0]) == [number])
        }
        await room.advance(40)
        let reported = failures.drain()
        #expect(!reported.isEmpty)
        for failure in reported {
            guard case .notDelivered(let missed) = failure else { throw failure }
            #expect(Array(missed.keys) == [gone])
        }
    }

    @Test("a full queue is reported at once, affects one channel, and loses nothing")
    func fullQueue() async throws {
        let room = try await TestRoom(of: 2)
        let filler = [UInt8](repeating: 0, count: 100_000)
        var accepted: UInt8 = 0
        await #expect(throws: PostError.queueFull) {
            while accepted < 100 {
                try room.sessions[0].post([accepted] + filler, on: "unread")
                accepted += 1
                await room.advance(0.1)
            }
        }
        let other = await room.sessions[1].messages(on: "other")
        try room.sessions[0].post([1], on: "other")
        await room.advance(1)
        #expect(other.drain().count == 1)

        let reader = await room.sessions[1].messages(on: "unread")
        var read: [UInt8] = []
        for _ in 0..<20 {
            await room.advance(0.2)
            read += reader.drain().map(\.payload[0])
        }
        #expect(read == Array(0..<accepted))
        try room.sessions[0].post(filler, on: "unread")
    }

    @Test("a post that cannot be sent is rejected")
    func rejected() async throws {
        let room = try await TestRoom(of: 2)
        let session = room.sessions[1]
        #expect(throws: PostError.rejected(.tooLarge(size: 16_385, limit: 16_384))) {
            try session.post([UInt8](repeating: 0, count: 16_385), mode: .unreliable)
        }
        #expect(throws: PostError.rejected(.badChannel(limit: 239))) {
            try session.post([], on: String(repeating: "c", count: 240))
        }
        let reader = await room.sessions[0].messages(mode: .unreliable)
        try session.post([UInt8](repeating: 0, count: 16_384), mode: .unreliable)
        await room.advance(1)
        #expect(reader.drain().map(\.payload.count) == [16_384])
        try await room.run(as: 1) { try await $0.leave() }
        #expect(throws: PostError.rejected(.sessionInvalidated)) { try session.post([1]) }
    }
}
