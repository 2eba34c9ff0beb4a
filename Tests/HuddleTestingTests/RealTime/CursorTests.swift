import Huddle
import HuddleTesting
import MeshFaults
import Testing

@Suite("A cursor beside transfers")
@MainActor
struct CursorTests {
    @Test("at 5 % loss, most positions arrive while all links are full", arguments: UInt64(1)...3)
    func share(seed: UInt64) async throws {
        let room = try await TestRoom(of: 3, seed: seed)
        room.network.set(try LinkConditions(parsing: "rate 2Mbit/s delay 5ms loss 5%"))
        let cursors = room.sessions.map { $0.channel("cursor", of: Int.self, mode: .unreliable) }
        let readers = [await cursors[0].messages(), await cursors[1].messages()]
        let blobs = await room.sessions[0].messages(on: "blobs")
        for session in room.sessions {
            try session.post(Array(repeating: 7, count: 900_000), on: "blobs")
        }
        var seen: [[Int]] = [[], []]
        for position in 1...120 {
            try cursors[2].post(position)
            await room.advance(1 / 60)
            seen = zip(seen, readers).map { $0 + $1.drain().map(\.value) }
        }
        #expect(blobs.drain().isEmpty, "the transfers ended too early")
        for positions in seen { #expect(positions.count > 90, "\(positions.count) of 120") }
    }
}
