package import MeshWire

/// What two branches of the room did and a merge could not join.
///
/// The winner's value stays in the state, and the loser's is kept here until a member acknowledges it.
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
        /// A state machine's command, or a part of its state; see ``MachineRemains``.
        case machine = 4
    }

    /// Names a conflict; keys are compared by their bytes.
    package struct ID: Hashable, Comparable, Sendable {
        package let session: SessionID
        package let subject: Subject
        private let bytes: [UInt8]

        package init(_ session: SessionID, _ subject: Subject, _ key: String) {
            self.session = session
            self.subject = subject
            bytes = Array(key.utf8)
        }

        package var key: String { String(decoding: bytes, as: UTF8.self) }

        package static func < (left: ID, right: ID) -> Bool {
            guard left.session == right.session else { return left.session < right.session }
            guard left.subject == right.subject else {
                return left.subject.rawValue < right.subject.rawValue
            }
            return left.bytes.lexicographicallyPrecedes(right.bytes)
        }
    }

    /// What one branch has.
    package struct Side: Hashable, Sendable {
        /// The form in which a table holds it.
        ///
        /// No merge lists an ephemeral value, so that flag marks a deletion.
        let stored: StoredValue

        /// `content` is `nil` for a deletion; an unknown author or version is zero.
        package init(
            content: ValueContent?,
            author: ParticipantID,
            version: Position,
            ordinal: UInt8 = 0
        ) {
            var value: StoredValue = StoredValue(
                content: content ?? .bytes([]),
                version: version,
                author: author
            )
            value.isEphemeral = content == nil
            value.ordinal = ordinal
            stored = value
        }

        init(_ value: StoredValue?) {
            stored = value ?? Side(content: nil, author: .zero, version: .zero).stored
        }

        /// `nil` if the branch deleted the value or ended the session.
        package var content: ValueContent? { stored.lasting?.content }
        /// The participant that wrote it; zero if that is not known.
        package var author: ParticipantID { stored.author }
        /// Where it was written on its branch; zero if that is not known.
        package var version: Position { stored.version }
        package var ordinal: UInt8 { stored.ordinal }
        var byteCount: Int { (content?.byteCount ?? 0) + 48 }

        package static func == (left: Side, right: Side) -> Bool {
            left.version == right.version && left.author == right.author
                && left.content == right.content
        }

        package func hash(into hasher: inout Hasher) { hasher.combine(version) }
    }

    package let session: SessionID
    package let subject: Subject
    /// The key of a value, or the name of a state machine's remains; empty for other subjects.
    package let key: String
    /// What both branches had before they parted; `nil` if that is not known or was nothing.
    var ancestor: Side?
    /// What the room's state had after the merge.
    package internal(set) var kept: Side
    /// What was lost, the newest last; several if branch after branch lost.
    package internal(set) var lost: [Side]

    package var id: ID { ID(session, subject, key) }
    package var base: ValueContent? { ancestor?.content }

    /// The bytes that it costs.
    package var byteCount: Int {
        key.utf8.count + (base?.byteCount ?? 0) + kept.byteCount
            + lost.reduce(32) { $0 + $1.byteCount }
    }

    package init(
        about subject: Subject,
        of session: SessionID,
        key: String = "",
        base: ValueContent? = nil,
        kept: Side,
        lost: [Side]
    ) {
        self.session = session
        self.subject = subject
        self.key = key
        ancestor = base.map { Side(content: $0, author: .zero, version: .zero) }
        self.kept = kept
        self.lost = lost
    }

    init(
        value key: String,
        in session: SessionID,
        base: StoredValue?,
        kept: StoredValue?,
        lost: StoredValue?
    ) {
        self.init(about: .value, of: session, key: key, kept: Side(kept), lost: [Side(lost)])
        ancestor = base.map(Side.init)
    }

    /// Returns the losing sides that `other` does not list; deletions are all equal, so each matches once.
    func sides(notIn other: Conflict?) -> [Side] {
        var sides: [Side] = lost
        for known in other?.lost ?? [] {
            if let index = sides.firstIndex(of: known) { sides.remove(at: index) }
        }
        return sides
    }
}

/// Says that somebody has seen a conflict while it had `lostCount` losing sides.
package struct ConflictReceipt: Hashable, Sendable {
    /// The most receipts of one command; so many with the longest keys fit into it.
    package static let batchLimit: Int = 200

    package let id: Conflict.ID
    package let lostCount: UInt32

    package init(_ id: Conflict.ID, lostCount: Int) {
        self.id = id
        self.lostCount = UInt32(clamping: lostCount)
    }
}
