import Huddle
import MeshWire

/// How full a room's state is; part of ``Status``.
package struct StateUsage: Codable, Sendable {
    package struct Session: Codable, Sendable {
        package let id: String
        /// `room`, or the session's activity.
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
                name: $0.activity ?? "room",
                keys: $0.usage.keyCount,
                bytes: $0.usage.byteCount
            )
        }
        isNearlyFull = warnings.isEmpty ? nil : true
    }

    /// The largest share of a limit that is used, from 0 to 1.
    package var fullness: Double { sessions.map(fullness(of:)).reduce(roomFullness, max) }

    /// One message for each limit that is near; it does not change while the usage stays above the threshold.
    package var warnings: [String] {
        let threshold: Double = 0.8
        let ofSessions: [String] = sessions.filter { fullness(of: $0) >= threshold }.map {
            "session '\($0.name)' has reached 80 % of its limit for values; delete those that are no longer needed"
        }
        let ofRoom: String =
            "the room has reached 80 % of its limit; delete values, or end sessions"
        return ofSessions + (roomFullness >= threshold ? [ofRoom] : [])
    }

    package func fullness(of session: Session) -> Double {
        max(
            Double(session.keys) / Double(sessionKeyLimit),
            Double(session.bytes) / Double(sessionByteLimit)
        )
    }

    package var roomFullness: Double { Double(bytes) / Double(byteLimit) }
}
