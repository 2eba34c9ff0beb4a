import MeshWire

/// What a merge needs to know of the writes to a session's lasting values and to its log.
struct WriteHistory: Hashable, Sendable {
    /// Whether a final write has changed the session.
    private(set) var hasFinalWrites: Bool = false
    /// The last entry that made a change which a merge must take over, or zero.
    private(set) var lastMergeable: Position = .zero
    /// The last of those entries that may have deleted a value, or zero.
    private(set) var lastDeletion: Position = .zero

    mutating func record(isFinal: Bool, mayDelete: Bool, at position: Position) {
        guard !isFinal else { return hasFinalWrites = true }
        lastMergeable = position
        if mayDelete { lastDeletion = position }
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(flag: hasFinalWrites)
        writer.write(lastMergeable)
        writer.write(lastDeletion)
    }
}

extension WriteHistory {
    @_lifetime(reader: copy reader)
    init(reading reader: inout ByteReader) throws(WireError) {
        hasFinalWrites = try reader.readFlag()
        lastMergeable = try reader.readPosition()
        lastDeletion = try reader.readPosition()
        guard self != WriteHistory() else { throw .invalid(at: reader.offset) }
    }
}
