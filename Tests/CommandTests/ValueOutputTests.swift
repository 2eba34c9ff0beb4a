import Foundation
import Huddle
import Testing

@Suite("huddle values get", .sideBySide)
struct ValueOutputTests {
    @Test("writes exact bytes to a pipe, and escapes control characters on a terminal")
    func text() throws {
        let home = try Home()
        defer { home.remove() }
        try #require(try home.up().code == 0)
        let ordinary = "tea\t2\nمی\u{200c}خواهم 👩\u{200d}💻 क्\u{200d}ष שלום\u{200f} 茶 "
        let value = ordinary + "\u{1b}[2J\u{9b}\r\u{202e}\n"
        try #require(try home.run("values", "set", "k", value).code == 0)
        #expect(try home.run("values", "get", "k").output == value + "\n")
        #expect(try home.run("values", "get", "k", "--no-newline").output == value)
        let escaped = #"\u{1B}[2J\u{009B}\r\u{202E}"#
        #expect(try home.terminal("huddle values get k") == ordinary + escaped + "\n\n")
        #expect(try home.run("values", "list").output.contains(#"tea\t2\n"#))
        #expect(try home.startShell(#"huddle values set k $'\xff'"#).finish().code == 2)
    }

    @Test("writes a binary value unchanged to a pipe, and in hexadecimal to a terminal")
    func binary() async throws {
        let home = try Home()
        defer { home.remove() }
        let node = try await home.guest(
            of: home.shell("huddle up --loopback --detach >&2; huddle invite --link")
        )
        let session = try await #require(await node.room).standingSession("room")
        _ = try await session.values.set("k", to: [0xff, 0, 0x1b])
        await node.stop()
        #expect(try home.shell("huddle values get k --no-newline | od -An -tx1") == " ff 00 1b\n")
        #expect(try home.terminal("huddle values get k") == "ff001b\n")
    }
}
