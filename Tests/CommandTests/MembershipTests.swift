import Foundation
import Huddle
import HuddleClient
import HuddleControl
import Testing

@Suite("Removing and telling members apart", .sideBySide, .serialized)
struct MembershipTests {
    private func fingerprint(_ home: Home) throws -> String {
        try #require(try home.run("keys", "--json").json["fingerprint"] as? String)
    }

    @Test("a removed member stays out after restarts, with its old home or its old secret")
    func removal() throws {
        let room = try Household(["ada", "bob", "eve"])
        try room[0].eventually("grep -q eve data/huddle/known-keys")
        for index in [1, 2] { try room[index].shell("huddle down; cp -a state old") }
        #expect(try room[0].run("peers").output.contains(try Regex("eve .* offline")))
        try room[0].shell("huddle invite; huddle remove eve; huddle values set topic secret")
        #expect(try room[0].run("invite", "--list").output == "no open invitations\n")
        try room[0].shell("huddle down; huddle up --detach --loopback")
        try room[1].shell("huddle up --detach --loopback")
        try room[1].eventually("huddle values get topic | grep -x secret")
        try room[1].eventually("grep 'was removed by' state/huddle/node.log")
        try room[2].shell("huddle up --detach --loopback")
        try room[2].eventually("grep 'a member removed this node' state/huddle/node.log")
        #expect(try room[2].run("values", "get", "topic").code != 0)
        try room[2].shell(
            "huddle down; rm -r state data; mv old state; huddle up --detach --loopback"
        )
        #expect(try room[2].run("values", "get", "topic").code != 0)
        #expect(try !room[0].run("peers").output.contains("eve"))
    }

    @Test("a member that was removed while offline brings its writes back with a new invitation")
    func invitedAgain() throws {
        let room = try Household(["ada", "bob"], roomOptions: ["--policy", "available"])
        try room[0].eventually("grep -q bob data/huddle/known-keys")
        try room[0].shell("huddle down")
        try room[1].shell("huddle values set late 1; huddle down")
        try room[0].shell("huddle up --detach --loopback; huddle remove bob")
        try room[1].shell("huddle up --detach --loopback")
        try room[1].eventually("grep 'a member removed this node' state/huddle/node.log")
        try room[1].shell(
            "huddle down; echo '\(room.link())' >link; huddle up --detach --loopback --join-file link"
        )
        try room[0].eventually("huddle values get late")
        try room[0].eventually("huddle status --json | grep '\"isPrimary\":true'")
    }

    @Test("a program is listed under its node, shares its bans, and is removed with it")
    func programs() async throws {
        let room = try Household(["ada", "bob"])
        func program() async throws -> Node {
            let invite = try ControlClient(path: room[1].socket).ask(
                .openInvite(isForProgram: true)
            )
            return try await room[1].program(link: invite.decode(InviteInfo.self).link)
        }
        let (first, second) = (try await program(), try await program())
        let host = try await room[0].guest(of: room.link())
        let hostRoom = try #require(await host.room)
        let owner = try fingerprint(room[1])
        try room[0].eventually("[ $(huddle status | grep -c 'program of \(owner.prefix(8))') = 2 ]")
        let session = try await hostRoom.start("game")
        for program in [first, second] {
            try await program.perform { try await $0.stay.commands.catchUp() }
        }
        let joined = try await first.session(session.id).join()
        try await session.ban(joined.participantID)
        await #expect(throws: (any Error).self) {
            try await second.session(session.id).join()
        }
        let updates = await second.updates()
        try await hostRoom.remove(
            try #require(await hostRoom.members.first { $0.name == "bob" }).node
        )
        _ = await updates.first { $0 == .left }
        #expect(await hostRoom.members.map(\.name) == ["ada", "guest"])
        try room[1].eventually("huddle status | grep 'removed this node'")
        for node in [first, second, host] { await node.stop() }
    }

    @Test(
        "a program that only waits does not keep its node from joining a room",
        arguments: [false, true]
    )
    func waitingProgram(isPlaying: Bool) async throws {
        let friend = try Household(["ada"])
        let home = try Home()
        defer { home.remove() }
        try home.shell("huddle up --detach --loopback")
        let invite = try ControlClient(path: home.socket).ask(.openInvite(isForProgram: true))
        let program = try await home.program(link: invite.decode(InviteInfo.self).link)
        if isPlaying {
            _ = try await program.room?.start("game")
            try home.eventually("huddle sessions | grep game")
        }
        #expect(try (home.run("join", friend.link()).code == 0) == !isPlaying)
        #expect(await (program.room == nil) == !isPlaying)
        await program.stop()
    }

    @Test("a known name with another key is reported until that key is verified")
    func sameName() throws {
        let room = try Household(["ada", "bob", "bob"])
        let second = try fingerprint(room[2])
        try room[0].eventually("huddle status | grep \"'bob' has the key \(second.prefix(8))\"")
        try room[0].eventually("huddle sessions | grep 'bob (\(second.prefix(8)))'")
        let ambiguous = try room[0].run("remove", "bob")
        #expect(ambiguous.code == 2 && ambiguous.errors.contains(second.prefix(8)))
        #expect(try room[0].run("remove", "ada").code == 1)
        #expect(try room[0].run("remove", "nobody").code == 2)
        try room[0].shell(
            "huddle keys verify \(second); huddle keys verify \(try fingerprint(room[1]))"
        )
        #expect(try !room[0].run("status").output.contains("warning"))
        try room[0].shell("huddle remove \(second.prefix(6).lowercased())")
        try room[2].eventually("huddle status | grep 'removed this node'")
    }
}
