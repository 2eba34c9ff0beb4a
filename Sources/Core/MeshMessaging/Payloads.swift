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

    private mutating func indexRow() throws(WireError) {
        var found: [Range<Int32>] = []
        var reader: ByteReader = ByteReader(bytes.raw)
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
