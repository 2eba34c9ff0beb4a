import Huddle
import HuddleClient
import MeshWire

/// Tells a still picture from a stall, and notices a player that no longer responds.
struct ProgressMonitor {
    /// The properties that a probe reads, in this order.
    static let properties: [String] = ["audio-pts", "demuxer-cache-state"]

    private var lastSign: Instant = .zero
    private var probeSentAt: Instant?
    private var audio: (position: Double?, hasAdvanced: Bool) = (nil, false)

    mutating func noteFrame(now: Instant) { lastSign = now }

    func isResponsive(now: Instant) -> Bool { probeSentAt.map { now - $0 < .seconds(1) } ?? true }

    /// Returns whether a probe is due, and counts it as sent.
    mutating func takeProbe(isPlaying: Bool, now: Instant) -> Bool {
        guard probeSentAt == nil, now - lastSign >= .milliseconds(isPlaying ? 90 : 500) else {
            return false
        }
        (probeSentAt, lastSign) = (now, now)
        return true
    }

    /// Takes one answer of a probe; the last returns whether playback goes on.
    mutating func record(_ property: String, _ value: JSON) -> Bool {
        guard property == Self.properties.last else {
            audio = (value.double, value.double != audio.position)
            return false
        }
        probeSentAt = nil
        // Without sound, the only sign is that the next frame has been read.
        return audio.position == nil ? value["underrun"]?.flag == false : audio.hasAdvanced
    }
}
