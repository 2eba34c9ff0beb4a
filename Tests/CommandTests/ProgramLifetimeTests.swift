import Foundation
import Glibc
import TestSupport
import Testing

@Suite(
    "How long a node's programs run",
    .sideBySide,
    .serialized,
    .enabled(if: TestFilm.isPossible, "needs mpv and ffmpeg"),
    .timeLimit(.minutes(3))
)
struct ProgramLifetimeTests {
    /// Starts `huddle watch` in the room of the home's node.
    private func startPlayer(in home: Home) throws -> Program.Running {
        let player = try home.startShell(
            "exec huddle watch --headless --json --name player >player.out"
        )
        try home.eventually("grep -q '\"event\":\"status\"' player.out")
        return player
    }

    /// Waits until the player has ended, and returns its output.
    private func output(of player: Program.Running, in home: Home) throws -> String {
        do {
            try home.eventually("grep -q 'this viewer' player.out")
        } catch {
            player.signal(SIGTERM)
            throw error
        }
        #expect(player.finish().code == 0)
        return try home.shell("cat player.out")
    }

    @Test("a player has left by the time its node has, even if the node then stops")
    func leave() throws {
        let room = try Household(["ada", "bob"])
        let player = try startPlayer(in: room[1])
        try room[1].shell("huddle leave; huddle down")
        let said = try output(of: player, in: room[1])
        #expect(said.contains("node has left the room"))
        try room[0].eventually("! huddle status | grep player")
    }

    @Test(
        "a player outlasts a stop and a crash of its node, and goes when the node has another room"
    )
    func restart() throws {
        let room = try Household(["ada", "bob"])
        let player = try startPlayer(in: room[1])
        try room[1].shell("huddle down")
        try room[0].shell("echo quit | huddle watch --headless --json --name visitor >/dev/null")
        try room[1].eventually("grep -q 'visitor joined' player.out")
        try room[1].shell("huddle up --detach --loopback")
        Glibc.kill(try room[1].processID, SIGKILL)
        try room[1].eventually("! huddle status")
        try room[1].shell("huddle up --detach --loopback --room other")
        #expect(try output(of: player, in: room[1]).contains("node is now in another room"))
        try room[0].eventually("! huddle status | grep player")
    }

    @Test("a player says so when it or its node is removed", arguments: ["bob", "player"])
    func removal(name: String) throws {
        let room = try Household(["ada", "bob"])
        let player = try startPlayer(in: room[1])
        try room[0].eventually("huddle status | grep player")
        try room[0].shell("huddle remove \(name)")
        #expect(try output(of: player, in: room[1]).contains("a member removed it"))
    }

    @Test("under nohup, commands and their player ignore a hangup; otherwise it ends them")
    func hangup() throws {
        let home = try Home()
        defer { home.remove() }
        let codes = try home.shell(
            #"""
            until_true() { until "$@" >/dev/null 2>&1; do [ $SECONDS -lt 60 ]; sleep 0.05; done; }
            trap 'kill $(jobs -p) 2>/dev/null || true' EXIT
            nohup huddle up --loopback --json >up.out & node=$!
            until_true grep pid up.out
            nohup huddle web --json >web.out & web=$!
            nohup huddle watch --headless --json \#(TestFilm.path) >watch.out & watch=$!
            huddle web --json >plain.out & plain=$!
            until_true grep url web.out; until_true grep url plain.out
            until_true grep '"state":"ready"' watch.out
            mpv=$(cat /proc/$watch/task/*/children)
            for process in $node $web $watch $mpv; do
                echo $((0x$(awk '/SigIgn/ { print $2 }' /proc/$process/status) & 1))
            done
            kill -HUP $node $web $watch $mpv $plain
            wait $plain || echo $?
            for process in $web $watch $node; do kill -TERM $process; wait $process || echo $?; done
            """#
        )
        #expect(codes == "1\n1\n1\n1\n129\n143\n143\n143\n")
    }
}
