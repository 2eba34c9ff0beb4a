import MeshSession
import MeshWire

/// Foresees that writes will pass the limits of level 0, so that a lone node raises the level first.
struct ExpectedGrowth: Sendable {
    /// What the unanswered writes may add; they are not in the room's state yet.
    private var pending: ValueTotals = .zero

    /// Counts a command, and returns whether it may be refused for lack of space.
    mutating func add(
        _ command: RoomCommand,
        to session: SessionID,
        of room: RoomState,
        isIdle: Bool
    ) -> Bool {
        if isIdle { pending = .zero }
        guard let growth = room.growth(by: command, of: session) else { return false }
        let fits: Bool = room.hasSpace(for: pending + growth, in: session)
        // A write that shrinks the values may yet be refused.
        pending.count += max(growth.count, 0)
        pending.byteCount += max(growth.byteCount, 0)
        return !fits
    }
}
