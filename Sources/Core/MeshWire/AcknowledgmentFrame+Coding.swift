extension AcknowledgmentFrame {
    /// Appends the frame: largest, delay, count, first length, then gaps and lengths.
    package func encode(into buffer: inout ByteCursor) { write(to: &buffer) }

    @inline(__always)
    func write(to buffer: inout some ByteSink & ~Copyable) {
        precondition(!ranges.isEmpty, "an acknowledgment names a packet")
        precondition(ranges.count <= Frame.acknowledgmentRanges + 1, "too many ranges")
        buffer.append(Frame.Kind.acknowledgment)
        buffer.append(variable: ranges[0].upperBound)
        buffer.append(variable: delay)
        buffer.append(variable: UInt64(ranges.count - 1))
        buffer.append(variable: ranges[0].upperBound - ranges[0].lowerBound)
        for index in ranges.indices.dropFirst() {
            // RFC 9000 §19.3.1: the gap is one less than the numbers missing between two ranges.
            buffer.append(variable: ranges[index - 1].lowerBound - ranges[index].upperBound - 2)
            buffer.append(variable: ranges[index].upperBound - ranges[index].lowerBound)
        }
    }
}

extension AcknowledgmentFrame {
    init(_ reader: inout ByteReader) throws(WireError) {
        self.init(ranges: [0...0], delay: 0)
        try read(&reader)
    }

    /// Replaces all ranges by one, and keeps their memory.
    package mutating func reset(to range: ClosedRange<UInt64>) {
        if ranges.count > 1 { ranges.removeLast(ranges.count - 1) }
        ranges[0] = range
    }

    /// Reads the fields behind the type byte; ranges below zero are `invalid` (RFC 9000 §19.3.1).
    ///
    /// The frame keeps the memory of its former ranges.
    package mutating func read(_ reader: inout ByteReader) throws(WireError) {
        let start = reader.offset
        let largest = try reader.readVariable()
        delay = try reader.readVariable()
        let count = try reader.readCount(limit: Frame.acknowledgmentRanges)
        let first = try reader.readVariable()
        guard first <= largest else { throw .invalid(at: start) }
        reset(to: largest - first...largest)
        var lowest = largest - first
        for _ in 0..<count {
            let place = reader.offset
            // Both are below 2^62, so that their sums cannot overflow.
            let gap = try reader.readVariable()
            let length = try reader.readVariable()
            guard gap + 2 + length <= lowest else { throw .invalid(at: place) }
            let upper = lowest - gap - 2
            lowest = upper - length
            ranges.append(lowest...upper)
        }
    }
}
