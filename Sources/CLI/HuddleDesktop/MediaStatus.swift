import HuddleMedia
package import MeshTimeline
package import MeshWire

/// What the desktop sees of a player, and what its calls mean (MPRIS 2.2).
///
/// `CanControl` is true even for a viewer who may only change the volume, because many desktops
/// would hide the player otherwise.
package struct MediaStatus: Sendable {
    /// The playlist entry, from 1; `nil` if nothing is loaded.
    package var track: Int?
    package var title: String = ""
    /// In nanoseconds; 0 if unknown.
    package var duration: Int64 = 0
    /// In nanoseconds, at ``instant``.
    package var position: Int64 = 0
    package var instant: Instant = .zero
    /// In millionths.
    package var rate: Int32 = Timeline.normalRate
    package var isPlaying: Bool = false
    package var hasNext: Bool = false
    package var hasPrevious: Bool = false
    package var allowed: Set<PlaybackRules.Action> = Set(PlaybackRules.Action.allCases)
    /// In percent.
    package var volume: Double = 100

    package init() {}

    private var trackPath: String { "/huddle/track/\(track ?? 0)" }

    private func may(_ action: PlaybackRules.Action) -> Bool {
        track != nil && allowed.contains(action)
    }

    func position(at now: Instant) -> Int64 {
        guard isPlaying, now > instant else { return position }
        let later: Int64 = position + Int64((now - instant).milliseconds * Double(rate))
        return duration > 0 ? max(position, min(later, duration)) : later
    }

    /// All properties but the position, whose changes are not signalled.
    var properties: [String: BusValue] {
        let rates: ClosedRange<Int32> = allowed.contains(.rate) ? Timeline.rates : rate...rate
        var metadata: [String: BusValue] = [
            "mpris:trackid": .path(trackPath), "xesam:title": .string(title),
            "xesam:trackNumber": .int32(Int32(track ?? 0)),
        ]
        if duration > 0 { metadata["mpris:length"] = .integer(duration / 1000) }
        return [
            "Identity": .string("Huddle"), "CanQuit": .boolean(true), "CanRaise": .boolean(false),
            "HasTrackList": .boolean(false), "SupportedUriSchemes": .strings([]),
            "SupportedMimeTypes": .strings([]), "CanControl": .boolean(true),
            "PlaybackStatus": .string(track == nil ? "Stopped" : isPlaying ? "Playing" : "Paused"),
            "Rate": .double(Double(rate) / 1e6), "Volume": .double(volume / 100),
            "MinimumRate": .double(Double(rates.lowerBound) / 1e6),
            "MaximumRate": .double(Double(rates.upperBound) / 1e6),
            "Metadata": .dictionary(track == nil ? [:] : metadata),
            "CanPlay": .boolean(may(.playPause)), "CanPause": .boolean(may(.playPause)),
            "CanSeek": .boolean(may(.seek)), "CanGoNext": .boolean(hasNext && may(.item)),
            "CanGoPrevious": .boolean(hasPrevious && may(.item)),
        ]
    }

    /// The meaning of a method call or of a property's new value; `nil` if it has none or is not allowed.
    func request(_ name: String, _ values: [BusValue], now: Instant) -> MediaRequest? {
        let limit: Int64 = Timeline.itemTimes.upperBound / 1000
        switch (name, values.last) {
        case ("Quit", _): return .quit
        case ("Play", _) where may(.playPause): return .play
        case ("PlayPause", _) where may(.playPause): return .playPause
        // Stop only pauses, so that a slip on a headset does not lose the group's position.
        case ("Pause", _), ("Stop", _), ("Rate", .double(0)?): return may(.playPause) ? .pause : nil
        case ("Next", _) where hasNext && may(.item): return .next
        case ("Previous", _) where hasPrevious && may(.item): return .previous
        case ("Seek", .integer(let microseconds)?) where may(.seek):
            let offset: Int64 = min(max(microseconds, -limit), limit) * 1000
            let isBeyond: Bool = duration > 0 && offset > duration - position(at: now)
            return isBeyond && hasNext && may(.item) ? .next : .skip(offset)
        case ("SetPosition", .integer(let microseconds)?)
        where may(.seek) && values.first == .path(trackPath):
            return (0...(duration > 0 ? duration / 1000 : limit)).contains(microseconds)
                ? .seek(microseconds * 1000) : nil
        case ("Rate", .double(let speed)?) where speed.isFinite && may(.rate):
            return .rate(PlayerKey.rate(speed))
        case ("Volume", .double(let level)?) where level.isFinite:
            return .volume(min(max(level, 0), 1) * 100)
        default: return nil
        }
    }
}
