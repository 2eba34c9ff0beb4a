import Huddle
import HuddleTesting
import Testing

@Suite("Delivery to participants that join or return")
@MainActor
struct CatchUpTests {
    @Test("a broadcast reaches a participant that announced its join in another session")
    func causality() async throws {
        let room = try await TestRoom(of: 3)
        room.network.set(loss: 0.1, delay: .milliseconds(5))
        let announcements = await room.sessions[1].messages()
        for round in UInt8(0)..<30 {
            let name = "round \(round)"
            let host = try await room.run(as: 1) { _ in
                try await room.rooms[1].standingSession(name)
            }
            try await room.start(as: 1) { _ in
                for await _ in announcements.prefix(1) { try await host.send([round]) }
            }
            let answer = try await room.run(as: 2) { lobby -> [UInt8]? in
                let inbox = try await room.rooms[2].standingSession(name).messages()
                try await lobby.send([round])
                for await message in inbox { return message.payload }
                return nil
            }
            #expect(answer == [round])
            try await room.run(as: 1) { _ in try await host.end() }
        }
    }

    @Test("only an outage beyond the grace period is reported as a gap", arguments: [10.0, 45])
    func gap(outage: Double) async throws {
        let room = try await TestRoom(of: 3)
        let (events, reader) = (await room.sessions[2].events, await room.sessions[2].messages())
        room.network.partition([room.members[2]])
        await room.advance(outage - 1)
        try room.sessions[0].post([1])
        await room.advance(1)
        room.network.heal()
        await room.advance(20)
        #expect(Array(events.drain().dropFirst()) == (outage > 30 ? [.away, .back] : []))
        #expect(reader.drain().count == (outage > 30 ? 0 : 1))
    }

    @Test("a late joiner gets every latest value, at the limits", arguments: [0, 0.1])
    func latestForLateJoiner(loss: Double) async throws {
        let room = try await TestRoom(of: 1)
        try await room.run(as: 0) { session in
            for index in 0...255 {
                try await session.latest("\(index)").set(
                    Array(repeating: UInt8(index), count: 8192)
                )
            }
        }
        room.network.set(loss: loss, delay: .milliseconds(5))
        let guest = try await room.simulation.participant("guest")
        let session = try await guest.run {
            try await #require(await guest.node.room).standingSession("test")
        }
        await room.advance(20)
        var last: [UInt8?] = []
        for index in 0...255 { last.append(await session.latest("\(index)").all.first?.value.last) }
        #expect(last == Array(0...255))
    }

    @Test("latest values cross after a long partition", arguments: [31.0, 35, 50], [1, 2])
    func latestAfterMerge(outage: Double, seed: UInt64) async throws {
        let room = try await TestRoom(of: 4, seed: seed)
        room.network.partition(Array(room.members.suffix(2)))
        await room.advance(1)
        for index in 0..<4 {
            try await room.run(as: index) { try await $0.latest("name").set([UInt8(index)]) }
        }
        await room.advance(outage)
        room.network.heal()
        await room.advance(20)
        for index in UInt8(0)..<4 {
            let values = await room.sessions[Int(index)].latest("name").all.map(\.value[0])
            #expect(values.sorted() == (0..<4).filter { $0 != index })
        }
    }

    @Test("a participant that was dropped before it saw its own join gets the latest values")
    func latestAfterUnseenJoin() async throws {
        let room = try await TestRoom(of: 3, isDurable: true)
        room.network.set(delay: .milliseconds(30))
        for index in 0...1 {
            try await room.run(as: index) { _ in
                try await room.rooms[index].standingSession("other").latest("name").set([7])
            }
        }
        await room.advance(1)
        // Each attempt has the same participant ID, so the last one brings the dropped one back.
        let joining = try await room.start(as: 2) { _ in
            while true {
                if let session = try? await room.rooms[2].standingSession("other") {
                    return session
                }
                try await room.simulation.clock.sleep(for: .milliseconds(10))
            }
        }
        await room.advance(0.04)
        room.network.partition([room.members[2]])
        await room.advance(32)
        room.network.heal()
        await room.advance(20)
        let session = try await room.run(as: 2) { _ in try await joining.value }
        #expect(await session.latest("name").all.map(\.value) == [[7], [7]])
    }

    @Test("one-off channel names do not use up the connection")
    func oneOffChannels() async throws {
        let room = try await TestRoom(of: 2)
        for batch in 0..<50 {
            let names = (0..<100).map { "reply \(batch) \($0)" }
            var readers: [MailboxSequence<Message>] = []
            for name in names { readers.append(await room.sessions[1].messages(on: name)) }
            for name in names { try room.sessions[0].post([1], on: name) }
            await room.advance(0.5)
            try #require(readers.allSatisfy { $0.drain().count == 1 }, "batch \(batch)")
        }
        try await room.run(as: 0) { _ in try await room.rooms[0].shared.send([1], on: "new") }
        #expect(await room.sessions[0].deliveryFailures.drain().isEmpty)
    }
}
