import Huddle
import HuddleTesting
import Testing

@Suite("The host, link statistics and the shared clock")
@MainActor
struct RoomInstrumentTests {
    @Test("all survivors agree on the next host, and the sequence ends with the session")
    func host() async throws {
        let room = try await TestRoom(of: 3)
        let readers = [await room.sessions[1].hostChanges(), await room.sessions[2].hostChanges()]
        await room.members[0].kill()
        await room.advance(0.5)
        let changes = readers.map { $0.drain() }
        #expect(changes.map { $0.map(\.host?.name) } == [["m0", "m1"], ["m0", "m1"]])
        #expect(changes.map { $0.map(\.isLocal) } == [[false, true], [false, false]])
        #expect(await room.sessions[2].host?.name == "m1")
        try await room.run(as: 1) { session in
            try await session.end()
            for await change in readers[0] { #expect(change.host == nil) }
        }
    }

    @Test("each side of a partition has a host, and one remains afterward", arguments: [0, 2])
    func hostsInPartition(cutOff: Int) async throws {
        let room = try await TestRoom(of: 3)
        let reader = await room.sessions[cutOff].hostChanges()
        await room.cutOff(cutOff)
        #expect(reader.drain().map(\.host?.name) == (cutOff == 0 ? ["m0"] : ["m0", "m2"]))
        #expect(await room.sessions[1].host?.name == (cutOff == 0 ? "m1" : "m0"))
        try await room.heal()
        for session in room.sessions {
            #expect(await session.host?.name == (cutOff == 0 ? "m1" : "m0"))
        }
    }

    @Test("link statistics follow the network")
    func links() async throws {
        let room = try await TestRoom(of: 3)
        let (near, far) = (room.members[1], room.members[2])
        room.network.set(
            try LinkConditions(parsing: "delay 35ms loss 20%"),
            from: room.members[0],
            to: far
        )
        for _ in 0..<1000 {
            try room.sessions[0].post([0], mode: .unreliable)
            await room.advance(0.01)
        }
        let links = await room.rooms[0].links
        try #require(links.map(\.node) == [near.node.id, far.node.id])
        let times = try links.map { try #require($0.roundTrip) / .milliseconds(1) }
        #expect(abs(times[0] - 10) < 2 && abs(times[1] - 40) < 4)
        #expect(links[0].loss == 0 && abs(links[1].loss - 0.2) < 0.06)
        #expect(try #require(links[0].jitter) < .milliseconds(2))
        guard case .direct = links[1].path else { throw CancellationError() }

        await far.kill()
        await room.advance(15)
        let silent = try #require(await room.rooms[0].links.last)
        #expect(silent.roundTrip == nil && silent.loss > 0.9)
    }

    @Test("clocks agree within their error bounds on an asymmetric link")
    func clock() async throws {
        let room = try await TestRoom(of: 3)
        room.network.set(
            try LinkConditions(parsing: "delay 30ms"),
            from: room.members[0],
            to: room.members[2]
        )
        var clocks: [RoomClock] = []
        for index in 0..<3 {
            clocks.append(
                try await room.run(as: index) { _ in try await room.rooms[index].clock() }
            )
        }
        let start = try #require(clocks[0].now)
        await room.advance(20)
        let readings = try clocks.map { try #require($0.now) }
        #expect(abs((readings[0].time - start.time) / .seconds(1) - 20) < 0.01)
        for reading in readings {
            let error = max(reading.time - readings[0].time, readings[0].time - reading.time)
            #expect(error <= reading.errorBound && reading.errorBound < .milliseconds(25))
        }
        try await room.run(as: 2) { _ in try await room.rooms[2].leave() }
        #expect(clocks[2].now == nil)
    }
}
