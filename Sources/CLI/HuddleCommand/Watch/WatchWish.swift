import HuddleMedia
import MeshWire

/// What a person before one of the screens wants, by a key, a line or the desktop's media keys.
enum WatchWish: Hashable, Sendable {
    /// What a key asks for depends on what is on.
    case key(PlayerKey)
    case request(MediaRequest)
    /// One more person comes.
    case invite

    /// A line of a program that drives `huddle watch`: `play`, `pause`, `seek 12.5`, `rate 1.5`, `next`,
    /// `previous`, `invite`, `quit`.
    init?(line: String) {
        let words = line.split(separator: " ")
        let number = words.count == 2 ? Double(words[1]) : nil
        switch (words.first, number) {
        case ("play", nil): self = .request(.play)
        case ("pause", nil): self = .request(.pause)
        case ("next", nil): self = .request(.next)
        case ("previous", nil): self = .request(.previous)
        case ("invite", nil): self = .invite
        case ("quit", nil): self = .request(.quit)
        case ("seek", let seconds?) where (0...1e9).contains(seconds):
            self = .request(.seek(Int64(seconds * 1e9)))
        case ("rate", let factor?) where (0.0625...16).contains(factor):
            self = .request(.rate(Int32((factor * 1e6).rounded())))
        default: return nil
        }
        if words.count > 1, number == nil { return nil }
    }
}

/// Turns what a terminal sends for single keys into what they mean in the player's window.
struct TerminalKeys {
    /// What a terminal sends, and mpv's name of the key.
    private static let names: [[UInt8]: String] = [
        Array("\u{1b}[C".utf8): "RIGHT", Array("\u{1b}[D".utf8): "LEFT",
        Array("\u{1b}[A".utf8): "UP", Array("\u{1b}[B".utf8): "DOWN",
        Array("\u{1b}OC".utf8): "RIGHT", Array("\u{1b}OD".utf8): "LEFT",
        Array("\u{1b}OA".utf8): "UP", Array("\u{1b}OB".utf8): "DOWN",
        [0x20]: "SPACE", [0x7f]: "BS", [0x08]: "BS",
    ]

    /// The beginning of a key that takes several bytes.
    private var rest: [UInt8] = []

    /// What the keys that were pressed mean; what means nothing is passed over.
    mutating func read(_ bytes: [UInt8]) -> [WatchWish] {
        var wishes: [WatchWish] = []
        for byte in bytes {
            // Escape by itself was a key that means nothing.
            if rest == [0x1b], !"[O".utf8.contains(byte) { rest = [] }
            rest.append(byte)
            if rest == [0x1b] || rest == Array("\u{1b}[".utf8) || rest == Array("\u{1b}O".utf8) {
                continue
            }
            let name = Self.names[rest] ?? String(decoding: rest, as: UTF8.self)
            if name == "i" {
                wishes.append(.invite)
            } else if let key = PlayerKey(name: name) {
                wishes.append(.key(key))
            }
            rest = []
        }
        return wishes
    }
}
