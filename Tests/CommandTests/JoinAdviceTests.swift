import Foundation
import TestSupport
import Testing

@Suite("What a joining node is told", .sideBySide, .serialized)
struct JoinAdviceTests {
    @Test(
        "a reusable link in an argument works with a warning; a single-use link or a file gets none"
    )
    func reusableLink() throws {
        let room = try Household(["ada", "bob"])
        let reusable = try room[0].shell("huddle invite --uses 9 --link | tr -d '\\n'")
        let pasted = "<\(reusable.replacing("&", with: "&amp;"))>"
        for (words, warns) in [
            ([reusable], true), ([pasted], true), ([try room.link()], false),
            (["--link-fd", "0"], false),
        ] {
            try room[1].shell("huddle leave")
            let outcome = try Program.run(["join"] + words, home: room[1], input: reusable)
            #expect(outcome.code == 0, "\(outcome.errors)")
            #expect(outcome.errors.contains("reusable link") == warns)
        }
    }

    @Test(
        "watch warns too, and takes the link from a file instead",
        .enabled(if: TestFilm.isPossible, "needs mpv and ffmpeg")
    )
    func reusableLinkForWatch() throws {
        let room = try Household(["ada"])
        try room[0].shell("huddle invite --uses 9 --link >link")
        for (option, warns) in [(#"--join "$(cat link)""#, true), ("--join-file link", false)] {
            let outcome = try room[0].startShell(
                "echo quit | huddle watch --headless --loopback \(option)"
            ).finish()
            #expect(outcome.code == 0, "\(outcome.errors)")
            #expect(outcome.errors.contains("--join-file") == warns)
        }
    }

    @Test("a copy of the inviter's key is named, and does not use up the invitation")
    func copyOfInviter() throws {
        let room = try Household(["ada"])
        let twin = try Home()
        defer { twin.remove() }
        try twin.shell("cp -a \(room[0].folder)/data .; huddle up --detach --loopback --no-room")
        let invitation = try room[0].run("invite", "--json").json
        for form in ["link", "code"] {
            let outcome = try twin.run("join", try #require(invitation[form] as? String))
            #expect(outcome.code == 1)
            #expect(outcome.errors.contains("same identity key"), "\(form): \(outcome.errors)")
        }
        try twin.shell(
            """
            huddle down; rm "$(huddle keys path)"; huddle up --detach --loopback --no-room
            huddle join \(try #require(invitation["code"] as? String))
            """
        )
    }
}
