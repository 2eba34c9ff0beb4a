import Glibc
import Testing

@Suite("A program and the node that let it in")
struct NodeDepartureTests {
    @Test("a program leaves the room with its node, and enters the node's next room")
    func leavesAndReturns() async throws {
        try await withUser(isUp: false) { environment in
            func huddle(_ words: String...) throws -> Peer {
                try Peer(words[0], "huddle", words, environment: environment)
            }
            let first = try huddle("up", "--loopback")
            defer { first.stop() }
            try await first.expect("✓")
            let program = try Peer(
                "ada",
                "SharePlayPeer",
                ["-", "local"],
                environment: environment
            )
            defer { program.stop() }
            try await program.hears("eligible true")
            program.tell("activate film")
            try await program.expect("session ")
            program.tell("join")
            try await program.expect("state joined")

            let leave = try huddle("leave", "--json")
            defer { leave.stop() }
            try await leave.expect("{")
            #expect(try await program.expect("state invalidated ") == "this node left the room")
            first.stop()

            let second = try huddle("up", "--loopback", "--room", "next")
            defer { second.stop() }
            try await program.expect("eligible true")
            program.tell("activate sequel")
            #expect(try await program.expect("session ").contains("sequel"))
        }
    }

    @Test("a program soon tries again if its node did not answer")
    func triesAgain() async throws {
        try await withUser(isUp: false) { environment in
            let node = try Peer("node", "huddle", ["up", "--loopback"], environment: environment)
            defer { node.stop() }
            try await node.expect("✓")
            node.signal(SIGSTOP)
            let program = try Peer(
                "ada",
                "SharePlayPeer",
                ["-", "local"],
                environment: environment
            )
            defer { program.stop() }
            // An activation waits for the outcome of the first attempt.
            program.tell("activate film")
            try await program.expect("error ")
            node.signal(SIGCONT)
            try await program.expect("eligible true")
        }
    }
}
