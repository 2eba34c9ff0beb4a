package import MeshWire

/// The messages of a received batch, each copied out of the batch's bytes when it is read.
///
/// The copy is thus allocated and freed on the reader's thread, and not at all if nobody reads.
package struct Payloads: RandomAccessCollection, Sendable {
    /// A larger message is not moved to the start of its array, but copied by its reader.
    private static let moveLimit: Int = 256 << 10

    private var bytes: [UInt8]
    private var start: Int
    /// Where each message of a row stands; `nil` for a single message.
    private var ranges: [Range<Int32>]?
    package private(set) var endIndex: Int = 1

    /// Validates the body that follows the first `start` bytes.
    @inline(__always)
    package init(_ bytes: consuming [UInt8], after start: Int, isRow: Bool) throws(WireError) {
        guard start <= bytes.count else { throw .truncated(at: bytes.count) }
        (self.bytes, self.start) = (consume bytes, start)
        if isRow {
            try indexRow()
        } else if self.bytes.count <= Self.moveLimit {
            self.bytes.removeFirst(exchange(&self.start, with: 0))
        }
    }

    package var startIndex: Int { 0 }
    package var count: Int { endIndex }

    @inline(__always)
    package subscript(index: Int) -> [UInt8] {
        precondition(index >= 0 && index < endIndex, "no such message")
        guard let range = ranges?[index] else {
            return start == 0 ? bytes : bytes.raw.extracting(droppingFirst: start).copied
        }
        return bytes.raw.extracting(Int(range.lowerBound)..<Int(range.upperBound)).copied
    }

    private mutating func indexRow() throws(WireError) {
        var found: [Range<Int32>] = []
        var reader: ByteReader = ByteReader(bytes.raw)
        reader.advance(start)
        repeat {
            guard found.count < MessageBody.rowLimit else { throw .trailing(at: reader.offset) }
            let count: Int = try reader.readCount(limit: reader.remaining)
            if found.isEmpty {
                found.reserveCapacity(
                    Swift.min(reader.remaining / (count + 1) + 1, MessageBody.rowLimit)
                )
            }
            let first: Int32 = Int32(reader.offset)
            _ = try reader.readSpan(count)
            found.append(first..<Int32(reader.offset))
        } while reader.remaining > 0
        (ranges, endIndex) = (found, found.count)
    }
}
