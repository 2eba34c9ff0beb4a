import Foundation
import Testing

@Suite("The names of offline members", .sideBySide, .serialized)
struct OfflineNameTests {
    private func fingerprint(_ home: Home) throws -> String {
        try #require(try home.run("keys", "--json").json["fingerprint"] as? String)
    }

    @Test(
        "a file for an offline member waits for it, and does not go to a member that takes its name"
    )
    func takenName() throws {
        let room = try Household(["ada", "bob", "cy"], options: ["--accept", "all"])
        let (bob, cy) = (try fingerprint(room[1]), try fingerprint(room[2]))
        try room[1].shell("echo hello >note; huddle send note --to ada; huddle down")
        try room[0].shell("huddle down; huddle up --detach --loopback; echo 1 >pay; echo 2 >more")
        try room[0].eventually("huddle peers | grep 'bob .* offline'")
        try room[0].eventually("huddle files list | grep 'note .* bob '")
        #expect(try room[0].shell("huddle keys verify \(bob)").contains("member bob"))
        #expect(
            try room[0].shell("huddle fault set --partition bob; huddle fault clear").contains(
                "bob"
            )
        )
        let waiting = try room[0].startShell("huddle send pay --to bob").finish()
        #expect(waiting.code == 4 && waiting.errors.contains("bob is unreachable"))

        try room[2].shell("huddle down; huddle up --detach --loopback --name bob --accept all")
        try room[0].eventually("huddle status | grep \"'bob' has the key \(cy.prefix(8))\"")
        for command in ["send more --to", "remove", "ping", "perf", "fault set --partition"] {
            let outcome = try room[0].startShell("huddle \(command) bob").finish()
            #expect(outcome.code == 2, "\(command)")
            #expect(outcome.errors.contains("\(bob.prefix(8)) (bob, verified, offline)"))
        }
        try room[1].shell("huddle up --detach --loopback --accept all")
        try room[1].eventually("grep -x 1 Downloads/Huddle/pay")
        try room[2].shell("[ ! -e Downloads/Huddle/pay ] && [ ! -e Downloads/Huddle/more ]")
    }

    @Test("a conflict and a removal name a member that has stopped, also after a restart")
    func conflictAuthors() throws {
        let room = try Household(["ada", "bob"], roomOptions: ["--policy", "available"])
        try room[0].eventually("huddle peers | grep bob")
        try room[0].shell("huddle fault set --partition bob")
        for (index, value) in ["red", "blue"].enumerated() {
            try room[index].eventually("huddle status --json | grep '\"viewSize\":1'")
            try room[index].eventually("huddle values set colour \(value)")
        }
        try room[0].shell("huddle fault clear")
        for home in room.homes { try home.eventually("huddle values conflicts | grep colour") }
        try room[1].shell("huddle down")
        try room[0].shell("huddle down; huddle up --detach --loopback")
        let text = try room[0].shell("huddle values conflicts")
        #expect(text.contains(try Regex("red +by ada")))
        #expect(text.contains(try Regex("blue +by bob")))
        #expect(try room[0].shell("huddle remove bob").contains("removed bob"))
        try room[0].eventually("grep 'bob (.*) was removed by ada' state/huddle/node.log")
    }
}
