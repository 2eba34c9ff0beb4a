import Testing

/// `FormatFive` has the home folders of two members, as commit f1129909 left them.
///
/// Bob stopped first. Ada then deleted `door-code`, a third member restarted 70 times, and Ada changed
/// `topic` and was killed.
@Suite("Files in format 5", .sideBySide, .serialized)
struct FormatFiveTests {
    private func unpack(_ name: String) throws -> Home {
        let home = try Home()
        let folder = #filePath.replacing("FormatFiveTests.swift", with: "FormatFive")
        try home.shell("tar -xpzf '\(folder)/\(name).tar.gz'; rm state/huddle/loopback-port")
        return home
    }

    @Test("each member has its identity and values, and a merge keeps the changes of the absence")
    func longAbsence() throws {
        let (ada, bob) = (try unpack("ada"), try unpack("bob"))
        defer { for home in [ada, bob] { home.remove() } }
        let list =
            "huddle values list --local --json | grep -o '\"value\":\"[^\"]*' | cut -d'\"' -f4"
        #expect((try bob.up().json["fingerprint"] as? String)?.hasPrefix("PFX3PQMD") == true)
        #expect(try bob.shell(list) == "1234\n00ff\nold\ntea\n")
        try bob.eventually("huddle values set notes new --mergeable")
        try bob.shell("huddle down")
        let greeting = try ada.up().json
        #expect((greeting["fingerprint"] as? String)?.hasPrefix("7Z4FBPM2") == true)
        #expect(try ada.shell(list) == "00ff\nold\nmilk\n")
        _ = try bob.up("--at", "127.0.0.1:\(try #require(greeting["port"] as? Int))")
        for home in [ada, bob] {
            try home.eventually("huddle status --json | grep -q '\"viewSize\":2'")
            try home.eventually("huddle values get notes | grep -qx new")
            try home.eventually("huddle values get topic | grep -qx milk")
            #expect(try home.shell(list) == "00ff\nnew\nmilk\n")
        }
    }
}
