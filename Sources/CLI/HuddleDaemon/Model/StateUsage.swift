import Huddle
import MeshWire

/// How full a room's state is; part of ``Status``.
package struct StateUsage: Codable, Sendable {
    package struct Session: Codable, Sendable {
        package let id: String
        /// `room`, the name of another standing session, or a session's activity.
        package let name: String
        package let keys: Int
        package let bytes: Int
    }

    package let bytes: Int
    package let byteLimit: Int
    package let sessionKeyLimit: Int
    package let sessionByteLimit: Int
    /// The sessions that have values.
    package let sessions: [Session]
    /// Present if anything has reached 80 % of its limit.
    package private(set) var isNearlyFull: Bool?

    init(_ usage: RoomUsage) {
        bytes = usage.byteCount
        byteLimit = usage.byteLimit
        sessionKeyLimit = usage.emptySession.keyLimit
        sessionByteLimit = usage.emptySession.byteLimit
        sessions = usage.sessions.map {
            Session(
                id: hexadecimal($0.id.bytes),
                name: $0.activity.map { String($0.trimmingPrefix("huddle.")) } ?? "room",
                keys: $0.usage.keyCount,
                bytes: $0.usage.byteCount
            )
        }
        isNearlyFull = warnings.isEmpty ? nil : true
    }

    /// The largest share of a limit that is used, from 0 to 1.
    package var fullness: Double { sessions.map(fullness(of:)).reduce(roomFullness, max) }

    /// One message for each limit that is near; it changes only once more, when that limit is reached.
    package var warnings: [String] {
        var limits: [(subject: String, used: Int, limit: Int, unit: String)] = []
        for session in sessions {
            limits.append(("session '\(session.name)'", session.keys, sessionKeyLimit, "keys"))
            limits.append(("session '\(session.name)'", session.bytes, sessionByteLimit, "bytes"))
        }
        limits.append(("the room", bytes, byteLimit, "bytes"))
        return limits.filter { 5 * $0.used >= 4 * $0.limit }.map {
            "\($0.subject) has \($0.used < $0.limit ? "used at least 80 % of" : "reached") its limit of "
                + "\($0.limit) \($0.unit); delete the values that are no longer needed"
        }
    }

    package func fullness(of session: Session) -> Double {
        max(
            Double(session.keys) / Double(sessionKeyLimit),
            Double(session.bytes) / Double(sessionByteLimit)
        )
    }

    package var roomFullness: Double { Double(bytes) / Double(byteLimit) }
}
