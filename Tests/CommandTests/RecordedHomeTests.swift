import Foundation
import TestSupport
import Testing

/// Each recording has the homes of two members of a `majority` room, as `Tools/record` made them.
@Suite("Recorded homes of released versions", .sideBySide, .serialized)
struct RecordedHomeTests {
    @Test(
        "they keep their identities, values and lock tokens, and meet again",
        arguments: try Recording.versions
    )
    func homes(version: String) throws {
        let (ada, bob) = (try Home(), try Home())
        defer { for home in [ada, bob] { home.remove() } }
        var options: [String] = []
        for (home, name) in [(ada, "ada"), (bob, "bob")] {
            try home.shell("tar -xpzf '\(Recording.folder.path)/\(version)/\(name).tar.gz'")
            let start = try Program.run(
                ["up", "--loopback", "--detach", "--json"] + options,
                home: home
            )
            let greeting = start.json
            #expect(greeting["fingerprint"] as? String == (try home.shell("cat fingerprint")))
            #expect(greeting["room"] as? String == "den" && greeting["damagedDatabase"] == nil)
            options = ["--at", "127.0.0.1:\(try #require(greeting["port"] as? Int))"]
        }
        for home in [ada, bob] {
            try home.eventually("huddle status --json | grep -q '\"viewSize\":2'")
            try home.eventually("huddle values get topic | grep -qx milk")
            #expect(try home.shell("huddle values get notes") == "old\n")
            #expect(try home.run("values", "get", "door-code").code == 1)
        }
        try bob.shell("[ $(huddle lock job -- printenv HUDDLE_LOCK_TOKEN) -gt $(cat token) ]")
        guard Recording.isVersion(version, atLeast: "1.1") else { return }
        for home in [ada, bob] {
            let list = try home.run("values", "list", "--local", "--json").json
            let stock = (list["values"] as? [[String: Any]] ?? []).filter {
                $0["key"] as? String == "stock/\($0["value"] as? String ?? "")"
            }
            #expect(stock.count == 1500)
        }
        try ada.shell("huddle status | grep -q 'ada .* server'")
        try bob.shell("huddle down")
        let twin = try bob.run("up", "--loopback", "--detach", "--resume", "--room", "attic")
        #expect(twin.code == 2 && twin.errors.contains("has left the room 'attic'"))
    }
}
