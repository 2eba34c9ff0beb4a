import HuddleMedia

/// Turns what a terminal sends into requests, or into a chat message after Enter.
struct TerminalKeys {
    /// The last line applies to the terminal alone.
    static let help: [String] = [
        "Space: play or pause for everyone", "Left, Right, Down, Up: seek by 5 s or 60 s",
        "[ ] Backspace: slower, faster, normal speed", "< >: previous or next item",
        ", .: step one frame", "Ctrl+Z (terminal: u): undo the last seek", "P: pause for you only",
        "Enter: chat", "q: quit", "i: invite; X: remove browser guests",
    ]

    private static let keys: [String: WatchWish] = [
        " ": .request(.playPause), "p": .request(.playPause), "P": .key(.pauseAlone),
        "\u{1b}D": .request(.skip(-5_000_000_000)), "\u{1b}C": .request(.skip(5_000_000_000)),
        "\u{1b}B": .request(.skip(-60_000_000_000)), "\u{1b}A": .request(.skip(60_000_000_000)),
        ",": .key(.step(frames: -1)), ".": .key(.step(frames: 1)),
        "[": .key(.multiplySpeed(1 / 1.1)), "]": .key(.multiplySpeed(1.1)),
        "\u{7f}": .request(.rate(1_000_000)), "\u{8}": .request(.rate(1_000_000)),
        "<": .request(.previous), ">": .request(.next), "u": .key(.undo), "?": .key(.help),
        "h": .key(.help), "i": .invite, "X": .revoke, "q": .request(.quit),
    ]

    /// The beginning of an escape sequence.
    private var escape: [UInt8] = []
    private var draft: [UInt8]?

    mutating func read(_ bytes: [UInt8]) -> [WatchWish] {
        let wishes: [WatchWish] = bytes.compactMap { read($0) }
        // A sequence arrives in one piece, so Escape at the end is the key itself.
        guard escape == [0x1b], draft.take() != nil else { return wishes }
        escape = []
        return wishes + [.draft(nil)]
    }

    private mutating func read(_ byte: UInt8) -> WatchWish? {
        if escape.count == 1, !"[O".utf8.contains(byte) { escape = [] }
        guard escape.isEmpty, byte != 0x1b else {
            // A sequence ends with its first letter or tilde; modifiers before that are ignored.
            guard escape.count >= 2, byte >= 0x40 else {
                escape = (escape + [byte]).suffix(2)
                return nil
            }
            escape = []
            return draft == nil ? Self.keys["\u{1b}\(Unicode.Scalar(byte))"] : nil
        }
        let isReturn: Bool = byte == 0x0a || byte == 0x0d
        guard let typed = draft else {
            if isReturn { draft = [] }
            return isReturn ? .draft("") : Self.keys[String(Unicode.Scalar(byte))]
        }
        let text: String = String(decoding: typed, as: UTF8.self)
        if isReturn {
            draft = nil
            return text.allSatisfy(\.isWhitespace) ? .draft(nil) : .chat(text)
        }
        if byte == 0x7f || byte == 0x08 {
            draft = Array(text.dropLast().utf8)
        } else if byte >= 0x20, typed.count < 4096 {
            draft?.append(byte)
        }
        return .draft(String(decoding: draft ?? [], as: UTF8.self))
    }
}
