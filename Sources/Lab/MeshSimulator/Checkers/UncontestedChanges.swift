import MeshSession
import MeshWire

/// Checks that a deleted key or attachment stays deleted, and that a write which nobody contests wins.
///
/// Each key is created once and then changed at most once, so no two branches disagree about it.
struct UncontestedChanges {
    static let invariant: String = "a change that only one side made survives every merge"

    private struct Change {
        /// `nil` for a deletion.
        let content: ValueContent?
        let holders: [Life]
    }

    /// The keys that were created and that nobody has begun to change, oldest first.
    private(set) var unchanged: [String] = []
    /// The keys that all nodes had before the first fault.
    private var initial: Set<String> = []
    private var changes: [String: Change] = [:]
    private var discarded: Set<String> = []
    private var conflicted: Set<String> = []
    /// The attachments that all nodes had before the first fault.
    private var attachments: Set<AttachmentID> = []
    private var withdrawals: [AttachmentID: [Life]] = [:]
    private var discardedWithdrawals: Set<AttachmentID> = []

    /// Records that the creation of a key was acknowledged.
    mutating func didCreate(_ key: String, isInitial: Bool) {
        unchanged.append(key)
        if isInitial { initial.insert(key) }
    }

    /// Reserves a key for its only change.
    mutating func willChange(_ key: String) { unchanged.removeAll { $0 == key } }

    /// Records that a change was acknowledged while `holders` had it in their logs.
    mutating func didChange(_ key: String, to content: ValueContent?, holders: [Life]) {
        changes[key] = Change(content: content, holders: holders)
    }

    /// Records that a node reported a command on this key as discarded.
    mutating func didDiscard(_ key: String) { discarded.insert(key) }

    mutating func didListConflict(_ key: String) { conflicted.insert(key) }

    /// Records an attachment that all nodes have before the first fault.
    mutating func didAdd(_ id: AttachmentID) { attachments.insert(id) }

    func isInitial(_ id: AttachmentID) -> Bool { attachments.contains(id) }

    /// Records that a withdrawal was acknowledged while `holders` had it in their logs.
    mutating func didWithdraw(_ id: AttachmentID, holders: [Life]) {
        withdrawals[id, default: []] += holders
    }

    mutating func didDiscard(withdrawalOf id: AttachmentID) { discardedWithdrawals.insert(id) }

    /// Compares the withdrawals with the surviving attachments.
    func finish(_ journal: [JournalRecord], isAlive: (Life) -> Bool) throws(Violation) {
        for id in journal.map(\.entry.id)
        where withdrawals[id]?.contains(where: isAlive) == true
            && !discardedWithdrawals.contains(id)
        {
            throw Violation(Self.invariant, "attachment \(id) was withdrawn and is back")
        }
    }

    /// Compares the changes with the surviving values.
    ///
    /// A listed conflict excuses a wrong value, unless the key is an initial one and `isExact` says that
    /// the room had the means to remember every absence.
    func finish(
        _ values: ValueTable,
        isExact: Bool,
        isAlive: (Life) -> Bool
    ) throws(Violation) {
        for (key, change) in changes.sorted(by: { $0.key < $1.key })
        where values[key]?.content != change.content && change.holders.contains(where: isAlive) {
            let isListed: Bool = conflicted.contains(key)
            if discarded.contains(key) || isListed && !(isExact && initial.contains(key)) {
                continue
            }
            let fault: String = change.content == nil ? "was deleted and is back" : "was reverted"
            throw Violation(
                Self.invariant,
                "'\(key)' \(fault), \(isListed ? "with a needless" : "without a") conflict"
            )
        }
    }
}
