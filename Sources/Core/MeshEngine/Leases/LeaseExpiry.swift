import MeshSession
import MeshWire

/// Times the absences of those that have asked for locks or own ephemeral values.
///
/// Every member does, so that a new leader need not start over.
struct LeaseExpiry: Sendable {
    private var timers: [(expiry: Correction, due: Instant)] = []
    private(set) var deadline: Instant?

    /// Returns the commands for the absences that have lasted long enough.
    mutating func review(_ room: RoomState, now: Instant) -> [Correction] {
        timers = Self.expiries(in: room).map { expiry in
            (expiry, timers.first { $0.expiry == expiry }?.due ?? now + LeaseTimes.expiry)
        }
        deadline = timers.map(\.due).filter { $0 > now }.min()
        return timers.filter { $0.due <= now }.map(\.expiry)
    }

    private static func expiries(in room: RoomState) -> [Correction] {
        var expiries: [Correction] = Set(room.locks.requests.compactMap(\.absentSince)).sorted().map
        {
            Correction(.expireLocks(absentSince: $0))
        }
        for session in room.sessions where session.participants.contains(where: { !$0.isPresent }) {
            let owners: Set<ParticipantID> = Set(
                session.values.ephemeralEntries.map(\.value.author)
            )
            for away in session.participants where !away.isPresent && owners.contains(away.id) {
                expiries.append(
                    Correction(.removeEphemeral(owner: away.id, key: ""), in: session.id)
                )
            }
        }
        return expiries
    }
}
