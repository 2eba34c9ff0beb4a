package import MeshWire

/// What two branches of the room did and a merge could not join (`30-consensus.md` §9).
///
/// Replicated until a member acknowledges it; one for each key. What the winner has stays in the
/// state, what the loser had stands here, so that nothing is lost in silence.
package struct Conflict: Hashable, Sendable {
    /// What the two branches disagree on.
    package enum Subject: UInt8, CaseIterable, Sendable {
        /// The value under ``Conflict/key``.
        case value = 0
        /// The session's activity; the bytes are its payload.
        case activity = 1
        /// Whether the session has ended: one branch ended it, the other went on with it.
        case ending = 2
        /// A session that found no place: the room has 16 already, or another has its slot.
        case session = 3
    }

    /// One branch's word.
    package struct Side: Hashable, Sendable {
        /// What it has; `nil` if it deleted the value or ended the session.
        package var content: ValueContent?
        /// The participant that wrote it; zero if that is not known.
        package var author: ParticipantID
        /// Where it was written on its branch; zero if that is not known.
        package var version: Position

        package init(content: ValueContent?, author: ParticipantID, version: Position) {
            self.content = content
            self.author = author
            self.version = version
        }

        init(_ value: StoredValue?) {
            self.init(
                content: value?.content,
                author: value?.author ?? .zero,
                version: value?.version ?? .zero
            )
        }

        /// The bytes it costs.
        var byteCount: Int { (content?.byteCount ?? 0) + 48 }
    }

    /// The session.
    package let session: SessionID
    /// What it is about.
    package let subject: Subject
    /// The key of a value; empty for other subjects.
    package let key: String
    /// What both branches had before they parted; `nil` if that is not known or was nothing.
    package internal(set) var base: ValueContent?
    /// What the room's state has now.
    package internal(set) var kept: Side
    /// What was lost, the newest last; several if branch after branch lost.
    package internal(set) var lost: [Side]

    /// The most losing sides that are kept of one key; older ones are counted as unlisted.
    static let sides = 256

    /// The bytes it costs.
    var byteCount: Int {
        key.utf8.count + (base?.byteCount ?? 0) + kept.byteCount
            + lost.reduce(32) { $0 + $1.byteCount }
    }
}

extension Conflict {
    /// A conflict about `key`; see the properties.
    package init(
        about subject: Subject,
        of session: SessionID,
        key: String,
        base: ValueContent?,
        kept: Side,
        lost: [Side]
    ) {
        self.init(
            session: session,
            subject: subject,
            key: key,
            base: base,
            kept: kept,
            lost: lost
        )
    }
}

/// The conflicts of a room that nobody has acknowledged, sorted, bounded in number and in bytes.
package struct ConflictList: Hashable, Sendable {
    /// By session, subject and the bytes of the key.
    package private(set) var conflicts: [Conflict] = []

    package init() {}

    /// The number of losing sides that did not fit in the list.
    package internal(set) var unlisted: UInt32 = 0

    mutating func countUnlisted(_ sides: Int) {
        unlisted = UInt32(clamping: Int(unlisted) + sides)
    }

    /// The conflict about this.
    package func conflict(
        _ session: SessionID,
        _ subject: Conflict.Subject,
        _ key: String
    ) -> Conflict? {
        index(of: session, subject, key).map { conflicts[$0] }
    }

    private var byteCount: Int = 0

    /// Lists a conflict after the earlier losses of its key, and counts each side that does not fit.
    package mutating func add(_ conflict: Conflict, limit: Int = SessionLimits.conflicts) {
        let old: Conflict? = self.conflict(conflict.session, conflict.subject, conflict.key)
        let lost: [Conflict.Side] = (old?.lost ?? []) + conflict.lost
        var new = conflict
        new.base = old?.base ?? new.base
        new.lost = lost.suffix(Conflict.sides)
        guard old != nil || conflicts.count < limit,
            byteCount - (old?.byteCount ?? 0) + new.byteCount <= SessionLimits.conflictBytes
        else { return countUnlisted(conflict.lost.count) }
        countUnlisted(lost.count - new.lost.count)
        remove(conflict.session, conflict.subject, conflict.key)
        conflicts.insert(new, at: place(of: new.session, new.subject, new.key))
        byteCount += new.byteCount
    }

    /// Takes the conflict about this off the list and answers it.
    @discardableResult
    mutating func remove(
        _ session: SessionID,
        _ subject: Conflict.Subject,
        _ key: String
    ) -> Conflict? {
        let removed: Conflict? = index(of: session, subject, key).map { conflicts.remove(at: $0) }
        byteCount -= removed?.byteCount ?? 0
        return removed
    }

    /// Appends in order, as a snapshot does; `false` unless it comes after every other.
    mutating func append(_ conflict: Conflict) -> Bool {
        guard place(of: conflict.session, conflict.subject, conflict.key) == conflicts.count else {
            return false
        }
        conflicts.append(conflict)
        byteCount += conflict.byteCount
        return true
    }

    private func index(of session: SessionID, _ subject: Conflict.Subject, _ key: String) -> Int? {
        let index: Int = place(of: session, subject, key)
        guard index < conflicts.count else { return nil }
        let found: Conflict = conflicts[index]
        return found.session == session && found.subject == subject
            && found.key.utf8.elementsEqual(key.utf8) ? index : nil
    }

    /// Returns where the conflict about this is, or would be.
    private func place(of session: SessionID, _ subject: Conflict.Subject, _ key: String) -> Int {
        conflicts.partitionPoint { other in
            if other.session != session { return other.session > session }
            if other.subject != subject { return other.subject.rawValue > subject.rawValue }
            return !other.key.utf8.lexicographicallyPrecedes(key.utf8)
        }
    }
}
