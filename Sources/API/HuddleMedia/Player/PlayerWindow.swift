import Huddle
import HuddleClient
import MeshWire

/// The keys and the text overlay of mpv's window, as IPC commands that need no Lua.
struct PlayerWindow {
    private static let lineLifetime: Duration = .seconds(10)
    private static let draftKeys: [String] = [
        "ANY_UNICODE", "SPACE", "BS", "ENTER", "KP_ENTER", "ESC",
    ]

    private var commands: [[JSON]] = []
    /// The chat message that is being typed.
    private var draft: String?
    private var lines: [(text: String, expiry: Instant)] = []

    mutating func takeCommands() -> [[JSON]] { exchange(&commands, with: []) }

    /// Redirects the keys whose commands concern the group, given mpv's `input-bindings`.
    mutating func bind(_ bindings: JSON, addsKeys: Bool) {
        let all: [JSON] = (bindings.elements ?? []).filter { $0["section"]?.text == "default" }
        var effective: [String: String] = [:]
        for isWeak in [true, false] {
            for binding in all where binding["is_weak"]?.flag == isWeak {
                effective[binding["key"]?.text ?? ""] = binding["cmd"]?.text
            }
            guard isWeak, addsKeys else { continue }
            for (key, command) in PlayerKey.added { effective[key] = command }
        }
        for (key, command) in effective {
            guard let meaning = PlayerKey(command: command) else { continue }
            let prefix: String =
                switch meaning {
                case .request(.skip), .step: "repeatable "
                default: ""
                }
            commands.append([
                "keybind", .string(key), .string("\(prefix)script-message huddle \"\(command)\""),
            ])
        }
        let section: String = Self.draftKeys.map { "\($0) script-binding huddle-\($0)\n" }.joined()
        commands.append(["define-section", "huddle-chat", .string(section), "force"])
    }

    /// Handles the words of a `client-message` event.
    mutating func handle(_ words: [String]) -> MPVPlayer.Output? {
        if words.count == 2, words[0] == "huddle", let key = PlayerKey(command: words[1]) {
            if key == .chat { edit("") }
            return key == .chat ? nil : .key(key)
        }
        // The binding's name, then its state, which starts with "u" on release, the key and its text.
        guard let text = draft, words.count >= 3, words[0] == "key-binding",
            !words[2].hasPrefix("u")
        else { return nil }
        switch words[1] {
        case "huddle-ANY_UNICODE" where words.count > 4 && text.utf8.count < 1000:
            edit(text + words[4])
        case "huddle-SPACE" where text.utf8.count < 1000: edit(text + " ")
        case "huddle-BS": edit(String(text.dropLast()))
        case "huddle-ESC": edit(nil)
        case "huddle-ENTER", "huddle-KP_ENTER":
            edit(nil)
            return text.allSatisfy(\.isWhitespace) ? nil : .chat(text)
        default: break
        }
        return nil
    }

    mutating func show(_ new: [String], now: Instant) {
        lines = (lines + new.map { ($0, now + Self.lineLifetime) }).suffix(max(new.count, 8))
        draw()
    }

    mutating func removeExpiredLines(now: Instant) {
        guard let first = lines.first, first.expiry <= now else { return }
        lines.removeAll { $0.expiry <= now }
        draw()
    }

    private mutating func edit(_ text: String?) {
        if (text == nil) != (draft == nil) {
            commands.append([text == nil ? "disable-section" : "enable-section", "huddle-chat"])
        }
        draft = text
        draw()
    }

    private mutating func draw() {
        let rows: [String] =
            lines.map { Self.escape($0.text) }
            + (draft.map { ["{\\1c&H80FFFF&}" + Self.escape("say: \(String($0.suffix(150)))_")] }
                ?? [])
        let text: String = "{\\an7\\pos(24,96)\\fs30\\bord2}" + rows.joined(separator: "\\N")
        commands.append(["osd-overlay", 1, rows.isEmpty ? "none" : "ass-events", .string(text)])
    }

    /// Keeps ASS from reading tags or line breaks in the text.
    private static func escape(_ text: String) -> String {
        SafeText.clean(text, toBytes: 600).unicodeScalars.map {
            $0 == "\\" ? "\\\u{2060}" : $0 == "{" ? "\\{" : String($0)
        }.joined()
    }
}
