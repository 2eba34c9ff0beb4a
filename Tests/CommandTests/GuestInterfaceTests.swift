import TestSupport
import Testing

@Suite(
    "Programs keep to the node's interfaces",
    .sideBySide,
    .enabled(if: Lan.isAvailable && TestFilm.isPossible, "needs root, nft, mpv and ffmpeg")
)
struct GuestInterfaceTests {
    @Test(
        "guests' ports and links, and a viewer's own room, follow --interface unless it is given again"
    )
    func inheritance() throws {
        let facts = try Lan.run(
            #"""
            host ada 10.1.0.1; host cafe 10.1.0.2; host friend 10.9.0.2 vpn
            plug ada wg0 vpn 10.9.0.1/24
            ip -n cafe route add 10.9.0.0/24 via 10.1.0.1
            knock() { at $1 timeout 20 bash -c ": </dev/tcp/$2/$3" 2>/dev/null && echo open || echo closed; }
            # serve PORT COMMAND...: prints the link's host, and who can connect.
            serve() {
                on ada "${@:2}" --guest-port $1 --plain-http --json >/run/$1.out &
                eventually "grep guestURL /run/$1.out"
                echo $(grep -oP '"guestURL":"http://\K[^:]*' /run/$1.out) $(knock friend 10.9.0.1 $1) \
                    $(knock ada 10.9.0.1 $1) $(knock cafe 10.1.0.1 $1) $(knock cafe 10.9.0.1 $1)
            }
            on ada up --detach --interface wg0 --no-room >&2
            serve 9001 watch \#(TestFilm.path) --headless --web
            grep '"event":"invite"' /run/9001.out | grep -oP '&[ab]=\K[^:]*'
            serve 9002 web --lan
            serve 9003 web --lan --interface eth0
            on ada down >&2
            serve 9005 watch \#(TestFilm.path) --headless --web
            grep '"event":"invite"' /run/9005.out | grep -oP '&[ab]=\K[^:]*'
            on ada up --detach --loopback >&2
            serve 9004 web --lan
            """#
        )
        #expect(
            facts == """
                10.9.0.1 open open closed closed
                10.9.0.1
                10.9.0.1 open open closed closed
                10.1.0.1 closed closed open closed
                10.9.0.1 open open closed closed
                10.9.0.1
                127.0.0.1 closed closed closed closed

                """
        )
    }
}
