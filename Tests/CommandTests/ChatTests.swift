import Huddle
import MeshFaults
import Testing

@Suite("huddle chat", .sideBySide)
struct ChatTests {
    private func waitForStatus(_ pattern: String, in home: Home) throws {
        let loop: String = "until huddle status | grep '\(pattern)'; do sleep .1; done"
        try home.shell("timeout 60 sh -c \"\(loop)\" || ! huddle status >&2")
    }

    @Test("tells a reader that fell behind why it was disconnected")
    func slowReader() throws {
        let home: Home = try Home()
        defer { home.remove() }
        let output: String = try home.shell(
            """
            huddle up --loopback --detach >&2
            mkfifo in out
            huddle chat <>in >out 2>errors &
            exec 3<out
            echo hello >in; read -r <&3
            yes "$(printf %08000d 0)" | head -n 700 | huddle chat >/dev/null
            cat <&3 >/dev/null; wait $! || cat errors
            """
        )
        #expect(output.contains("this command fell behind"))
    }

    @Test("does not blame the reader for a node that dies while it still accepts connections")
    func dyingNode() throws {
        let home: Home = try Home()
        defer { home.remove() }
        let output: String = try home.shell(
            """
            mkdir -m 700 dying; mkfifo ready
            python3 - <<'PYTHON' &
            import socket
            listener = socket.socket(socket.AF_UNIX)
            listener.bind("dying/node.sock")
            listener.listen()
            open("ready", "w").close()
            for _ in range(2):
                listener.accept()[0].close()
            PYTHON
            cat ready; code=0; huddle chat --socket "$PWD/dying/node.sock" 2>&1 </dev/null || code=$?
            [ $code = 4 ]; wait
            """
        )
        #expect(output.contains("the node may have stopped"))
    }

    @Test(
        "fails for a member that is away, but not for a program without a chat",
        arguments: [true, false]
    )
    func missedLine(isGuestAway: Bool) async throws {
        let (ada, ben): (Home, Home) = (try Home(), try Home())
        defer { for home in [ada, ben] { home.remove() } }
        let link: String = try ada.shell("huddle up --loopback --detach >&2; huddle invite --link")
        try ben.shell("huddle up --loopback --detach --no-room --name ben")
        try ben.shell("huddle join '\(link.dropLast())'; huddle chat </dev/null")
        // Reading brings ada up to date with ben's entry into the chat.
        try ada.shell("huddle values list; huddle chat first")

        // A library node is a member of the room that never enters the chat.
        let guest: Node = try await ada.guest(of: ada.shell("huddle invite --link"))
        try waitForStatus("guest", in: ada)
        if isGuestAway {
            await guest.withFaults { $0.add(FaultRule(nil, direction: .outgoing)) }
            try waitForStatus("guest.*away", in: ada)
        }
        let single: Program.Outcome = try ada.run("chat", "second", "--json")
        let piped: Program.Outcome = try ada.run("chat", input: "third\n")
        await guest.stop()
        let missed: String = isGuestAway ? #""guest""# : ""
        #expect(single.output == #"{"delivered":["ben"],"missed":[\#(missed)]}"# + "\n")
        for outcome in [single, piped] {
            #expect(outcome.code == (isGuestAway ? 4 : 0))
            #expect(outcome.errors.contains("did not reach guest") == isGuestAway)
        }
    }
}
