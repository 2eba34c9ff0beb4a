import Foundation
import Glibc
import Testing

@Suite("Rooms of laptops, without any option", .sideBySide)
struct LaptopTests {
    @Test(
        "either of two laptops goes on writing when the other one stops",
        arguments: [0, 1],
        ["huddle down", "kill -TERM PID"]
    )
    func stop(leaver: Int, command: String) throws {
        let room = try Household(["ada", "bob"])
        let (gone, staying) = (room[leaver], room[1 - leaver])
        try gone.shell("huddle values set seat/1 first --if-absent")
        try gone.shell(command.replacing("PID", with: "\(try gone.processID)"))
        try gone.eventually("! huddle status")
        try staying.shell("huddle values set seat/2 second --if-absent")
        #expect(try staying.shell("huddle values get seat/1") == "first\n")
    }

    @Test("laptops that take turns do not sell a seat twice")
    func turns() throws {
        let room = try Household(["ada", "bob"])
        try room[0].shell("huddle down")
        try room[1].shell("huddle values set seat bob --if-absent; huddle down")
        try room[0].shell("huddle up --detach --loopback")
        let refused = try room[0].run("values", "set", "seat", "ada", "--if-absent")
        #expect(
            refused.code != 0 && refused.errors.contains("waits for the member bob"),
            "\(refused)"
        )
        try room[1].shell("huddle up --detach --loopback")
        try room[0].eventually("huddle values get seat | grep -x bob")
    }

    @Test(
        "the laptop with the deciding vote hands it over before logind goes on, each time",
        .enabled(if: MockLogind.isPossible, "needs dbus, python3-dbus and python3-gi"),
        arguments: ["Announce", "AnnounceShutdown"]
    )
    func sleep(announcement: String) throws {
        let (ada, bob) = (try Home(), try Home())
        defer { for home in [ada, bob] { home.remove() } }
        try MockLogind.source.write(
            toFile: ada.folder + "/login.py",
            atomically: true,
            encoding: .utf8
        )
        try bob.shell("huddle up --detach --loopback --name bob --no-room")
        let script = """
            export DBUS_SYSTEM_BUS_ADDRESS=$DBUS_SESSION_BUS_ADDRESS
            soon() { until eval "$1"; do [ $SECONDS -lt 90 ] || { echo "never: $1" >&2; exit 1; }; sleep 0.05; done; }
            bob() { HUDDLE_SOCKET=\(bob.socket) huddle "$@"; }
            announce() {
                dbus-send --print-reply --dest=org.freedesktop.login1 /org/freedesktop/login1 \
                    org.freedesktop.login1.Manager.\(announcement) boolean:$1
            }
            trap 'kill -KILL $(jobs -p)' EXIT
            /usr/bin/python3 login.py >locks &
            soon 'grep ready locks'
            huddle up --loopback --name ada --room den >log 2>&1 & ada=$!
            soon 'grep "took sleep:shutdown" locks'
            bob join "$(huddle invite --link)"
            for round in 1 2; do
                huddle values set before $round
                announce true; soon "[ \\$(grep -c released locks) = $round ]"
                kill -STOP $ada
                soon 'bob status | grep "ada .* away"'
                [ "$(bob values get before)" = $round ]
                bob values set seat/$round bob --if-absent
                kill -CONT $ada
                announce false; soon "[ \\$(grep -c took locks) = $((round + 1)) ]"
                soon "huddle values get seat/$round | grep -x bob"
            done
            """
        let outcome = try ada.startShell(script, under: "dbus-run-session --").finish()
        #expect(outcome.code == 0, "\(outcome.errors)")
    }

    @Test("a room without disks is primary again when all its members are back")
    func withoutDisks() throws {
        let room = try Household(["ada", "bob"], options: ["--ephemeral"])
        try room[1].shell("huddle values set topic tea")
        kill(try room[0].processID, SIGKILL)
        try room[1].eventually("huddle status | grep 'writes wait'")
        try room[1].eventually("huddle status | grep 'the member ada; .* the room has no disks'")
        try room[0].shell("huddle up --detach --loopback --ephemeral")
        try room[1].eventually("huddle values set topic milk --expect tea")
        #expect(try room[0].shell("huddle values get topic") == "milk\n")
    }

    @Test("it waits for an adoption if the restart has lost an acknowledged write")
    func lostWithoutDisks() throws {
        let room = try Household(["ada", "bob"], options: ["--ephemeral"])
        try room[1].shell("huddle fault set --partition ada")
        try room[0].eventually("huddle status | grep 'bob .* away'")
        try room[0].shell(
            "huddle values set seat ada --if-absent && kill -9 \(try room[0].processID)"
        )
        try room[1].shell("huddle fault clear")
        try room[0].eventually("huddle up --detach --loopback --ephemeral")
        let loss = "writes were lost in the restart of ada"
        try room[1].eventually("huddle status | grep \"\(loss); run 'huddle adopt'\"")
        let refused = try room[1].run("values", "set", "seat", "bob", "--if-absent")
        #expect(refused.code != 0 && refused.errors.contains(loss), "\(refused.errors)")
        #expect(try room[1].shell("huddle adopt").contains("without those that were lost"))
        try room[1].shell("huddle values set seat bob --if-absent")
    }

    @Test("members without disks that restart remember that the room has one")
    func restartedWithoutDisks() throws {
        let room = try Household(["ada", "bob", "cy"], options: ["--ephemeral"])
        try room[0].shell("huddle down; huddle up --detach --loopback")
        try room[0].eventually("huddle values set topic tea")
        for index in [1, 2] {
            try room[index].eventually("huddle values get topic | grep tea")
            try room[index].shell("huddle down")
        }
        try room[0].shell("huddle down")
        for index in [1, 2] { try room[index].shell("huddle up --detach --loopback --ephemeral") }
        let advice = "it waits for the member ada; .* gone for good$"
        try room[1].eventually("huddle status | grep '\(advice)'")
    }

    @Test("a side that is cut off soon after a join says whom it waits for, and goes on talking")
    func cutOff() throws {
        let room = try Household(["ada", "bob"])
        try room[0].shell("huddle fault set --partition bob")
        try room[1].eventually("huddle status | grep 'writes wait'")
        let warning =
            "messages and files work, but writes and locks do not: it waits for the member ada"
        let status = try room[1].shell("huddle status")
        #expect(status.contains(warning), "\(status)")
        #expect(status.contains(try Regex("ada .* away")), "\(status)")
        #expect(try room[1].run("doctor").output.contains(warning))

        let cy = try Home()
        defer { cy.remove() }
        try cy.shell("huddle up --detach --loopback --name cy --no-room --accept all")
        let port = try #require(
            (try room[0].run("status", "--json").json["node"] as? [String: Any])?["port"] as? Int
        )
        let link = try room[1].shell("huddle invite --link").trimmingCharacters(in: .newlines)
        try cy.shell("huddle fault set --partition \(port); huddle join '\(link)'")
        try room[1].shell("echo notes >notes.txt; huddle send notes.txt --to cy")
        try cy.eventually("grep -rx notes Downloads")
        try cy.shell(
            """
            mkfifo in; huddle chat <>in >heard 2>&1 & trap "kill $!" EXIT
            until grep hello heard; do
                [ $SECONDS -lt 60 ]; HUDDLE_SOCKET=\(room[1].socket) huddle chat hello || [ $? = 4 ]
            done
            """
        )
        #expect(try cy.run("values", "set", "seat", "cy").errors.contains("waits for"))
    }

    @Test(
        "a session's values outlast the container that wrote them, and a restart of the server",
        arguments: [SIGTERM, SIGKILL]
    )
    func container(signal: Int32) throws {
        let room = try Household(["ada"])
        let container = try Home()
        defer { container.remove() }
        let link = try room[0].shell("huddle invite --temporary --link")
        try container.shell(
            """
            echo '\(link)' >link; huddle up --detach --loopback --name worker --join-file link
            echo '{"values": [{"key": "answer", "value": "42"}]}' | huddle values import - --session results
            """
        )
        kill(try container.processID, signal)
        try room[0].eventually("huddle peers | grep 'no peers'")
        let read = "huddle values get answer --session results"
        #expect(try room[0].shell(read) == "42\n")
        try room[0].shell("huddle down; huddle up --detach --loopback")
        #expect(try room[0].shell(read) == "42\n")
    }
}
