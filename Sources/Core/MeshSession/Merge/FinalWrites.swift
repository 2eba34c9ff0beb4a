import MeshConsensus
import MeshWire

/// Keeps a losing branch's final writes out of a merge.
///
/// The winner has every final write that was answered. Whatever else the loser shows of them is either older
/// than the winner's state, or was in flight at the split and must not take effect without its condition.
struct FinalWrites: Sendable {
    /// `false` if both branches have been primary, so that all writes merge.
    let areSettled: Bool
    private let history: SharedHistory
    /// The keys that a final write deleted, and no mergeable write has deleted; a state does not show this.
    private var deleted: Set<ValueSlot> = []

    init(_ branch: LosingBranch) {
        areSettled = !branch.hasRivalPrimary
        history = branch.history
        guard !branch.abandoned.isEmpty else { return }
        deleted = Set(branch.abandoned.flatMap(Self.deletions))
        deleted.subtract(branch.commands.flatMap { Self.deletions(of: $0.command) })
    }

    /// Returns whether a session of the loser's may have values or log entries for the winner.
    func hasUnmergedWrites(_ session: RoomSession) -> Bool {
        isUnmerged(session.writes.lastMergeable)
    }

    /// Returns whether a key that a session of the loser's lacks may be a deletion for the winner.
    func hasUnmergedDeletions(_ session: RoomSession) -> Bool {
        isUnmerged(session.writes.lastDeletion)
    }

    /// Returns whether only the primary side can end a session.
    func protects(_ session: RoomSession) -> Bool { areSettled && session.writes.hasFinalWrites }

    /// Returns whether the loser's value, or its lack of one, comes from a final write.
    func isFinal(_ value: StoredValue?, in slot: ValueSlot) -> Bool {
        areSettled && (value?.isFinal ?? deleted.contains(slot))
    }

    private func isUnmerged(_ last: Position) -> Bool {
        !areSettled || last != .zero && history.contains(last, on: .winner) != true
    }

    private static func deletions(of record: Command) -> [ValueSlot] {
        let command: RoomCommand? = try? RoomCommand(type: record.type, payload: record.payload)
        return (command?.deletedKeys ?? []).map { ValueSlot(record.session, $0) }
    }
}
