import Foundation
import Glibc
import Huddle
import TestSupport
import Testing

@Suite(
    "A film beside a running node",
    .sideBySide,
    .serialized,
    .enabled(if: TestFilm.isPossible, "needs mpv and ffmpeg"),
    .timeLimit(.minutes(3))
)
struct FilmRoomTests {
    /// Starts `huddle watch`, which reads its commands from the file `NAME.in`.
    private func watch(
        _ name: String,
        _ words: String = "",
        in home: Home
    ) throws -> Program.Running {
        try home.shell("mkfifo \(name).in; touch \(name).out")
        return try home.startShell(
            "echo $$ >\(name).pid; exec huddle watch --headless --json --name \(name) \(words) <>\(name).in >\(name).out"
        )
    }

    private func end(_ viewers: Program.Running...) {
        for viewer in viewers { viewer.signal(SIGTERM) }
        for viewer in viewers { _ = viewer.finish() }
    }

    @Test("a guest with its code gets the film, and nothing of the node's room then or later")
    func guest() throws {
        let room = try Household(["ada", "bernadette"])
        let stranger = try Household(["eve"])
        try room[1].shell(
            "echo salaries >payroll.csv; huddle send --no-wait payroll.csv; huddle values set password swordfish"
        )
        let host = try watch("host", "\(TestFilm.path) --share", in: room[0])
        defer { end(host) }
        try room[0].eventually(#"grep -q '"event":"status"' host.out"#)
        try room[0].shell("grep -q huddle: host.out && false; echo invite >host.in")
        try room[0].eventually("grep -q huddle: host.out")
        let link = try room[0].shell(#"grep -oP '"link":"\K[^"]*' host.out"#)

        // A whole node can ask for more than a player does.
        try stranger[0].shell("huddle leave; huddle join --link-file <(echo '\(link)')")
        try room[1].shell("huddle chat merger")
        try stranger[0].eventually(
            "huddle chat welcome; grep -q welcome \(room[0].folder)/host.out"
        )
        let questions =
            "for words in status peers files 'values export --local' 'values list --local'; do huddle $words 2>&1 || true; done; huddle chat </dev/null 2>&1 || true"
        var seen = try stranger[0].shell(questions)
        #expect(seen.contains("host's films"))
        try stranger[0].shell("huddle remove bernadette && false; true")

        end(host)
        try stranger[0].shell("huddle down; huddle up --detach")
        try stranger[0].shell("huddle join --at 127.0.0.1:\(port(of: room[0])) || true")
        seen += try stranger[0].shell(questions)
        for secret in ["payroll", "swordfish", "merger", "bernadette", "room den", "ada"] {
            #expect(!seen.contains(secret), "\(seen)")
        }
        #expect(try !room[0].shell("huddle status; huddle peers").contains("eve"))
    }

    private func port(of home: Home) throws -> Int {
        let node = try home.run("status", "--json").json["node"] as? [String: Any]
        return try #require(node?["port"] as? Int)
    }

    @Test("members meet without a code, even if they start at once or its first viewer has gone")
    func members() throws {
        let room = try Household(["ada", "bob", "cy"])
        let first = try watch("one", TestFilm.path, in: room[0])
        let second = try watch("two", TestFilm.path, in: room[1])
        defer { end(first, second) }
        try room[0].eventually(#"grep -q '"name":"two","state":"ready"' one.out"#)
        try room[1].eventually(#"grep -q '"name":"one","state":"ready"' two.out"#)
        first.signal(SIGKILL)
        let third = try watch("three", TestFilm.path, in: room[2])
        defer { end(third) }
        try room[2].eventually(#"grep -q '"name":"two","state":"ready"' three.out"#)
    }

    @Test("members find a film again after the room has dropped its only viewer")
    func absence() throws {
        let room = try Household(["ada", "bob"])
        let first = try watch("one", TestFilm.path, in: room[0])
        defer { end(first) }
        try room[0].eventually("huddle status | grep 'films.*ada'")
        do {
            first.signal(SIGSTOP)
            defer { first.signal(SIGCONT) }
            try room[0].eventually("! huddle status | grep films")
        }
        try room[1].eventually("huddle status | grep 'films.*ada'")
        let second = try watch("two", TestFilm.path, in: room[1])
        defer { end(second) }
        try room[1].eventually(#"grep -q '"name":"one","state":"ready"' two.out"#)
    }

    @Test("no process shows the password of a URL among its arguments")
    func arguments() throws {
        let home = try Home()
        defer { home.remove() }
        let viewer = try watch(
            "ada",
            "--loopback http://ada:swordfish@127.0.0.1:9/film.mkv",
            in: home
        )
        defer { end(viewer) }
        try home.eventually(#"grep -q '"event":"status"' ada.out"#)
        let shown = try home.shell(
            "for id in $(cat ada.pid /proc/$(cat ada.pid)/task/*/children); do tr '\\0' ' ' </proc/$id/cmdline; done"
        )
        #expect(shown.contains("mpv") && !shown.contains("swordfish"))
    }
}
