package import MeshWire

/// The messages of a received batch, each copied out of the batch's bytes when it is read.
///
/// The copy is thus allocated and freed on the reader's thread, and not at all if nobody reads.
package struct Payloads: RandomAccessCollection, Sendable {
    private let bytes: [UInt8]
    private let start: Int
    /// Where each message of a row stands; empty for a single message.
    private let ranges: [Range<Int>]

    /// Validates the body that follows the first `start` bytes.
    package init(_ bytes: [UInt8], after start: Int, isRow: Bool) throws(WireError) {
        var ranges: [Range<Int>] = []
        var reader: ByteReader = ByteReader(bytes.raw)
        _ = try reader.readSpan(start)
        while isRow, ranges.isEmpty || reader.remaining > 0 {
            guard ranges.count < MessageBody.rowLimit else { throw .trailing(at: reader.offset) }
            let count: Int = try reader.readCount(limit: reader.remaining)
            if ranges.isEmpty {
                ranges.reserveCapacity(
                    Swift.min(reader.remaining / (count + 1) + 1, MessageBody.rowLimit)
                )
            }
            _ = try reader.readSpan(count)
            ranges.append(reader.offset - count..<reader.offset)
        }
        (self.bytes, self.start, self.ranges) = (bytes, start, ranges)
    }

    package var startIndex: Int { 0 }
    package var endIndex: Int { Swift.max(ranges.count, 1) }

    package subscript(index: Int) -> [UInt8] {
        bytes.raw.extracting(ranges.isEmpty && index == 0 ? start..<bytes.count : ranges[index])
            .copied
    }
}
