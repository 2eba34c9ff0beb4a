import Foundation
import Glibc
import Huddle
import HuddleSQLite
import Testing

@Suite("Stored state", .sideBySide, .serialized)
struct DurabilityTests {
    private func sql(_ statement: String, in home: Home) throws -> String {
        try home.shell(
            "python3 -c 'import sqlite3, sys; print(*sqlite3.connect(sys.argv[1]).execute(sys.argv[2]))' "
                + "\(try home.database) '\(statement)'"
        )
    }

    @Test(
        "acknowledged writes survive the death of all nodes",
        arguments: ["available", "majority"]
    )
    func killAll(policy: String) throws {
        let room = try Household(["ada", "bob", "cy"], roomOptions: ["--policy", policy])
        for round in 0..<3 {
            try room[round].eventually("huddle values set k\(round) v\(round)")
            try room.kill()
            try room.start()
        }
        for home in room.homes {
            try home.eventually("huddle status --json | grep -q '\"viewSize\":3'")
            try home.eventually("huddle values set last yes")
            #expect(
                try home.shell("for k in 0 1 2; do huddle values get k$k; done") == "v0\nv1\nv2\n"
            )
            #expect(try home.run("status").output.contains(" primary\n"))
        }
        #expect(try room[0].shell("stat -c %a state/huddle/rooms/* | sort -u") == "600\n")
        #expect(try sql("PRAGMA journal_mode", in: room[0]) == "('wal',)\n")
    }

    @Test(
        "a node alone keeps its values, unless it is ephemeral",
        arguments: [[], ["--ephemeral"]]
    )
    func alone(options: [String]) throws {
        let room = try Household(["ada"], options: options)
        try room[0].shell("huddle values set topic tea")
        #expect(try room[0].run("down", "--json").json["losesValues"] as? Bool == !options.isEmpty)
        try room.start()
        #expect(
            try room[0].run("values", "get", "topic").output == (options.isEmpty ? "tea\n" : "")
        )
        let files = try room[0].shell("huddle leave >/dev/null; ls state/huddle/rooms")
        #expect(files.isEmpty == !options.isEmpty)
    }

    @Test("commands that put values out of reach say so")
    func warnings() throws {
        let room = try Household(["ada"])
        try room[0].shell("huddle values set topic tea; huddle down")
        #expect(
            try room[0].shell("huddle up --detach --loopback --room attic").contains(
                "previous room den is still stored"
            )
        )
        try room[0].shell(
            """
            huddle down; huddle up --detach --loopback --room den; huddle values get topic
            huddle down; huddle up --detach --loopback --room hall --ephemeral; huddle values set topic tea
            """
        )
        #expect(try room[0].run("leave").output.contains("only this node had are lost"))
    }

    @Test("a damaged database is set aside and restored from a peer", arguments: [false, true])
    func damaged(isWellFormed: Bool) throws {
        let room = try Household(["ada", "bob"])
        try room[1].shell("huddle values set topic unmistakable; huddle down")
        let path = try room[1].database
        try room[1].shell(
            isWellFormed
                ? "LC_ALL=C sed -i s/unmistakable/unmistakeble/g \(path)"
                : "truncate -s 2500 \(path)"
        )
        #expect(try room[1].run("up", "--detach", "--loopback").output.contains("was damaged"))
        try room[1].eventually("huddle values get topic | grep -x unmistakable")
        #expect(FileManager.default.fileExists(atPath: path + ".damaged"))
    }

    @Test("a newer format is refused and left untouched")
    func newer() throws {
        let room = try Household(["ada"])
        try room[0].shell("huddle down")
        _ = try sql("PRAGMA user_version = 2", in: room[0])
        let before = try room[0].shell("sha256sum state/huddle/rooms/*")
        let outcome = try room[0].run("up", "--detach", "--loopback")
        #expect(outcome.code == 2 && outcome.errors.contains("newer version"))
        #expect(try room[0].shell("sha256sum state/huddle/rooms/*") == before)
    }

    @Test("a node whose disk refuses writes acknowledges none, and recovers")
    func failingDisk() throws {
        let room = try Household(["ada"])
        try room[0].shell(
            "trap '' XFSZ; huddle down; huddle up --detach --loopback; huddle values set topic tea"
        )
        let process = try room[0].processID
        try room[0].shell("prlimit --pid \(process) --fsize=1:")
        let refused = try room[0].run("values", "set", "topic", "coffee")
        #expect(refused.code != 0 && refused.errors.contains("cannot be stored"), "\(refused)")
        #expect(try room[0].run("status").output.contains("cannot be stored"))
        try room[0].shell("prlimit --pid \(process) --fsize=unlimited:")
        try room[0].eventually("huddle values set other milk")
        try room.kill()
        try room.start()
        #expect(try room[0].shell("huddle values get other") == "milk\n")
    }

    @Test("an invitation to a stored room keeps what only this node has")
    func invitedBack() throws {
        let room = try Household(["ada", "bob"])
        try room[0].shell("huddle down")
        try room[1].shell(
            "huddle values set topic tea; huddle down; huddle up --detach --loopback --no-room"
        )
        try room[0].shell("huddle up --detach --loopback")
        try room[1].shell("huddle join '\(room.link())'")
        try room[0].eventually("huddle values get topic | grep -x tea")
    }

    @Test("a node that leaves while the others are offline keeps its writes, but not the secret")
    func leavesAlone() throws {
        let room = try Household(["ada", "bob"])
        try room[0].shell("huddle down")
        #expect(
            try room[1].shell("huddle values set topic tea; huddle leave").contains("values stay")
        )
        try room[1].shell("huddle down; huddle up --detach --loopback --no-room")
        try room[0].shell("huddle up --detach --loopback")
        try room[1].shell("huddle join '\(room.link())'")
        try room[0].eventually("huddle values get topic | grep -x tea")
        #expect(try room[1].shell("huddle leave >/dev/null; ls state/huddle/rooms") == "")
    }

    @Test(
        "a program neither votes in a majority room nor acknowledges a write alone",
        arguments: ["available", "majority"]
    )
    func programs(policy: String) async throws {
        let room = try Household(["ada"], roomOptions: ["--policy", policy])
        var programs: [Node] = []
        for _ in 0..<3 { programs.append(try await room[0].program(link: room.link())) }
        let shared = try #require(await programs[2].room?.shared)
        try await shared.join()
        try await shared.values.set("topic", to: Array("tea".utf8))
        for program in programs.prefix(2) { await program.crash() }
        try room[0].eventually("huddle values set other milk")
        try room.kill()
        await #expect(throws: ValueError.self) { try await shared.values.set("topic", to: [1]) }
        await programs[2].crash()
        try room.start()
        try room[0].eventually("huddle values get topic | grep -x tea")
    }

    @Test("a library node with SQLite resumes its values, and says when they are gone")
    func library() async throws {
        let home = try Home()
        defer { home.remove() }
        var configuration = NodeConfiguration(name: "ada", places: Places(below: home.folder))
        configuration.reach = .loopback
        configuration.useSQLite()
        let first = try await Node.start(configuration)
        let session = try await first.createRoom(named: "den", policy: .majority).standingSession(
            "notes"
        )
        try await session.values.set("topic", to: [7])
        await first.stop()
        let second = try await Node.start(configuration)
        let resumed = try await second.resumeRoom()?.standingSession("notes")
        #expect(try await resumed?.values.current("topic")?.bytes == [7])
        #expect(await second.storageWarnings.isEmpty)
        await second.stop()

        try home.shell("find . '(' -name '*.db*' -o -name '*.mark' ')' -delete")
        let third = try await Node.start(configuration)
        _ = try await third.resumeRoom()
        #expect(await third.storageWarnings.contains { $0.contains("was missing") })
        await third.stop()
    }
}

extension Home {
    /// Starts a node with a temporary key in the test process, and joins the room of a link.
    func program(link: String) async throws -> Node {
        var configuration = NodeConfiguration(name: "program", places: Places(below: folder))
        (configuration.reach, configuration.isEphemeral) = (.loopback, true)
        let node = try await Node.start(configuration)
        _ = try await node.join(Invitation(link))
        return node
    }
}
