import MeshMessaging
import MeshSession
import MeshWire

/// Keeps this process's ephemeral values in the room for as long as their owners last.
///
/// It deletes those of an owner that has ended. It writes one again that the room has lost by an absence or a merge,
/// but not one that a participant has deleted or replaced.
struct EphemeralValues: Sendable {
    private struct Slot: Hashable, Comparable, Sendable {
        let session: SessionID
        private let bytes: [UInt8]

        init(_ session: SessionID, _ key: String) {
            (self.session, bytes) = (session, Array(key.utf8))
        }

        var key: String { String(decoding: bytes, as: UTF8.self) }

        static func < (left: Slot, right: Slot) -> Bool {
            left.session == right.session
                ? left.bytes.lexicographicallyPrecedes(right.bytes) : left.session < right.session
        }
    }

    private struct Entry: Sendable {
        let owner: UInt64
        let value: [UInt8]
        /// Whether the last change that was seen is a participant's deletion.
        var isDeleted: Bool = false
    }

    private var entries: [Slot: Entry] = [:]
    /// The unanswered writes; one whose owner has ended has no entry.
    private var writes: [(request: RequestID, slot: Slot, entry: Entry?)] = []
    /// The keys for which the room's state may differ from ``entries``.
    private var unsettled: Set<Slot> = []
    /// More such keys, the next one last; a review takes only a few, so that all of them take linear time.
    private var backlog: [Slot] = []
    private var hasWritten: Bool = false

    mutating func willWrite(_ write: EphemeralWrite, request: RequestID) {
        let entry: Entry = Entry(owner: write.owner, value: write.value)
        writes.append((request, Slot(write.session, write.key), entry))
        hasWritten = true
    }

    /// Takes the result of any request.
    mutating func complete(_ request: RequestID, result: CommandResult?) {
        guard let index = writes.firstIndex(where: { $0.request == request }) else { return }
        let (_, slot, entry) = writes.remove(at: index)
        if case .stored? = result { entries[slot] = entry }
        unsettled.insert(slot)
    }

    mutating func end(owner: UInt64) {
        for index in writes.indices where writes[index].entry?.owner == owner {
            writes[index].entry = nil
        }
        // order: the slots are sorted
        let ended: [Slot] = entries.filter { $0.value.owner == owner }.map(\.key)
        for slot in ended { entries[slot] = nil }
        backlog += ended.sorted(by: >)
    }

    mutating func note(_ change: RoomEvent) {
        guard hasWritten else { return }
        switch change {
        case .valueChanged(let session, let key, let value, let author):
            let slot: Slot = Slot(session, key)
            entries[slot]?.isDeleted = value == nil && author != nil
            if entries[slot] != nil || value?.isEphemeral == true { unsettled.insert(slot) }
        case .valuesReplaced(let session, let old, let new):
            // order: each element is judged by itself
            for slot in entries.keys where slot.session == session && old[slot.key] != new[slot.key]
            {
                entries[slot]?.isDeleted = false
                unsettled.insert(slot)
            }
            unsettled.formUnion(new.ephemeralEntries.map { Slot(session, $0.key) })
        case .participantJoined(let session, _), .participantReturned(let session, _):
            // order: the slots are sorted
            backlog = Set(backlog).union(entries.keys.filter { $0.session == session }).sorted(
                by: >
            )
        case .sessionEnded(let session, let reason) where reason != .unobserved:
            // order: each element is judged by itself
            entries = entries.filter { $0.key.session != session }
        default: break
        }
    }

    /// Returns the commands that make the room's state agree with the owners, with up to `more` for the backlog.
    mutating func review(_ room: RoomState, of process: ProcessID, more: Int) -> [Correction] {
        var corrections: [Correction] = []
        var remaining: Int = more
        while remaining > 0, let slot = backlog.popLast() {
            guard
                writes.contains(where: { $0.slot == slot })
                    || command(for: slot, in: room, of: process) != nil
            else { continue }
            if unsettled.insert(slot).inserted { remaining -= 1 }
        }
        for slot in unsettled.sorted() where !writes.contains(where: { $0.slot == slot }) {
            if let command = command(for: slot, in: room, of: process) {
                corrections.append(Correction(command, in: slot.session))
            } else {
                unsettled.remove(slot)
            }
        }
        return corrections
    }

    private mutating func command(
        for slot: Slot,
        in room: RoomState,
        of process: ProcessID
    ) -> RoomCommand? {
        guard let session = room.session(slot.session),
            let me = session.participant(of: process)?.id
        else { return nil }
        let stored: StoredValue? = session.values[slot.key]
        if stored.map({ !$0.isEphemeral(of: me) }) ?? (entries[slot]?.isDeleted == true) {
            entries[slot] = nil
            return nil
        }
        guard let value = entries[slot]?.value else {
            return stored == nil ? nil : .removeEphemeral(owner: me, key: slot.key)
        }
        guard stored?.content != .bytes(value) else { return nil }
        return .putEphemeral(
            key: slot.key,
            expected: stored.map { .version($0.version, ordinal: $0.ordinal) } ?? .absent,
            value: value
        )
    }
}
