import Testing

@Suite("Files that the released version wrote", .sideBySide)
struct FormatOneTests {
    /// Two members of "the den", a room with `--policy majority --survivor 1s`; the files are in base64.
    private static let members = [
        (
            name: "Ada", fingerprint: "GSRF1FSB",
            key: "aHVkZGxlLzEBAAAAAAAAAKDB4rCmHk1npzUgVRnWK7CoZjf0k2LEFOX7E4br0PUupQqgPra7"
                + "Ey2Wjns1NNc4ow==",
            room: "aHVkZGxlLzECAAAAAAAAAF9e+GWtbdo/xxqIOk1s1Ui8FRBMrWMdvZZUlYORWrIFH+Vsw/Np"
                + "4KlIZo7izeC7+J94GV4XEQGCEiO0V8XSup8BAAAAAAAAAAAAAAAAAAAA6YMvawAAAAAHdGhl"
                + "IGRlbgEAAAAAAAAAAAAA//9/AAABAAAAAJLSBQHoAwAAr6gurNiRR3B+HjS0Mw4MkA=="
        ),
        (
            name: "Bob", fingerprint: "G03ANT9Y",
            key: "aHVkZGxlLzEBAAAAAAAAAFjx2+/IFkqlrhzKJGgeamgLUQAoTrqt7PGItxnwARuzFHmAP1DV"
                + "NCXhPTX24P0sSA==",
            room: "aHVkZGxlLzECAAAAAAAAAF9e+GWtbdo/xxqIOk1s1Ui8FRBMrWMdvZZUlYORWrIFH+Vsw/Np"
                + "4KlIZo7izeC7+J94GV4XEQGCEiO0V8XSup8BAAAAAAAAAAAAAAAAAAAA6YMvawAAAAAHdGhl"
                + "IGRlbgEAAAAAAAAAAAAA//9/AAABAAAAAHWXBQHoAwAAbsb9z69OA8SAxxpgkVPvgQ=="
        ),
    ]

    @Test("identities, names and the room open whole, and the room becomes durable")
    func upgrade() throws {
        let homes = [try Home(), try Home()]
        defer { for home in homes { home.remove() } }
        for (home, member) in zip(homes, Self.members) {
            try home.shell(
                """
                umask 077; mkdir -p data/huddle state/huddle/rooms
                echo \(member.name) >state/huddle/name
                base64 -d <<<\(member.key) >data/huddle/identity.key
                base64 -d <<<\(member.room) >state/huddle/rooms/c3bee124c36cfdcfa3abf1edc92c2390.room
                """
            )
            let greeting = try home.up().json
            #expect(greeting["name"] as? String == member.name)
            #expect((greeting["fingerprint"] as? String)?.hasPrefix(member.fingerprint) == true)
            #expect(greeting["room"] as? String == "the den")
            #expect(try home.run("status", "--json").output.contains("majority"))
        }
        try homes[0].eventually("huddle status --json | grep -q '\"viewSize\":2'")
        try homes[1].eventually("huddle values set topic tea")
        #expect(try homes[0].run("status").output.contains("remove --unlisted"))
        try homes[0].eventually("huddle peers | grep Bob")
        try homes[0].shell("huddle remove --unlisted")
        try homes[1].eventually("grep 'removed all unlisted keys' state/huddle/node.log")
        #expect(try !homes[1].run("status").output.contains("--unlisted"))
        try homes[1].eventually("huddle values set other milk")
        try homes[0].shell("huddle remove Bob; huddle down; huddle up --detach --loopback")
        try homes[0].eventually("huddle values get topic | grep -x tea")
        try homes[1].eventually("huddle status | grep 'removed this node'")
    }
}
