import MeshWire

/// One command of an import that is too large for ``RoomCommand/edit(_:)``.
package enum ImportStep: Hashable, Sendable {
    /// Takes the place of any other import into the session; `isReplacing` deletes all other lasting values.
    case begin(isReplacing: Bool)
    /// Parts are numbered from zero, and delete nothing.
    case part(UInt32, [ValueEdit])
    case commit(parts: UInt32)
    case cancel

    func encode(into writer: inout ByteWriter) {
        switch self {
        case .begin(let isReplacing):
            writer.write(UInt8(0))
            writer.write(flag: isReplacing)
        case .part(let index, let edits):
            writer.write(UInt8(1))
            writer.write(index)
            writer.writeCount(edits.count)
            for edit in edits { edit.encode(into: &writer) }
        case .commit(let parts):
            writer.write(UInt8(2))
            writer.write(parts)
        case .cancel: writer.write(UInt8(3))
        }
    }

    init(reading reader: inout ByteReader) throws(WireError) {
        switch try reader.read(UInt8.self) {
        case 0: self = .begin(isReplacing: try reader.readFlag())
        case 1: self = .part(try reader.read(), try ValueEdit.readList(&reader))
        case 2: self = .commit(parts: try reader.read())
        case 3: self = .cancel
        case let kind: throw .unknownType(kind, at: reader.offset - 1)
        }
    }
}

/// An import that has not committed.
///
/// Its parts go into a copy of the session's table, which nobody reads. The commit adds what was
/// written meanwhile, and then only has to exchange the tables.
struct ValueImport: Sendable {
    let session: SessionID
    let owner: ParticipantID
    /// Chosen by the owner.
    let number: UInt64
    private let isReplacing: Bool
    private(set) var partCount: UInt32 = 0
    /// The table from which ``table`` started; empty if the import replaces all.
    private(set) var base: ValueTable
    /// The imported values are those with pending versions.
    private(set) var table: ValueTable

    init(into session: RoomSession, by owner: ParticipantID, number: UInt64, isReplacing: Bool) {
        self.session = session.id
        self.owner = owner
        self.number = number
        self.isReplacing = isReplacing
        base = isReplacing ? ValueTable() : session.values
        table = base
    }

    mutating func add(_ edits: [ValueEdit], by writer: ValueWriter, _ paging: Paging) {
        partCount &+= 1
        table.apply(edits.map { $0.update(version: .zero, by: writer) }, paging)
    }

    /// Returns the session's table after a commit, given its present one.
    func result(
        replacing current: ValueTable,
        at position: Position,
        _ paging: Paging
    ) -> ValueTable {
        let others: [ValueTable.Update] =
            isReplacing
            ? current.ephemeralEntries.map { ($0.key, $0.value) }
            : ValueDifference(from: base, to: current).map { ($0.key, $0.new) }
        var result: ValueTable = table
        result.apply(others.filter { table[$0.key]?.version != .zero }, paging)
        result.commit(at: position, paging)
        return result
    }

    /// Appends session 16 · owner 16 · number u64 · isReplacing u8 · parts u32 · both tables by reference.
    func encode(into writer: inout ByteWriter) {
        writer.write(session)
        writer.write(owner)
        writer.write(number)
        writer.write(flag: isReplacing)
        writer.write(partCount)
        base.encodeReferences(into: &writer)
        table.encodeReferences(into: &writer)
    }

    @_lifetime(reader: copy reader)
    init(reading reader: inout ByteReader, pages: inout ArraySlice<ValuePage>) throws(WireError) {
        session = try reader.read()
        owner = try reader.read()
        number = try reader.read()
        isReplacing = try reader.readFlag()
        partCount = try reader.read()
        base = try ValueTable(readingReferences: &reader, to: &pages)
        table = try ValueTable(readingReferences: &reader, to: &pages)
    }
}
