import MeshWire

/// A key and its value, encoded as in a page.
///
/// ```
/// version position 24 · author 16 · flags u8 (1 ephemeral, 2 final, 4 × ordinal) · key length u16 · key · content
/// ```
///
/// A version of zero is *pending*. It stands for the entry that will commit an import or a merge,
/// whose position is unknown while the pages are written. The table then supplies it as a `stamp`.
struct ValueRecord: Sendable {
    private static let versionBytes: Int = 24
    private static let flagOffset: Int = 40
    private static let keyOffset: Int = 43

    private let bytes: [UInt8]
    private let range: Range<Int>
    let cost: Int
    private let stamp: Position

    /// Refers to a valid record within `bytes`.
    init(in bytes: [UInt8], range: Range<Int>, cost: Int, stamp: Position) {
        self.bytes = bytes
        self.range = range
        self.cost = cost
        self.stamp = stamp
    }

    init(_ key: String, _ value: StoredValue) {
        let cost: Int = ValueTable.cost(key, value.content)
        var writer: ByteWriter = ByteWriter(capacity: cost)
        writer.write(value.version)
        writer.write(value.author)
        writer.write(value.ordinal << 2 | (value.isEphemeral ? 1 : value.isFinal ? 2 : 0))
        writer.write(UInt16(key.utf8.count))
        writer.write(key.utf8)
        writer.write(value.content)
        self.init(in: writer.bytes, range: 0..<writer.count, cost: cost, stamp: .zero)
    }

    var byteCount: Int { range.count }
    var key: ArraySlice<UInt8> { Self.key(in: bytes, at: range.lowerBound) }
    var isEphemeral: Bool { bytes[range.lowerBound + Self.flagOffset] & 1 != 0 }
    var totals: ValueTotals { ValueTotals(cost: cost, isEphemeral: isEphemeral) }
    var isPending: Bool { version == .zero }

    var version: Position {
        var reader: ByteReader = ByteReader(bytes.raw.extracting(range))
        let stored: Position = (try? reader.readPosition()) ?? .zero
        return stored == .zero ? stamp : stored
    }

    var entry: ValueTable.Entry {
        var reader: ByteReader = ByteReader(bytes.raw.extracting(range))
        guard var entry = try? Self.read(&reader) else {
            preconditionFailure("a page has only valid records")
        }
        if entry.value.version == .zero { entry.value.version = stamp }
        return entry
    }

    /// Passes on the key and the value without copying them, unless it is a counter or a set.
    func visit(_ visitor: ValueTable.Visitor) {
        let key: Range<Int> = key.indices
        var content: ByteReader = ByteReader(
            bytes.raw.extracting(key.upperBound..<range.upperBound)
        )
        guard (try? content.read(UInt8.self)) == 0,
            let count = try? content.readCount(limit: byteCount)
        else { return }
        let ordinal: UInt8 = bytes[range.lowerBound + Self.flagOffset] >> 2
        visitor(
            bytes.raw.extracting(key),
            bytes.raw.extracting(range.suffix(count)),
            version,
            ordinal,
            isEphemeral
        )
    }

    /// Returns the key of the record that starts at `offset`.
    static func key(in bytes: [UInt8], at offset: Int) -> ArraySlice<UInt8> {
        let start: Int = offset + keyOffset
        return bytes[start..<start + (Int(bytes[start - 2]) | Int(bytes[start - 1]) << 8)]
    }

    @_lifetime(reader: copy reader)
    static func read(_ reader: inout ByteReader) throws(WireError) -> ValueTable.Entry {
        let version: Position = try reader.readPosition()
        let author: ParticipantID = try reader.read()
        let flags: UInt8 = try reader.read()
        let length: Int = Int(try reader.read(UInt16.self))
        guard flags & 3 != 3, flags >> 2 < WriteBatch.countLimit, length <= Limits.keyBytes,
            let key = String(validUTF8: try reader.readBytes(length)[...])
        else { throw .invalid(at: reader.offset) }
        var value: StoredValue = StoredValue(
            content: try reader.readContent(),
            version: version,
            author: author
        )
        value.isEphemeral = flags & 1 != 0
        value.isFinal = flags & 2 != 0
        value.ordinal = flags >> 2
        return ValueTable.Entry(key: key, value: value)
    }

    /// Appends the record with its stamp filled in.
    func encode(into writer: inout ByteWriter) {
        guard stamp != .zero else { return writer.write(bytes.raw.extracting(range)) }
        writer.write(version)
        writer.write(bytes.raw.extracting(range.dropFirst(Self.versionBytes)))
    }

    func isSame(as other: ValueRecord) -> Bool {
        version == other.version
            && bytes[range.dropFirst(Self.versionBytes)]
                == other.bytes[other.range.dropFirst(Self.versionBytes)]
    }
}
