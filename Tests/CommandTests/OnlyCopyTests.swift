import Foundation
import Huddle
import HuddleClient
import HuddleControl
import HuddleSQLite
import Testing

private struct Total: ReplicableState {
    var sum = 0
    mutating func apply(_ number: Int) { sum += number }
}

@Suite("No everyday command destroys or hides the only copy", .sideBySide, .serialized)
struct OnlyCopyTests {
    private static let up = "huddle up --detach --loopback"

    /// Leaves the room, and returns the command that the message names.
    private func leave(_ home: Home) throws -> String {
        let message = try home.shell("huddle leave")
        let path = try #require(message.firstMatch(of: /stay in '(.*)'/)).1
        #expect(FileManager.default.fileExists(atPath: String(path)))
        return String(try #require(message.firstMatch(of: /run '(huddle recover .*)'/)).1)
    }

    @Test("the values of a lone room come back by the command that 'leave' names")
    func loneRoom() throws {
        let room = try Household(["ada"])
        var commands: [String] = []
        for text in ["first", "second"] {
            try room[0].shell("huddle values set thesis \(text)")
            commands.append(try leave(room[0]))
            try room[0].shell("huddle down; \(Self.up) --room den; ! huddle values get thesis")
        }
        #expect(try room[0].shell("huddle recover | grep -c ' den '") == "2\n")
        let busy = try room[0].run("recover", "den")
        #expect(busy.code == 1 && busy.errors.contains("--no-room"))
        #expect(try room[0].run("recover", "attic").code == 2)

        // The room that a plain start creates gives way.
        try room[0].shell("huddle leave; huddle down; \(Self.up); \(commands[0])")
        #expect(try room[0].shell("huddle values get thesis") == "first\n")
        try room[0].shell("huddle down; \(Self.up) --no-room; \(commands[1])")
        try room.kill()
        try room.start()
        #expect(try room[0].shell("huddle values get thesis") == "second\n")
        #expect(try room[0].run("status", "--json").json["admitsAnyKey"] == nil)

        let guest = try Home()
        defer { guest.remove() }
        try guest.shell("\(Self.up); huddle join '\(room.link())'")
        #expect(try guest.shell("huddle values get thesis") == "second\n")
    }

    @Test("an unused room leaves nothing behind, and a kept one has lost its secret")
    func files() throws {
        let room = try Household(["ada"])
        try room[0].shell("huddle lock job -- true; huddle chat hello || [ $? = 4 ]")
        #expect(try room[0].shell("huddle leave >/dev/null; ls state/huddle/rooms") == "")
        try room[0].shell(
            """
            huddle down; \(Self.up); huddle values set topic tea
            secret=$(od -An -tx1 -j48 -N32 state/huddle/rooms/*.room | tr -d ' \\n'); [ ${#secret} = 64 ]
            huddle leave
            ! cat state/huddle/rooms/* | od -An -tx1 -v | tr -d ' \\n' | grep -q $secret
            """
        )
    }

    @Test("a node without a database keeps the one of its earlier runs")
    func ephemeralRun() throws {
        let room = try Household(["ada"])
        try room[0].shell("huddle values set topic tea; huddle down; \(Self.up) --ephemeral")
        let command = try leave(room[0])
        #expect(try room[0].run("recover", "den").errors.contains("without --ephemeral"))
        try room[0].shell("huddle down; \(Self.up); \(command)")
        #expect(try room[0].shell("huddle values get topic") == "tea\n")
    }

    @Test(
        "a room whose other members are gone is recovered, and can still return to them",
        arguments: [[], ["--server"]]
    )
    func sharedRoom(options: [String]) throws {
        let room = try Household(["ada", "bob"], roomOptions: options)
        try room[0].shell("huddle values set topic tea")
        try room[1].shell("huddle values get topic; huddle down")
        try room[0].shell("huddle down")
        try room[1].shell(Self.up)
        try room[1].shell("\(try leave(room[1])); huddle values set other milk")
        try room[1].shell("huddle down; \(Self.up); huddle lock job --timeout 20s -- true")
        #expect(try room[1].shell("huddle values get topic") == "tea\n")

        try room[0].shell(Self.up)
        try room[1].shell("huddle down; \(Self.up) --no-room; huddle join '\(room.link())'")
        try room[0].eventually("huddle values get other | grep -x milk")
    }

    @Test("a library node keeps a state machine and a log that it alone has")
    func library() async throws {
        let home = try Home()
        defer { home.remove() }
        var configuration = NodeConfiguration(name: "ada", places: Places(below: home.folder))
        configuration.reach = .loopback
        configuration.useSQLite()
        let node = try await Node.start(configuration)
        let room = try await node.createRoom(named: "den")
        try await room.standingSession("total").replicate(Total()).submit(7)
        _ = try await room.standingSession("diary").log.append([1])
        try await room.leave()

        let recovered = try await node.recover(#require(await node.keptRooms.first))
        let total = try await recovered.standingSession("total").replicate(Total())
        #expect(try await total.current().sum == 7)
        #expect(try await recovered.standingSession("diary").log.entries.map(\.payload) == [[1]])
        await node.stop()
    }

    @Test("the same start command returns to the room, whose locks are granted once")
    func sameStartCommand() throws {
        let room = try Household(["ada", "bob"])
        try room[0].shell("huddle values set topic tea; huddle down")
        let holder = try room[1].startShell(
            "exec huddle lock backup -- sh -c 'echo started; exec sleep 600'"
        )
        defer { holder.signal(SIGTERM) }
        #expect(holder.outputLine() == "started")
        #expect(try room[0].shell("\(Self.up) --room den").contains("resumed room den"))
        #expect(try room[0].run("lock", "backup", "--timeout", "1s", "--", "true").code == 4)
        try room[0].eventually("huddle values get topic | grep -x tea")
    }

    @Test("'room.create' returns to the stored room, and refuses one that goes on elsewhere")
    func createThroughSocket() throws {
        let room = try Household(["ada", "bob"])
        try room[1].shell("huddle values set topic tea; huddle down; \(Self.up) --no-room")
        let client = try ControlClient(path: room[1].socket)
        try client.ask(.createRoom(name: "den"))
        try room[1].eventually("huddle values get topic | grep -x tea")
        try room[1].shell("huddle leave")
        let failure = #expect(throws: ControlFailure.self) {
            try client.ask(.createRoom(name: "den"))
        }
        #expect(failure?.message.contains("has left the room") == true)
        try client.ask(.createRoom(name: "attic"))
    }
}
