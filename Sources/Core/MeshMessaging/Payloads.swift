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
        guard isRow else { return }
        let (found, count): ([Range<Int32>], Int) = try Self.index(self.bytes.raw)
        (ranges, endIndex) = (found, count)
    }

    package var startIndex: Int { 0 }
    package var count: Int { endIndex }

    @inline(__always)
    package subscript(index: Int) -> [UInt8] {
        precondition(index >= 0 && index < endIndex, "no such message")
        guard let range = ranges?[index] else { return bytes }
        return bytes.raw.extracting(Int(range.lowerBound)..<Int(range.upperBound)).copied
    }

    /// Fills the list through a span, which costs half as much as appending to it.
    private static func index(_ row: RawSpan) throws(WireError) -> ([Range<Int32>], count: Int) {
        var found: [Range<Int32>] = []
        var (count, offset): (Int, Int) = (0, 0)
        repeat {
            guard count < MessageBody.rowLimit else { throw .trailing(at: offset) }
            let size: Int = row.shortVariable(at: offset)?.value ?? row.byteCount
            let expected: Int = Swift.max((row.byteCount - offset) / (size + 1) + 1, count)
            found += repeatElement(0..<0, count: Swift.min(expected, MessageBody.rowLimit - count))
            var slots: MutableSpan<Range<Int32>> = found.mutableSpan
            repeat {
                guard
                    let (size, start) = row.shortVariable(at: offset)
                        ?? Self.longSize(in: row, at: offset),
                    size <= row.byteCount &- start
                else { throw .truncated(at: offset) }
                offset = start &+ size
                slots[count] = Int32(truncatingIfNeeded: start)..<Int32(truncatingIfNeeded: offset)
                count &+= 1
            } while count < slots.count && offset < row.byteCount
        } while offset < row.byteCount
        return (found, count)
    }

    @inline(never)
    private static func longSize(in row: RawSpan, at offset: Int) -> (value: Int, end: Int)? {
        var reader: ByteReader = ByteReader(row.extracting(droppingFirst: offset))
        return (try? reader.readCount(limit: row.byteCount)).map { ($0, offset + reader.offset) }
    }
}
