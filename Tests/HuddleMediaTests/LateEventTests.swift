import Huddle
import HuddleClient
import MeshPlayback
import MeshWire
import Testing

@testable import HuddleMedia

@Suite("Late events of mpv", .enabled(if: Clips.arePossible, "needs mpv and ffmpeg"))
struct LateEventTests {
    @Test("the start of a replaced item does not stop the current one")
    func replacedItem() async throws {
        let test = try await TestPlayer()
        try await test.load(Clips.film)
        test.log.clear()
        await test.player.handle(.event("start-file", ["playlist_entry_id": 0]), .zero)
        await test.player.perform(.seek(1_000_000_000, isExact: true))
        try await test.log.wait("it seeks") { $0.reports.contains(.restarted) }
        #expect(!test.log.outputs.contains { if case .failed = $0 { true } else { false } })
        await test.player.end()
    }
}
