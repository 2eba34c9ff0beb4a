import Testing

/// Uses two processes, because all participants of a simulation share one main thread.
struct BlockedMainThreadTests {
    @Test("a newcomer's messages wait for a recipient whose main thread is blocked")
    func newcomerSends() async throws {
        try await withParty(["recipient", "newcomer"], grace: 30) { party in
            let (recipient, newcomer): (Peer, Peer) = (party.peers[0], party.peers[1])
            _ = try await gather([recipient])
            try await newcomer.expect("session ")
            recipient.tell("listen notes")
            recipient.tell("block 3")
            try await recipient.expect("blocking")
            newcomer.tell("join")
            newcomer.tell("stream 4 early")
            try await newcomer.expect("streamed 4")
            try await recipient.expect("note 4 early")
            let notes: [String] = recipient.lines.filter { $0.hasPrefix("note ") }
            #expect(notes.map { $0.split(separator: " ")[1] } == ["1", "2", "3", "4"])
        }
    }
}
