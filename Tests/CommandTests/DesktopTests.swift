import Foundation
import TestSupport
import Testing

private let hasDesktopTools =
    MockLogind.isPossible && FileManager.default.isExecutableFile(atPath: "/usr/bin/playerctl")

@Suite(
    "The desktop, on a private bus",
    .sideBySide,
    .enabled(
        if: hasDesktopTools && TestFilm.isPossible,
        "needs dbus, playerctl, python3-dbus, python3-gi and mpv"
    )
)
struct DesktopTests {
    private static let script = """
        export DBUS_SYSTEM_BUS_ADDRESS=$DBUS_SESSION_BUS_ADDRESS
        soon() { until eval "$1"; do [ $SECONDS -lt 90 ] || { echo "never: $1" >&2; exit 1; }; sleep 0.05; done; }
        player() { DBUS_SYSTEM_BUS_ADDRESS=unix:path=none playerctl "$@"; }
        call() { dbus-send --print-reply --dest="$1" "${@:2}"; }
        announce() { call org.freedesktop.login1 /org/freedesktop/login1 org.freedesktop.login1.Manager.Announce boolean:$1; }
        trap 'kill $(jobs -p)' EXIT
        /usr/bin/python3 login.py >locks &
        soon 'grep ready locks'
        huddle watch film.mkv --headless --loopback --json >events &
        name=org.mpris.MediaPlayer2.huddle.instance$!
        soon '[ "$(player metadata mpris:length)" = 100000000 ]'
        [ "$(player status)" = Paused ]; [ "$(player metadata title)" = film.mkv ]
        call $name /org/mpris/MediaPlayer2 org.freedesktop.DBus.Introspectable.Introspect | grep SetPosition
        player position 12; soon '[ "$(player position)" = 12.000000 ]'
        player position 5+; soon '[ "$(player position)" = 17.000000 ]'
        player volume 0.5; soon '[ "$(player volume)" = 0.500000 ]'
        player play; soon 'grep "took idle" locks'
        announce true; soon 'grep "released sleep" locks && grep aside events'
        announce false; soon '[ $(grep -c "took sleep" locks) = 2 ] && tail -1 events | grep "running.*ready"'
        player stop; soon '[ "$(player status)" = Paused ] && [ $(grep -c "took idle" locks) = $(grep -c "released idle" locks) ]'
        call $name /org/mpris/MediaPlayer2 org.mpris.MediaPlayer2.Quit || true
        wait $!
        """

    @Test("media keys, introspection, the screen and sleep")
    func desktop() throws {
        let home = try Home()
        defer { home.remove() }
        try MockLogind.source.write(
            toFile: home.folder + "/login.py",
            atomically: true,
            encoding: .utf8
        )
        try home.shell(
            "ffmpeg -v error -nostdin -f lavfi -i testsrc2=size=64x36:rate=10 -t 100 film.mkv"
        )
        let outcome = try home.startShell(Self.script, under: "dbus-run-session --").finish()
        #expect(outcome.code == 0, "\(outcome.errors)")
    }
}
