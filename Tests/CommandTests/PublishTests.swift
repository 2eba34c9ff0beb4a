import Foundation
import Huddle
import Testing

/// `Tests/Python` has the other tests of these commands.
@Suite("huddle publish and subscribe", .sideBySide)
struct PublishTests {
    @Test(
        "lines and a large message cross a lossy network unchanged",
        .enabled(if: Lan.isAvailable)
    )
    func lossyNetwork() throws {
        try Lan.run(
            """
            host ada 10.1.0.1; host bob 10.1.0.2
            room --link ada bob
            for name in ada bob; do filter $name 'numgen random mod 100 < 5 drop'; done
            seq 10000 >lines; head -c 8000000 /dev/urandom >blob
            on bob subscribe a --count 10000 >lines.out 2>a.log & a=$!
            on bob subscribe b --count 1 --raw >blob.out 2>b.log & b=$!
            eventually 'grep subscribed a.log && grep subscribed b.log'
            on ada publish a <lines | grep -x '10000 messages received by bob'
            on ada publish b --raw <blob | grep -x '1 message received by bob'
            wait $a; wait $b
            cmp lines lines.out; cmp blob blob.out
            """
        )
    }

    @Test("a Swift program exchanges messages with them, and blocks nobody where it does not read")
    func swiftProgram() async throws {
        let household = try Household(["ada"])
        let node = try await household[0].guest(of: household.link())
        let session = try await #require(await node.room).standingSession("game")
        let inbox = await session.messages(on: "down")
        let script = try household[0].startShell(
            """
            head -c 3000000 /dev/zero | huddle publish unread --raw --session game >/dev/null
            huddle publish down hello --session game >receipt
            huddle subscribe up --count 1 --session game
            cat receipt
            """
        )
        for await message in inbox.prefix(1) { #expect(message.payload == Array("hello".utf8)) }
        try await session.send(Array("back".utf8), on: "up")
        #expect(script.finish().output == "back\n1 message received by guest\n")
        await node.stop()
    }
}
