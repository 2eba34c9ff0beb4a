import Foundation
import Huddle
import Testing

@Suite("Invitations and unattended nodes", .sideBySide)
struct InvitationTests {
    private func withHomes(_ body: (Home, Home) throws -> Void) throws {
        let (host, guest) = (try Home(), try Home())
        defer { for home in [host, guest] { home.remove() } }
        try #require(try host.up("--name", "ada", "--room", "den").code == 0)
        try body(host, guest)
    }

    @Test("an invitation counts its uses, is listed, and can be revoked")
    func uses() throws {
        try withHomes { host, guest in
            let invite = try host.run("invite", "--uses", "3", "--expires", "2d", "--json").json
            let code = try #require(invite["code"] as? String)
            _ = try guest.up("--no-room")
            #expect(
                try guest.run("join", String(code.prefix(2)), code.dropFirst(3).lowercased()).code
                    == 0
            )
            #expect(
                try host.run("invite", "--list").output.contains(try Regex("\(code) +2 +2 days"))
            )
            #expect(
                try host.run("invite", "--revoke", try #require(invite["link"] as? String)).code
                    == 0
            )
            #expect(try host.run("invite", "--list").output == "no open invitations\n")
            #expect(try host.run("invite", "--revoke", code).code == 1)
            for bad in [
                ["--uses", "0"], ["--expires", "31d"], ["--expires", "5"],
                ["--list", "--uses", "2"],
            ] {
                #expect(try Program.run(["invite"] + bad, home: host).code == 2, "\(bad)")
            }
        }
    }

    @Test("an invitation that a failed join has used is listed, and can be revoked")
    func reserved() throws {
        try withHomes { host, guest in
            let code = try #require(try host.run("invite", "--json").json["code"] as? String)
            // The handshake fits this size, but the room's secret and roster do not.
            #expect(try host.run("fault", "set", "mtu 300B").code == 0)
            _ = try guest.up("--no-room")
            #expect(try guest.run("join", code).code != 0)
            #expect(
                try host.run("invite", "--list").output.contains(try Regex("\(code) +retry only"))
            )
            #expect(try host.run("invite", "--revoke", code).code == 0)
            #expect(try host.run("invite", "--list").output == "no open invitations\n")
        }
    }

    @Test(
        "--join-file joins once, and can be repeated while the node runs and after it has stopped"
    )
    func joinFile() throws {
        try withHomes { host, guest in
            let file = "\(guest.folder)/link"
            try "\u{feff}# den\r\n\r\n\(host.run("invite", "--link").output)"
                .write(toFile: file, atomically: true, encoding: .utf8)
            let first = try guest.up("--join-file", file)
            #expect(first.json["room"] as? String == "den", "\(first.errors)")
            #expect(
                try guest.up("--join-file", file).json["pid"] as? Int == first.json["pid"] as? Int
            )
            _ = try guest.run("down")
            try FileManager.default.removeItem(atPath: file)
            #expect(try guest.up("--join-file", file).json["room"] as? String == "den")
        }
    }

    @Test("the room entered last is resumed, even if it follows another within a second")
    func latestRoom() throws {
        try withHomes { host, _ in
            for name in ["a", "b", "c"] {
                _ = try host.run("down")
                _ = try host.up("--room", name)
                #expect(try host.run("down", "--json").json["resumes"] as? String == name)
            }
        }
    }

    @Test("the log names arrivals and departures, and is rotated at its limit")
    func log() throws {
        try withHomes { host, guest in
            let path = "\(host.folder)/state/huddle/node.log"
            try host.eventually("grep 'ada is up' \(path)")
            try host.shell("truncate -s 1M \(path)")
            _ = try guest.up("--no-room", "--name", "bob")
            #expect(try guest.run("join", host.run("invite", "--code").output).code == 0)
            func log() throws -> String { try String(contentsOfFile: path, encoding: .utf8) }
            try waitUntil {
                (try? log())?.contains(/(?m)^\d{4}-\S+Z bob \(\w{8}\) joined$/) == true
            }
            try waitUntil {
                try String(contentsOfFile: "\(guest.folder)/state/huddle/node.log", encoding: .utf8)
                    .contains(/ada \(\w{8}\) leads view \S+ with 2/)
            }
            _ = try guest.run("down")
            try waitUntil { try log().contains(/bob \(\w{8}\) left/) }
            #expect(try log().utf8.count < 10_000)
            #expect(try String(contentsOfFile: path + ".1", encoding: .utf8).contains("ada is up"))
        }
    }

    @Test(
        "a lost runtime folder is reported with the process, and the socket returns with the folder"
    )
    func runtimeFolder() throws {
        try withHomes { host, _ in
            let node = try #require(try host.run("status", "--json").json["node"] as? [String: Any])
            try host.shell("mv run lost")
            let lost = try host.run("status")
            #expect(
                lost.code == 4 && lost.errors.contains("kill \(node["pid"] as? Int ?? 0)"),
                "\(lost.errors)"
            )
            try host.shell("mkdir -m 700 run")
            try waitUntil { try host.run("status").code == 0 }
        }
    }

    @Test(
        "codes and links are read however they are typed or pasted",
        arguments: [
            "%@", " %@\r\n", "“%@”.", "'%@'", "\u{feff}%@\u{200b}", "    huddle join %@",
            "huddle watch FILE --join %@", "<%@>",
        ]
    )
    func pasted(form: String) throws {
        let secret = String(repeating: "A", count: 43)
        for text in [
            "92-9NV3QR4", "92 9nv3 qr4", "92\u{2013}9NV3QR4", "92\u{a0}9NV3QR4", "９２－９ＮＶ３ＱＲ４",
            "huddle:?v=1&s=\(secret)&a=10.0.0.1:1",
            "Huddle:?v=1&amp;s=\(secret)&amp;b=[2001:db8::1]:1",
        ] {
            #expect(throws: Never.self, "\(text)") {
                try Invitation(form.replacing("%@", with: text))
            }
        }
        #expect(throws: JoinError.mistyped) {
            try Invitation(form.replacing("%@", with: "92-9NV3QR5"))
        }
    }
}
