import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleText

/// The terminal of `huddle watch`: lines that stay, and one below them that changes; or JSON, a line an event.
@MainActor
final class WatchScreen {
    private let isJSON: Bool
    /// Whether a person sees the last line change.
    private let isLive: Bool
    private var status = ""
    /// Whether a chat message is being typed in place of the status.
    private var isPrompting: Bool = false

    init(isJSON: Bool) {
        self.isJSON = isJSON
        isLive = !isJSON && Terminal.isScreen && environment("TERM") != "dumb"
    }

    /// A line for people; programs get it as an event of its own.
    func note(_ line: String, style: Style? = nil) {
        guard !isJSON else { return tell("notice", ["text": .string(line)]) }
        let line = line.printable
        say(style?(line) ?? line)
    }

    /// Lines of our own making, which may have colours.
    func say(_ text: String) {
        guard !isJSON else { return }
        Terminal.show(isLive ? "\r\u{1b}[K" : "")
        Terminal.print(text)
        Terminal.show(isLive ? status : "")
    }

    /// An event for programs.
    func tell(_ event: String, _ body: JSON) {
        guard isJSON else { return }
        Terminal.print(
            JSON.object([.init("event", .string(event))] + (body.members ?? [])).description
        )
    }

    /// What is on just now.
    func show(_ status: String) { if !isPrompting { replaceStatus(status) } }

    /// Shows the chat message that is being typed, or the status again for `nil`.
    func prompt(_ draft: String?) {
        if draft != nil || isPrompting {
            replaceStatus(
                draft.map { "say: " + $0.printable.suffix(columns: terminalWidth() - 6) } ?? ""
            )
        }
        isPrompting = draft != nil
    }

    private func replaceStatus(_ status: String) {
        // A line that wraps could not be taken back.
        let status = String(status.prefix(columns: terminalWidth() - 1))
        guard isLive, status != self.status else { return }
        self.status = status
        Terminal.show("\r\u{1b}[K" + status)
    }

    /// Leaves the terminal as it was.
    func end() {
        guard isLive, !status.isEmpty else { return }
        Terminal.print()
    }
}
