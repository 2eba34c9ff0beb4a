import Foundation
import Huddle
import HuddleClient
import HuddleControl
import TestSupport
import Testing

// Copies of one recorded room would find each other.
@Suite("Choosing and changing the policy", .sideBySide, .serialized)
struct PolicyTests {
    private static let notices =
        "grep -c \"run 'huddle policy available'\" state/huddle/node.log || true"

    /// Returns a member of an `available` room of version 1.1.
    private func recordedHome(_ name: String) throws -> Home {
        let home = try Home()
        try home.shell(
            """
            mkdir -p recording data state; tar -xpzf '\(Recording.folder.path)/1.1/rooms/unmerged.tar.gz' -C recording
            for part in data state; do mv recording/\(name)/$part/huddle $part; done
            """
        )
        return home
    }

    @Test("every way to create a room gives majority")
    func standard() throws {
        let home = try Home()
        defer { home.remove() }
        for options in ["", "--room den"] {
            try home.shell("huddle up --detach --loopback \(options)")
            #expect(try home.shell("huddle policy; huddle down >/dev/null") == "majority\n")
        }
        try home.shell("huddle up --detach --loopback --no-room")
        #expect(try home.run("policy").code == 1)
        try ControlClient(path: home.socket).ask(.createRoom(name: "attic"))
        #expect(try home.run("policy", "--json").json["policy"] as? String == "majority")
        #expect(try home.shell(Self.notices) == "0\n")
    }

    @Test("only the primary side changes it; the others follow, and a restart keeps it")
    func change() throws {
        let room = try Household(["ada", "bob"])
        try room[0].shell("huddle fault set --partition bob")
        try room[1].eventually("huddle status | grep 'writes wait'")
        let refused = try room[1].run("policy", "available")
        #expect(
            refused.code == 1 && refused.errors.contains("waits for the member ada"),
            "\(refused)"
        )
        #expect(!refused.errors.contains("--mergeable"))
        try room[0].shell("huddle fault clear")
        try room[1].eventually("huddle values set topic tea")
        #expect(try room[1].shell("huddle policy") == "majority\n")

        #expect(try room[1].shell("huddle policy available") == "available\n")
        try room[0].eventually("huddle policy | grep -x available")
        try room[0].shell("huddle down")
        try room[1].shell("huddle down")
        try room[0].shell("huddle up --detach --loopback; huddle values set topic milk")
        #expect(try room[0].run("policy", "majority").code == 1)
        try room[1].shell("huddle up --detach --loopback")
        try room[0].eventually("huddle policy majority --survivor 30s")
        try room[1].eventually("huddle policy | grep -x 'majority --survivor 30000ms'")
        #expect(try room[1].shell("huddle values get topic") == "milk\n")
    }

    @Test("a change to majority names the members that cannot know of it")
    func absentMember() throws {
        let room = try Household(["ada", "bob"])
        try room[0].shell("huddle policy available; huddle fault set --partition bob")
        try room[0].eventually(
            "huddle policy majority 2>&1 | grep 'earlier policy until they return: bob'"
        )
    }

    @Test("bad input is refused, and changes nothing")
    func badInput() throws {
        let room = try Household(["ada"])
        for words in [
            ["quorum"], ["majority", "available"], ["available", "--survivor", "1s"],
            ["--survivor", "1s"], ["majority", "--survivor", "0s"],
        ] {
            #expect(try Program.run(["policy"] + words, home: room[0]).code == 2, "\(words)")
        }
        let client = try ControlClient(path: room[0].socket)
        let limit = Int(UInt32.max)
        let requests: [(String?, Int?)] = [
            ("quorum", nil), ("available", 1), (nil, 1), ("majority", -1), ("majority", limit + 1),
        ]
        for (word, survivor) in requests {
            let failure = #expect(throws: ControlFailure.self) {
                try client.ask(.policy(policy: word, survivorMilliseconds: survivor))
            }
            #expect(failure?.code == "request")
        }
        #expect(try room[0].shell("huddle policy") == "majority\n")
        try client.ask(.policy(policy: "majority", survivorMilliseconds: limit))
        #expect(try room[0].shell("huddle policy") == "majority --survivor \(limit)ms\n")
    }

    @Test(
        "a stored available room becomes majority, and the log says so once",
        arguments: [false, true]
    )
    func upgrade(bySocket: Bool) throws {
        let ada = try recordedHome("ada")
        defer { ada.remove() }
        try ada.shell("huddle up --detach --loopback \(bySocket ? "--no-room" : "")")
        if bySocket { try ControlClient(path: ada.socket).ask(.createRoom(name: "den")) }
        #expect(try ada.shell("huddle policy") == "majority\n")
        try ada.shell("huddle down; huddle up --detach --loopback")
        let shown = try ada.shell("huddle policy; \(Self.notices)")
        #expect(shown == "majority\n1\n")
        #expect(try ada.shell("huddle policy available") == "available\n")
    }

    @Test(
        "a boot script's --policy available keeps that policy for all members",
        arguments: ["ada", "bob"]
    )
    func bootScript(on name: String) throws {
        let scripted = try recordedHome(name)
        let other = try recordedHome(name == "ada" ? "bob" : "ada")
        defer { for home in [scripted, other] { home.remove() } }
        let port = try #require(try other.up().json["port"] as? Int)
        let boot =
            "huddle up --detach --loopback --resume --room den --policy available --at 127.0.0.1:\(port)"
        try scripted.shell("\(boot); \(boot)")
        #expect(try scripted.shell("huddle policy; \(Self.notices)") == "available\n0\n")
        try other.eventually("huddle policy | grep -x available")
        try other.eventually("huddle values get left && huddle values get right")
        try scripted.shell("huddle down; \(boot)")
    }
}
