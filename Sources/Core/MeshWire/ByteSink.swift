/// A destination for encoded fields.
@usableFromInline
package protocol ByteSink: ~Copyable {
    mutating func append(_ byte: UInt8)
    /// Appends a varint in its shortest form (RFC 9000, section 16).
    mutating func append(variable value: UInt64)
}

extension Array<UInt8>: ByteSink {}

/// A reusable buffer that is written through a cursor; a write beyond its capacity traps.
@usableFromInline
@safe package struct ByteCursor: ByteSink, ~Copyable {
    /// It has eight spare bytes, so that a varint of any size is a single store.
    @usableFromInline var start: UnsafeMutableRawPointer = .allocate(byteCount: 8, alignment: 8)
    @usableFromInline var capacity: Int = 0
    @usableFromInline package internal(set) var count: Int = 0

    package init() {}

    deinit { unsafe start.deallocate() }

    /// Passes the bytes written so far.
    @inlinable
    @inline(__always)
    package func withBytes<Value>(_ body: (RawSpan) -> Value) -> Value {
        unsafe body(UnsafeRawBufferPointer(start: start, count: count).bytes)
    }

    /// Empties the buffer, and makes room for at least `capacity` bytes.
    @inlinable
    package mutating func reset(capacity: Int) {
        count = 0
        guard capacity > self.capacity else { return }
        unsafe start.deallocate()
        unsafe start = .allocate(byteCount: capacity + 8, alignment: 8)
        self.capacity = capacity
    }

    @inlinable
    @inline(__always)
    package mutating func append(_ byte: UInt8) {
        unsafe claim(1).storeBytes(of: byte, as: UInt8.self)
    }

    @inlinable
    @inline(__always)
    package mutating func append(variable value: UInt64) {
        guard value >= 64 else { return append(UInt8(truncatingIfNeeded: value)) }
        guard value >= 1 << 14 else {
            let pair: UInt16 = UInt16(truncatingIfNeeded: value) | 0x4000
            return unsafe claim(2).storeBytes(of: pair.bigEndian, as: UInt16.self)
        }
        let size: Int = VariableInteger.byteCount(value)
        let word: UInt64 = value &<< (64 &- 8 &* size) | UInt64(size.trailingZeroBitCount) &<< 62
        unsafe claim(size).storeBytes(of: word.bigEndian, as: UInt64.self)
    }

    @inlinable
    @inline(__always)
    package mutating func append(contentsOf bytes: RawSpan) {
        unsafe bytes.withUnsafeBytes { source in
            guard let base = source.baseAddress else { return }
            unsafe claim(source.count).copyMemory(from: base, byteCount: source.count)
        }
    }

    @inlinable
    package mutating func appendZeros(_ count: Int) {
        unsafe claim(count).initializeMemory(as: UInt8.self, repeating: 0, count: count)
    }

    @inlinable
    @inline(__always)
    mutating func claim(_ size: Int) -> UnsafeMutableRawPointer {
        precondition(size >= 0 && size <= capacity &- count, "the buffer is full")
        defer { count &+= size }
        return unsafe start + count
    }
}

/// Up to 24 bytes without an allocation, for the trailer of a message.
@usableFromInline
package struct ShortBytes: BitwiseCopyable, Sendable {
    /// The bytes in memory order.
    @usableFromInline var words: (UInt64, UInt64, UInt64) = (0, 0, 0)
    @usableFromInline package internal(set) var count: Int = 0

    @inlinable
    package init() {}

    package var bytes: [UInt8] { withBytes { $0.copied } }

    /// Passes the bytes.
    @inlinable
    @inline(__always)
    package func withBytes<Value>(_ body: (RawSpan) -> Value) -> Value {
        unsafe withUnsafeBytes(of: words) { unsafe body($0.bytes.extracting(first: count)) }
    }

    @inlinable
    package mutating func append(_ byte: UInt8) {
        precondition(count < 24, "the buffer is full")
        let bits: UInt64 = (UInt64(byte) &<< (8 &* count)).littleEndian
        if count < 8 {
            words.0 |= bits
        } else if count < 16 {
            words.1 |= bits
        } else {
            words.2 |= bits
        }
        count += 1
    }
}
