import Huddle
import HuddleConsole
import HuddleControl

/// `huddle sessions`: what the room does together.
enum SessionsCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        try invocation.run(.sessions, text)
    }

    private static func text(_ answer: SessionList) -> String {
        let sessions = answer.sessions
        guard !sessions.isEmpty else {
            return "no active sessions; start one with 'huddle start IDENTIFIER'"
        }
        var grid = Grid(["activity", "title", "lead", "participants", "session"])
        for session in sessions {
            let participants = session.participants.map { who in
                (who.label ?? who.name).printable + (who.isPresent ? "" : " (away)")
            }
            grid.add([
                session.activity.printable, session.title.shown,
                session.lead.shown,
                participants.isEmpty ? "none" : participants.joined(separator: ", "),
                String(session.id.printable.prefix(8)),
            ])
        }
        return grid.text
    }
}
