import HuddleMedia
import MeshWire

/// What a person before one of the screens wants, by a key, a line or the desktop's media keys.
enum WatchWish: Hashable, Sendable {
    /// What a key asks for depends on what is on.
    case key(PlayerKey)
    case request(MediaRequest)
    /// One more person comes.
    case invite
    /// Removes all browser guests, and replaces their link.
    case revoke
    case chat(String)
    /// The chat message that is being typed at the terminal; `nil` once it is cancelled.
    case draft(String?)

    /// Whether it is about what is playing.
    var needsItem: Bool {
        switch self {
        case .request(let request), .key(.request(let request)): request != .quit
        case .key(let key): key != .help
        case .invite, .revoke, .chat, .draft: false
        }
    }

    /// A line of a program that drives `huddle watch`: `play`, `pause`, `seek 12.5`, `rate 1.5`, `next`,
    /// `previous`, `undo`, `chat TEXT`, `invite`, `revoke`, `quit`.
    init?(line: String) {
        if line.hasPrefix("chat ") {
            self = .chat(String(line.dropFirst(5)))
            return
        }
        let words = line.split(separator: " ")
        let number = words.count == 2 ? Double(words[1]) : nil
        switch (words.first, number) {
        case ("play", nil): self = .request(.play)
        case ("pause", nil): self = .request(.pause)
        case ("next", nil): self = .request(.next)
        case ("previous", nil): self = .request(.previous)
        case ("invite", nil): self = .invite
        case ("revoke", nil): self = .revoke
        case ("undo", nil): self = .key(.undo)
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
