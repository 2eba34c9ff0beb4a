import Huddle
import HuddleTesting
import Testing

@Suite("Cancellation and stopping")
@MainActor
struct CancellationTests {
    @Test("a cancelled wait for a receipt names who may still read the message")
    func receipt() async throws {
        let room = try await TestRoom(of: 2)
        let other = try #require(await room.sessions[1].localParticipant).participantID
        let send = try await room.start(as: 0) { try await $0.send([1], confirm: .processed) }
        await room.advance(1)
        send.cancel()
        await #expect(throws: MessengerError.deadlineExceeded(undelivered: [other])) {
            try await room.result(of: send)
        }
    }

    @Test("a call that starts in a cancelled task has no effect")
    func beforehand() async throws {
        let room = try await TestRoom(of: 2)
        let reader = await room.sessions[0].messages()
        let task = try await room.start(as: 1) { session in
            withUnsafeCurrentTask { $0?.cancel() }
            await #expect(throws: MessengerError.cancelled) { try await session.send([1]) }
            return await #expect(throws: HuddleError.self) { try await session.log.append([1]) }
        }
        let error = try #require(try await room.result(of: task))
        #expect(error.kind == .cancelled && !error.mayTakeEffect)
        await room.advance(1)
        #expect(reader.drain().isEmpty)
    }

    @Test("a write that is cancelled on its way says that it may take effect")
    func inFlight() async throws {
        let room = try await TestRoom(of: 2)
        let write = try await room.start(as: 1) { try await $0.log.append([1]) }
        await room.advance(0.002)
        write.cancel()
        let error = await #expect(throws: HuddleError.self) { try await room.result(of: write) }
        #expect(error?.kind == .cancelled && error?.mayTakeEffect == true)
    }

    @Test("every stop waits for the accepted messages, even in a cancelled task")
    func stop() async throws {
        let room = try await TestRoom(of: 2)
        let reader = await room.sessions[0].messages()
        let filler = [UInt8](repeating: 0, count: 20_000)
        for number in UInt8(0)..<40 { try room.sessions[1].post([number] + filler) }
        var stops: [Task<Duration, any Error>] = []
        for _ in 0..<2 {
            let stop = try await room.start(as: 1) { session in
                withUnsafeCurrentTask { $0?.cancel() }
                await session.node.stop()
                return room.simulation.elapsed
            }
            stops.append(stop)
        }
        #expect(try await room.result(of: stops[0]) == room.result(of: stops[1]))
        await room.advance(1)
        #expect((reader.drain() + reader.drain()).map(\.payload[0]) == Array(0..<40))
        #expect(await room.sessions[0].participants.count == 1)
    }

    @Test("a cancelled join makes way for the next one at once")
    func join() async throws {
        let room = try await TestRoom(of: 2)
        let link = try await room.run(as: 0) { _ in try await room.rooms[0].invite(uses: 2).link }
        try await room.run(as: 1) { _ in try await room.rooms[1].leave() }
        room.network.partition([room.members[1]])
        let attempt = try await room.start(as: 1) { try await $0.node.join(Invitation(link)) }
        await room.advance(0.3)
        attempt.cancel()
        await #expect(throws: JoinError.cancelled) { try await room.result(of: attempt) }
        room.network.heal()
        try await room.run(as: 1) { _ = try await $0.node.join(Invitation(link)) }
        #expect(await room.members[1].node.room != nil)
    }
}
