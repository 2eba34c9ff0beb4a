/// A cursor over received bytes; every read checks its bounds once and throws, never traps.
///
/// `@usableFromInline` on the type is what lets other modules inline its methods: an `@inlinable`
/// method of a merely `package` type stays a call, and a generic one runs unspecialised.
@usableFromInline
package struct ByteReader: ~Escapable {
    @usableFromInline package let bytes: RawSpan
    /// The number of bytes read so far.
    @usableFromInline package internal(set) var offset = 0

    @inlinable
    @_lifetime(copy bytes)
    package init(_ bytes: RawSpan) {
        self.bytes = bytes
    }

    /// The number of bytes not read yet.
    @inlinable
    package var remaining: Int { bytes.byteCount &- offset }

    /// Reads a little-endian integer, the order of every fixed-width field.
    @inlinable
    @inline(__always)
    @_lifetime(self: copy self)
    package mutating func read<T: FixedWidthInteger & BitwiseCopyable>(
        _: T.Type = T.self
    ) throws(WireError) -> T {
        guard let value: T = bytes.integer(at: offset) else { throw .truncated(at: offset) }
        advance(MemoryLayout<T>.size)
        return value
    }

    /// Reads a byte that is 0 or 1.
    @_lifetime(self: copy self)
    package mutating func readFlag() throws(WireError) -> Bool {
        let start = offset
        switch try read(UInt8.self) {
        case 0: return false
        case 1: return true
        default: throw .invalid(at: start)
        }
    }

    /// Reads a varint (RFC 9000 §16); the shortest form only.
    @inlinable
    @inline(__always)
    @_lifetime(self: copy self)
    package mutating func readVariable() throws(WireError) -> UInt64 {
        guard let (value, end) = bytes.shortVariable(at: offset) else {
            return try readLongVariable()
        }
        advance(end &- offset)
        return UInt64(truncatingIfNeeded: value)
    }

    @usableFromInline
    @_lifetime(self: copy self)
    mutating func readLongVariable() throws(WireError) -> UInt64 {
        let start = offset
        if let word: UInt32 = bytes.integer(at: start),
            word.byteSwapped &- 0x8000_4000 < 0x3fff_c000
        {
            advance(4)
            return UInt64(word.byteSwapped & 0x3fff_ffff)
        }
        guard let first: UInt8 = bytes.integer(at: start) else { throw .truncated(at: start) }
        let (word, least): (UInt64?, UInt64) =
            switch first >> 6 {
            case 0: (UInt64(first), 0)
            case 1: (bytes.integer(at: start, UInt16.self).map { UInt64($0.byteSwapped) }, 1 << 6)
            case 2: (bytes.integer(at: start, UInt32.self).map { UInt64($0.byteSwapped) }, 1 << 14)
            default: (bytes.integer(at: start, UInt64.self)?.byteSwapped, 1 << 30)
            }
        guard let word else { throw .truncated(at: bytes.byteCount) }
        let size = 1 &<< Int(first >> 6)
        // Without the two bits that tell the size.
        let value = word & (UInt64.max &>> (66 - 8 * size))
        guard value >= least else { throw .overlongInteger(at: start) }
        advance(size)
        return value
    }

    /// Reads a varint that counts bytes or elements and must not be above `limit`.
    @inlinable
    @inline(__always)
    @_lifetime(self: copy self)
    package mutating func readCount(limit: Int) throws(WireError) -> Int {
        let start = offset
        let value = try readVariable()
        guard value <= UInt64(limit) else { throw .overLimit(value, at: start) }
        return Int(value)
    }

    /// Borrows the next `count` bytes.
    @inlinable
    @inline(__always)
    @_lifetime(copy self)
    package mutating func readSpan(_ count: Int) throws(WireError) -> RawSpan {
        try require(count)
        let span = bytes.extracting(offset..<offset + count)
        advance(count)
        return span
    }

    /// Copies the next `count` bytes.
    @_lifetime(self: copy self)
    package mutating func readBytes(_ count: Int) throws(WireError) -> [UInt8] {
        try require(count)
        let start = offset
        advance(count)
        let span = bytes
        return span.extracting(start..<start + count).copied
    }

    /// Reads an identifier of 32 bytes.
    @inlinable
    @_lifetime(self: copy self)
    package mutating func read<Kind>(
        _: WideIdentifier<Kind>.Type = WideIdentifier<Kind>.self
    ) throws(WireError) -> WideIdentifier<Kind> {
        try require(32)
        return WideIdentifier(
            words: (
                try read(UInt64.self).byteSwapped, try read(UInt64.self).byteSwapped,
                try read(UInt64.self).byteSwapped, try read(UInt64.self).byteSwapped
            )
        )
    }

    /// Reads an identifier of 16 bytes.
    @inlinable
    @_lifetime(self: copy self)
    package mutating func read<Kind>(
        _: ShortIdentifier<Kind>.Type = ShortIdentifier<Kind>.self
    ) throws(WireError) -> ShortIdentifier<Kind> {
        try require(16)
        return ShortIdentifier(
            words: (try read(UInt64.self).byteSwapped, try read(UInt64.self).byteSwapped)
        )
    }

    /// Reads an epoch: counter, then proposer.
    @inlinable
    @_lifetime(self: copy self)
    package mutating func readEpoch() throws(WireError) -> Epoch {
        Epoch(counter: try read(), proposer: try read())
    }

    /// Reads a position: epoch, then index.
    @inlinable
    @_lifetime(self: copy self)
    package mutating func readPosition() throws(WireError) -> Position {
        Position(epoch: try readEpoch(), index: try read())
    }

    /// Reads UTF-8 of a varint length up to `limit` bytes.
    @_lifetime(self: copy self)
    package mutating func readString(limit: Int) throws(WireError) -> String {
        let start = offset
        let bytes = try readBytes(try readCount(limit: limit))
        guard let text = String(validUTF8: bytes[...]) else {
            throw .invalid(at: start)
        }
        return text
    }

    /// Reads bytes of a varint length up to `limit`.
    @_lifetime(self: copy self)
    package mutating func readBlob(limit: Int) throws(WireError) -> [UInt8] {
        try readBytes(try readCount(limit: limit))
    }

    /// Throws unless every byte was read.
    package func finish() throws(WireError) {
        guard remaining == 0 else { throw .trailing(at: offset) }
    }

    @inlinable
    package func require(_ count: Int) throws(WireError) {
        guard count >= 0, count <= remaining else { throw .truncated(at: offset) }
    }

    @inlinable
    @_lifetime(self: copy self)
    package mutating func advance(_ count: Int) {
        offset += count
    }
}
