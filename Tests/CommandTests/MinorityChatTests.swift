import Testing

@Suite("huddle chat without a majority", .sideBySide)
struct MinorityChatTests {
    @Test("two members start a chat while they are cut off from the primary side")
    func chat() throws {
        let room = try Household(["ada", "ben", "cy", "dee"])
        for home in room.homes.suffix(2) {
            try home.shell("huddle fault set --partition ada; huddle fault set --partition ben")
        }
        try room[2].eventually(#"huddle status --json | grep -q '"viewSize":2'"#)
        let status = try room[2].run("status", "--json").json["room"] as? [String: Any]
        try #require(status?["isPrimary"] as? Bool == false)
        let receipt = try room[2].run("chat", "hello", "--json")
        #expect(receipt.json["delivered"] as? [String] == ["dee"], "\(receipt.errors)")
        #expect(receipt.json["missed"] as? [String] == ["ada", "ben"])
    }
}
