import MeshTimeline
import MeshWire

/// What a person asked for in the player's window or in a terminal.
package enum PlayerKey: Hashable, Sendable {
    case request(MediaRequest)
    /// Stand while the others go on, or go where they are.
    case pauseAlone
    /// Move by so many frames, where it stands.
    case step(frames: Int)
    case multiplySpeed(Double)
    /// Return to where the last seek began.
    case undo
    case chat, help

    /// The keys that Huddle adds to mpv's, as commands; a binding in `input.conf` takes precedence.
    static let added: KeyValuePairs<String, String> = [
        "P": "pause-alone", "ENTER": "chat", "KP_ENTER": "chat", "?": "help", "h": "help",
        "Ctrl+z": "revert-seek",
    ]

    /// The meaning of an mpv command that concerns the group; `nil` if mpv may run it itself.
    package init?(command: String) {
        let prefixes: [Substring] = [
            "no-osd", "osd-auto", "osd-bar", "osd-msg", "osd-msg-bar", "repeatable",
        ]
        let words: [Substring] = command.split(separator: " ").drop(while: prefixes.contains).map(
            \.self
        )
        guard !command.contains(/[;"\\]/) else { return nil }
        let number: Double? = words.dropFirst().lazy.compactMap(Self.number).first
        switch (words.first?.replacing("_", with: "-"), words.dropFirst().first, number) {
        case ("cycle", "pause", _): self = .request(.playPause)
        case ("set", "pause", _): self = .request(words.last == "yes" ? .pause : .play)
        case ("seek", _, let seconds?) where !command.contains(/absolute|percent/):
            self = .request(.skip(Int64(seconds * 1e9)))
        case ("frame-step", _, _): self = .step(frames: Int(number ?? 1))
        case ("frame-back-step", _, _): self = .step(frames: -1)
        case ("multiply", "speed", let factor?): self = .multiplySpeed(factor)
        case ("set", "speed", let speed?): self = .request(.rate(Self.rate(speed)))
        case ("playlist-next", _, _): self = .request(.next)
        case ("playlist-prev", _, _): self = .request(.previous)
        case ("quit", _, _), ("quit-watch-later", _, _): self = .request(.quit)
        case ("revert-seek", nil, _): self = .undo
        case ("pause-alone", nil, _): self = .pauseAlone
        case ("chat", nil, _): self = .chat
        case ("help", nil, _): self = .help
        default: return nil
        }
    }

    /// A number or a fraction, as in `1/1.1`.
    private static func number(_ word: Substring) -> Double? {
        let parts: [Double?] = word.split(separator: "/").map { Double($0) }
        guard let first = parts.first ?? nil, let divisor = parts.count == 1 ? 1 : parts[1] else {
            return nil
        }
        return abs(first / divisor) < 1e9 ? first / divisor : nil
    }

    /// The nearest possible rate to a speed, in millionths.
    package static func rate(_ speed: Double) -> Int32 {
        let (lowest, highest): (Int32, Int32) = (
            Timeline.rates.lowerBound, Timeline.rates.upperBound
        )
        let rate: Int32 = Int32(min(max(speed * 1e6, Double(lowest)), Double(highest)).rounded())
        // Faster and then slower must return to exactly normal speed.
        return abs(rate - Timeline.normalRate) < 100 ? Timeline.normalRate : rate
    }

    /// What the key asks for where something `isRunning`, or would run, at a `rate` in millionths, and has frames of
    /// this length in nanoseconds; `nil` for a key that is not about what is on.
    package func request(isRunning: Bool, rate: Int32, frame: Int64) -> MediaRequest? {
        switch self {
        case .request(let request): request
        // Nobody can step through what runs, so it stops first.
        case .step(let frames): isRunning ? .pause : .skip(Int64(frames) * frame)
        case .multiplySpeed(let factor): .rate(Self.rate(Double(rate) / 1e6 * factor))
        case .pauseAlone, .undo, .chat, .help: nil
        }
    }
}
