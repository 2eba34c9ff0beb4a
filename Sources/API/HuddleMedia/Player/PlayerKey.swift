import MeshTimeline
import MeshWire

/// What a person asked for by a key, in the player's window or in a terminal: an intent, not a guess from what
/// the player does.
package enum PlayerKey: Hashable, Sendable {
    /// Run if it stands, stand if it runs.
    case playPause
    /// Stand while the others go on, or go where they are.
    case pauseAlone
    /// Move by so many seconds.
    case skip(seconds: Int)
    /// Move by so many frames, where it stands.
    case step(frames: Int)
    /// A tenth faster or slower.
    case faster, slower
    /// The speed that the item was made for.
    case normalRate
    /// Another entry of the playlist.
    case next, previous
    /// No more of it.
    case quit

    /// The keys of mpv's names, and what each means to everybody.
    static let shared: KeyValuePairs<String, PlayerKey> = [
        "SPACE": .playPause, "p": .playPause, "PLAYPAUSE": .playPause, "P": .pauseAlone,
        "LEFT": .skip(seconds: -5), "RIGHT": .skip(seconds: 5),
        "DOWN": .skip(seconds: -60), "UP": .skip(seconds: 60),
        ",": .step(frames: -1), ".": .step(frames: 1),
        "[": .slower, "]": .faster, "BS": .normalRate,
        "<": .previous, ">": .next, "PREV": .previous, "NEXT": .next,
        "q": .quit, "CLOSE_WIN": .quit,
    ]

    /// Keys that change nothing for the others, and what mpv does by itself.
    static let local: KeyValuePairs<String, String> = [
        "f": "cycle fullscreen", "MBTN_LEFT_DBL": "cycle fullscreen", "ESC": "set fullscreen no",
        "9": "add volume -2", "0": "add volume 2", "m": "cycle mute",
        "v": "cycle sub-visibility", "j": "cycle sub", "SHARP": "cycle audio", "o": "show-progress",
    ]

    /// The word by which mpv hands the key back.
    var verb: String {
        switch self {
        case .playPause: "play-pause"
        case .pauseAlone: "pause-alone"
        case .skip(let seconds): "skip \(seconds)"
        case .step(let frames): "step \(frames)"
        case .faster: "faster"
        case .slower: "slower"
        case .normalRate: "normal-rate"
        case .next: "next"
        case .previous: "previous"
        case .quit: "quit"
        }
    }

    /// What the key of this name of mpv's means to everybody; `nil` if nothing.
    package init?(name: String) {
        guard let key = Self.shared.first(where: { $0.key == name })?.value else { return nil }
        self = key
    }

    /// What the key asks for where something `isRunning`, or would run, at a `rate` in millionths, and has frames of
    /// this length in nanoseconds; `nil` for ``pauseAlone``, which is about one person and not about what is on.
    package func request(isRunning: Bool, rate: Int32, frame: Int64) -> MediaRequest? {
        let (rates, tenth) = (Timeline.rates, Timeline.normalRate / 10)
        return switch self {
        case .playPause: .playPause
        case .pauseAlone: nil
        case .skip(let seconds): .skip(Int64(seconds) * 1_000_000_000)
        // Nobody can step through what runs, so it stops first.
        case .step(let frames): isRunning ? .pause : .skip(Int64(frames) * frame)
        case .faster: .rate(min(rate + tenth, rates.upperBound))
        case .slower: .rate(max(rate - tenth, rates.lowerBound))
        case .normalRate: .rate(Timeline.normalRate)
        case .next: .next
        case .previous: .previous
        case .quit: .quit
        }
    }

    /// The key that has this verb, if one of ``shared`` has.
    init?(verb: String) {
        guard let key = Self.shared.first(where: { $0.value.verb == verb })?.value else {
            return nil
        }
        self = key
    }
}
