import MeshTimeline
import HuddleMedia
import MeshWire
import Testing

@Suite("A player as the desktop sees it — MPRIS 2.2") struct MediaPlayerServiceTests {
    private static let second: Int64 = 1_000_000_000

    private static func instant(_ seconds: Double) -> Instant {
        Instant(nanoseconds: Int64(seconds * 1e9))
    }

    private static func running(at position: Int64, _ instant: Instant) -> MediaPlayerService.Status
    {
        var status = MediaPlayerService.Status()
        (status.track, status.duration, status.isPlaying) = (1, 100 * second, true)
        (status.position, status.instant) = (position, instant)
        return status
    }

    private static func members(_ signals: [BusMessage]) -> [String] {
        signals.compactMap(\.member)
    }

    @Test("a position that was to be expected is told to nobody, a jump is") func jumps() {
        var service = MediaPlayerService(name: "x")
        let first = service.update(Self.running(at: 0, Self.instant(10)))
        #expect(Self.members(first) == ["PropertiesChanged"])
        // A tenth of a second off, as a player that drifts is.
        let second = service.update(Self.running(at: 5 * Self.second, Self.instant(15.1)))
        #expect(second.isEmpty)
        let third = service.update(Self.running(at: 10 * Self.second, Self.instant(15.2)))
        #expect(Self.members(third) == ["Seeked"])
        #expect(third.first?.body == [.int64(10_000_000)])
        #expect(service.status.position(at: Self.instant(16.2)) == 11 * Self.second)
        #expect(service.status.position(at: Self.instant(1e6)) == 100 * Self.second)
    }

    @Test("only what changed is told") func changes() {
        var service = MediaPlayerService(name: "x")
        var status = Self.running(at: 0, .zero)
        _ = service.update(status)
        status.isPlaying = false
        let signals = service.update(status)
        #expect(signals.count == 1)
        #expect(signals.first?.body[1] == .dictionary(["PlaybackStatus": .string("Paused")]))
        status.allowed = [.seek]
        let refused = BusValue.boolean(false)
        let changed = service.update(status).first?.body[1]
        #expect(
            changed
                == .dictionary([
                    "CanPlay": refused, "CanPause": refused, "MinimumRate": .double(1),
                    "MaximumRate": .double(1),
                ])
        )
    }

    struct Row: CustomTestStringConvertible, Sendable {
        var method: String
        var body: [BusValue]
        var request: MediaRequest?
        var because: String
        var testDescription: String { "\(method) \(body): \(because)" }
    }

    private static let track = BusValue.path("/huddle/track/1")

    private static func set(_ name: String, _ value: Double) -> [BusValue] {
        [.string(MediaPlayerService.player), .string(name), .variant(.double(value))]
    }

    @Test(
        "calls with numbers",
        arguments: [
            Row(
                method: "Seek",
                body: [.int64(.max)],
                request: .seek(100 * second),
                because: "to the end"
            ),
            Row(
                method: "Seek",
                body: [.int64(.min)],
                request: .skip(-(1 << 60) / 1000 * 1000),
                because: "cut"
            ),
            Row(method: "Seek", body: [], request: nil, because: "no number"),
            Row(
                method: "SetPosition",
                body: [track, .int64(3)],
                request: .seek(3000),
                because: "as asked"
            ),
            Row(
                method: "SetPosition",
                body: [track, .int64(-1)],
                request: nil,
                because: "before it"
            ),
            Row(
                method: "SetPosition",
                body: [track, .int64(.max)],
                request: nil,
                because: "behind it"
            ),
            Row(
                method: "SetPosition",
                body: [.path("/huddle/track/2"), .int64(3)],
                request: nil,
                because: "another track"
            ),
            Row(method: "Next", body: [], request: nil, because: "there is none"),
            Row(
                method: "Set",
                body: set("Rate", 1.5),
                request: .rate(1_500_000),
                because: "as asked"
            ),
            Row(
                method: "Set",
                body: set("Rate", 1e300),
                request: .rate(16_000_000),
                because: "cut"
            ),
            Row(method: "Set", body: set("Rate", -1), request: .rate(62_500), because: "cut"),
            Row(method: "Set", body: set("Rate", 0), request: .pause, because: "no speed"),
            Row(method: "Set", body: set("Rate", .nan), request: nil, because: "no number"),
            Row(method: "Set", body: set("Volume", 7), request: .volume(100), because: "cut"),
            Row(method: "Set", body: set("Position", 7), request: nil, because: "only read"),
        ]
    )
    func calls(_ row: Row) throws {
        var service = MediaPlayerService(name: "x")
        _ = service.update(Self.running(at: 0, .zero))
        let interface =
            row.method == "Set" ? "org.freedesktop.DBus.Properties" : MediaPlayerService.player
        let target = BusMessage.Target(
            name: "",
            path: MediaPlayerService.path,
            interface: interface
        )
        let answer = service.answer(.call(target, row.method, row.body), now: .zero)
        #expect(try #require(answer).request == row.request)
    }
}
