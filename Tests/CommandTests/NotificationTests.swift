import Foundation
import Huddle
import Testing

private let hasBus = [
    "/usr/bin/dbus-run-session", "/usr/lib/python3/dist-packages/dbus",
    "/usr/lib/python3/dist-packages/gi",
]
.allSatisfy(FileManager.default.fileExists)

@Suite(
    "Notifications, on a private bus",
    .sideBySide,
    .enabled(if: hasBus, "needs dbus, python3-dbus and python3-gi")
)
struct NotificationTests {
    /// A notification service that logs what it shows, and presses a button of the latest on request.
    private static let service = """
        import dbus, dbus.service
        from dbus.mainloop.glib import DBusGMainLoop
        from gi.repository import GLib
        NAME = "org.freedesktop.Notifications"
        class Service(dbus.service.Object):
            count = 0
            @dbus.service.method(NAME, "", "as")
            def GetCapabilities(self): return ["actions", "body", "body-markup"]
            @dbus.service.method(NAME, "susssasa{sv}i", "u")
            def Notify(self, program, old, icon, summary, body, actions, hints, timeout):
                assert old <= self.count, "another server's ID"
                self.count += 1
                self.latest = old or self.count, dict(zip(actions[1::2], actions[::2]))
                print(f"{summary}: {body} {list(map(str, actions[1::2]))}", flush=True)
                return self.latest[0]
            @dbus.service.method(NAME, "u", "")
            def CloseNotification(self, number): print("closed", flush=True)
            @dbus.service.signal(NAME, "us")
            def ActionInvoked(self, number, action): pass
            @dbus.service.method(NAME, "s", "")
            def Press(self, label): self.ActionInvoked(self.latest[0], self.latest[1][label])
        bus = dbus.SessionBus(mainloop=DBusGMainLoop())
        service, name = Service(bus, "/org/freedesktop/Notifications"), dbus.service.BusName(NAME, bus)
        print("ready", flush=True)
        GLib.MainLoop().run()
        """

    @Test(
        "offers and invitations can be answered there, also after a restart, and an answered offer is closed"
    )
    func answers() async throws {
        let room = try Household(["ada", "bob"])
        let ada = room[0].environment.map { "\($0)='\($1)'" }.joined(separator: " ")
        let script = """
            soon() { until eval "$1"; do [ $SECONDS -lt 90 ] || { echo "never: $1" >&2; exit 1; }; sleep 0.05; done; }
            offer() { echo tea >"$1"; env \(ada) "$(command -v huddle)" send --no-wait "$PWD/$1"; }
            name=org.freedesktop.Notifications
            press() { dbus-send --print-reply --dest=$name /org/freedesktop/Notifications $name.Press string:$1; }
            trap 'kill $(jobs -p)' EXIT
            /usr/bin/python3 service.py >shown &
            soon 'grep ready shown'
            huddle down; huddle up --detach --loopback
            offer '<b>'; soon "grep -F \\"ada offers a file: &lt;b&gt; ['Accept', 'Decline']\\" shown"
            offer two; soon 'grep "ada offers 2 files" shown'
            kill $!; wait $! || true; : >shown; /usr/bin/python3 service.py >shown &
            soon 'grep "ada offers 2 files" shown'
            press Accept; soon '[ -e "Downloads/Huddle/<b>" -a -e Downloads/Huddle/two ] && grep closed shown'
            offer three; soon 'grep "a file: three" shown'
            press Decline; soon 'huddle files | grep "three.*declined"'
            echo invite; until [ -e posted -o ! -e script ]; do sleep 0.05; done; SECONDS=0
            soon 'grep "guest invites you: Chess" shown'
            press Accept; soon 'huddle notices | grep "Chess.*answered"'
            """
        try Self.service.write(
            toFile: room[1].folder + "/service.py",
            atomically: true,
            encoding: .utf8
        )
        let run = try room[1].startShell(script, under: "dbus-run-session --")
        while let line = run.outputLine(), line != "invite" {}
        let guest = try await room[0].guest(of: room.link())
        try room[1].eventually("huddle status | grep 'session room.*guest'")
        let joined = try #require(await guest.room)
        try await joined.post(
            .invitation(1, activity: "chess"),
            "Chess"
        )
        try room[1].shell("touch posted")
        let outcome = run.finish()
        await guest.stop()
        #expect(outcome.code == 0, "\(outcome.errors)")
    }
}
