import GroupActivities
import Huddle
import HuddleTesting
import Testing

/// Members 3 and 4 of five are cut off, briefly or for longer than the grace period.
@Suite("What goes on without a majority")
@MainActor
struct MinoritySideTests {
    private func splitRoom(for seconds: Double) async throws -> TestRoom {
        let room = try await TestRoom(of: 5)
        await room.cutOff(3, 4, waiting: seconds)
        let view = try #require(await room.rooms[4].view)
        try #require(view.isUsable && !view.isPrimary && view.suspension != nil)
        return room
    }

    @Test("messages, latest values, presence and a late joiner's state", arguments: [3.0, 45])
    func talking(seconds: Double) async throws {
        let room = try await splitRoom(for: seconds)
        #expect(await room.rooms[4].members.filter(\.isPresent).map(\.name) == ["m3", "m4"])
        let reader = await room.sessions[4].messages()
        try await room.run(as: 3) { session in
            try session.post([1])
            try await session.latest("cursor").set([2])
            await session.provideState { [3] }
        }
        await room.advance(1)
        #expect(reader.drain().map(\.payload) == [[1]])
        #expect(await room.sessions[4].latest("cursor").all.map(\.value) == [[2]])
        #expect(await room.sessions[4].host?.name == "m3")
        #expect(try await room.run(as: 4) { try await $0.state().bytes } == [3])
    }

    @Test("a SharePlay program stays eligible while its side elects a leader")
    func eligibility() async throws {
        let room = try await TestRoom(of: 5)
        var diagnoses: [EligibilityDiagnosis?] = []
        let watcher = try await room.start(as: 4) { _ in
            for await diagnosis in room.members[4].conversation.eligibilityChanges() {
                diagnoses.append(diagnosis)
            }
        }
        await room.cutOff(3, 4)
        try await room.heal()
        watcher.cancel()
        #expect(diagnoses == [nil])
    }

    @Test("a guest joins the room and a session")
    func joining() async throws {
        let room = try await splitRoom(for: 3)
        for member in room.members.prefix(3) { await member.kill() }
        room.network.heal()
        let guest = try await room.simulation.participant("guest")
        let reader = await room.sessions[4].messages()
        try await guest.run { try await Room.current().standingSession("test").post([1]) }
        await room.advance(1)
        #expect(reader.drain().map(\.sender.name) == ["guest"])
        #expect(await room.rooms[4].view?.isPrimary == false)
    }

    @Test(
        "a SharePlay activity starts, changes, and carries messages and attachments",
        arguments: [3.0, 45]
    )
    func sharePlay(seconds: Double) async throws {
        let room = try await splitRoom(for: seconds)
        let programs = ["m3", "m4"].map { Program($0, room.simulation.clock) }
        try await room.run(as: 3) { _ in programs[0].begin() }
        try await room.run(as: 4) { _ in
            programs[1].begin()
            _ = try await Canvas().activate()
        }
        await room.advance(1)
        let sessions = try programs.map { try #require($0.session) }
        #expect(sessions.map(\.activeParticipants.count) == [2, 2])

        let journals = sessions.map { GroupSessionJournal(session: $0) }
        try await room.run(as: 3) { _ in
            sessions[0].activity = Canvas(title: "plan")
            try await programs[0].messenger?.send(Stroke(number: 1))
            _ = try await journals[0].add(Data([1, 2, 3]))
        }
        await room.advance(1)
        let loaded = try await room.run(as: 4) { _ -> Data? in
            for await attachments in journals[1].attachments {
                if let first = attachments.first { return try await first.load(Data.self) }
            }
            return nil
        }
        #expect(loaded == Data([1, 2, 3]))
        #expect(programs[1].reliable == [Stroke(number: 1)])
        #expect(sessions[1].activity.title == "plan")
    }
}
