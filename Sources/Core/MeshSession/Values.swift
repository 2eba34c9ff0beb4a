package import MeshWire

/// A value under a key of a session.
package struct StoredValue: Hashable, Sendable {
    /// What it is.
    package var content: ValueContent
    /// The entry that wrote it last, on whichever branch; a merge that takes it over keeps that.
    package var version: Position
    /// The place of that write in the entry's batch.
    package var ordinal: UInt8 = 0
    /// The participant that wrote it last; it may be gone.
    package var author: ParticipantID
    /// Whether it ends with its author.
    package var isEphemeral: Bool = false
    /// Whether a final write stored it, so that no merge takes it over.
    package var isFinal: Bool = false

    package init(content: ValueContent, version: Position, author: ParticipantID) {
        self.content = content
        self.version = version
        self.author = author
    }

    /// The value as a merge sees it; the owner of an ephemeral one writes it again if it is missing.
    var lasting: StoredValue? { isEphemeral ? nil : self }

    /// Returns whether both come from one write, whether or not it still counts as final.
    static func isSameWrite(_ one: StoredValue?, _ other: StoredValue?) -> Bool {
        one?.version == other?.version && one?.content == other?.content
    }

    /// Returns whether it is an ephemeral value of this participant.
    package func isEphemeral(of owner: ParticipantID) -> Bool { isEphemeral && author == owner }
}

/// Who writes a value, and whether the write is final.
struct ValueWriter {
    let author: ParticipantID
    let isFinal: Bool
    var ordinal: UInt8 = 0

    func value(_ content: ValueContent, version: Position) -> StoredValue {
        var value: StoredValue = StoredValue(content: content, version: version, author: author)
        value.isFinal = isFinal
        value.ordinal = ordinal
        return value
    }
}

/// What a value is.
package enum ValueContent: Hashable, Sendable {
    /// The application's bytes, at most 16 KiB.
    case bytes([UInt8])
    /// A counter.
    case counter(Int64)
    /// A set of byte strings, sorted.
    case set([[UInt8]])

    /// The bytes it costs.
    package var byteCount: Int {
        switch self {
        case .bytes(let bytes): bytes.count
        case .counter: 8
        case .set(let elements): elements.reduce(0) { $0 + $1.count + 2 }
        }
    }
}
