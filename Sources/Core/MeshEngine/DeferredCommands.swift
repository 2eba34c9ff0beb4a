import MeshMessaging
import MeshSession
import MeshWire

/// Delays the commands that end a participation until earlier messages have been admitted.
struct DeferredCommands {
    private struct Entry {
        let command: Command
        /// `nil` stands for all sessions.
        let session: SessionID?
        let serial: UInt64
        let deadline: Instant
    }

    private var entries: [Entry] = []

    var deadline: Instant? { entries.isEmpty ? nil : entries.map(\.deadline).min() }
    var isLeavingRoom: Bool { entries.contains { $0.session == nil } }

    /// Keeps the command if it must wait, and returns whether it did.
    mutating func hold(_ command: Command, behind messaging: Messaging, now: Instant) -> Bool {
        var session: SessionID?
        var limit: Duration = .seconds(10)
        switch command {
        case .leaveRoom: break
        case .submit(_, .leave, let id, _, _), .submit(_, .endSession, let id, _, _): session = id
        // An activation has five seconds in total.
        case .submit(_, .startSession(let blueprint), _, _, _):
            (session, limit) = (blueprint.expected, .seconds(3))
        default: return false
        }
        if case .submit = command, session == nil { return false }
        guard !messaging.isFlushed(through: messaging.serial, in: session) else { return false }
        entries.append(
            Entry(
                command: command,
                session: session,
                serial: messaging.serial,
                deadline: now + limit
            )
        )
        return true
    }

    mutating func takeReady(behind messaging: Messaging, now: Instant) -> Command? {
        guard !entries.isEmpty else { return nil }
        return entries.firstIndex {
            $0.deadline <= now || messaging.isFlushed(through: $0.serial, in: $0.session)
        }
        .map { entries.remove(at: $0).command }
    }
}
