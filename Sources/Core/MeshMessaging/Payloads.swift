package import MeshWire

/// The messages of a received batch; each message of a row is copied out when it is read.
///
/// The copy is thus allocated and freed on the reader's thread, and not at all if nobody reads.
package struct Payloads: RandomAccessCollection, Sendable {
    private let bytes: [UInt8]
    /// Where each message of a row stands; `nil` for a single message.
    private var ranges: [Range<Int32>]?
    package private(set) var endIndex: Int = 1

    /// Takes a single message, or validates a row.
    @inline(__always)
    package init(_ bytes: consuming [UInt8], isRow: Bool) throws(WireError) {
        self.bytes = consume bytes
        if isRow { try indexRow() }
    }

    package var startIndex: Int { 0 }
    package var count: Int { endIndex }

    @inline(__always)
    package subscript(index: Int) -> [UInt8] {
        precondition(index >= 0 && index < endIndex, "no such message")
        guard let range = ranges?[index] else { return bytes }
        return bytes.raw.extracting(Int(range.lowerBound)..<Int(range.upperBound)).copied
    }

    /// Counts first, because filling an array of known size costs half as much as appending to one.
    private mutating func indexRow() throws(WireError) {
        let count: Int = try Self.scan(row: bytes.raw) { _, _ in }
        var found: [Range<Int32>] = Array(repeating: 0..<0, count: count)
        var slots: MutableSpan<Range<Int32>> = found.mutableSpan
        _ = try Self.scan(row: bytes.raw) { slots[$0] = $1 }
        (ranges, endIndex) = (found, count)
    }

    /// Calls `body` with the index and place of each message, and returns their number.
    @inline(__always)
    private static func scan(
        row: RawSpan,
        _ body: (Int, Range<Int32>) -> Void
    ) throws(WireError) -> Int {
        var reader: ByteReader = ByteReader(row)
        for index in 0..<MessageBody.rowLimit {
            let size: Int = try reader.readCount(limit: reader.remaining)
            let start: Int32 = Int32(reader.offset)
            _ = try reader.readSpan(size)
            body(index, start..<Int32(reader.offset))
            if reader.remaining == 0 { return index + 1 }
        }
        throw .trailing(at: reader.offset)
    }
}
