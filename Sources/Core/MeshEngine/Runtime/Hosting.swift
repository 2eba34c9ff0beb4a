import MeshMessaging
import MeshSession
import MeshWire

/// Passes on the host's role in sessions that a node has joined only for its clients.
enum Hosting {
    /// Returns the commands that keep `process` from being a session's host.
    static func corrections(
        in room: RoomState,
        of process: ProcessID,
        messaging: Messaging
    ) -> [Correction] {
        room.sessions.compactMap { session in
            guard let own = session.participant(of: process), !own.declinesHosting else {
                return nil
            }
            if room.level >= .one { return Correction(.declineHosting, in: session.id) }
            // Level 0 knows only the lead. A participant that proposes moves can also decide them.
            guard session.lead == own.id, let move = messaging.pendingMove(in: session.id) else {
                return nil
            }
            return Correction(.giveLead(to: move.sender.id), in: session.id)
        }
    }
}
