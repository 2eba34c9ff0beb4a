import MeshWire

/// A value with one encoding, on the wire and on disk; integers are little-endian.
protocol WireEncodable { func encode(into writer: inout ByteWriter) }

/// A value whose encoding can be read without knowing a limit.
protocol WireValue: WireEncodable { init(reading reader: inout ByteReader) throws(WireError) }

extension ByteWriter {
    /// Appends values in order.
    mutating func put<each Value: WireEncodable>(_ values: repeat each Value) {
        repeat (each values).encode(into: &self)
    }
}

extension ByteReader {
    @_lifetime(self: copy self) mutating func take<Value: WireValue>() throws(WireError) -> Value {
        try Value(reading: &self)
    }

    /// Reads a list, and throws unless each element `follows` the one before it.
    @_lifetime(self: copy self) mutating func take<Value: WireValue>(
        atMost limit: Int,
        where follows: (_ previous: Value, _ next: Value) -> Bool = { _, _ in true }
    ) throws(WireError) -> [Value] {
        var list: [Value] = []
        for _ in 0..<(try readCount(limit: limit)) {
            let (start, next): (Int, Value) = (offset, try take())
            if let last = list.last, !follows(last, next) { throw .invalid(at: start) }
            list.append(next)
        }
        return list
    }

    /// Reads a byte of flags, and throws if it has any but those `allowed`.
    @_lifetime(self: copy self) mutating func takeFlags(_ allowed: UInt8) throws(WireError) -> UInt8
    {
        let flags: UInt8 = try read()
        guard flags & ~allowed == 0 else { throw .reserved(at: offset - 1) }
        return flags
    }
}

/// A count as a varint, and the elements.
extension Array: WireEncodable where Element: WireEncodable {
    func encode(into writer: inout ByteWriter) {
        // Without the detour through `Any`, each byte would be cast by itself.
        if Element.self == UInt8.self, let blob = self as Any as? [UInt8] {
            return writer.writeBlob(blob)
        }
        writer.writeCount(count)
        for element in self { element.encode(into: &writer) }
    }
}

/// A flag, and the value if there is one.
extension Optional: WireEncodable, WireValue where Wrapped: WireValue {
    func encode(into writer: inout ByteWriter) {
        writer.write(flag: self != nil)
        self?.encode(into: &writer)
    }

    init(reading reader: inout ByteReader) throws(WireError) {
        self = try reader.readFlag() ? Wrapped(reading: &reader) : nil
    }
}

extension WireValue where Self: FixedWidthInteger & BitwiseCopyable {
    func encode(into writer: inout ByteWriter) { writer.write(self) }
    init(reading reader: inout ByteReader) throws(WireError) { self = try reader.read() }
}

extension WireValue where Self: RawRepresentable<UInt8> {
    func encode(into writer: inout ByteWriter) { writer.write(rawValue) }

    init(reading reader: inout ByteReader) throws(WireError) {
        guard let value = Self(rawValue: try reader.read()) else {
            throw .invalid(at: reader.offset - 1)
        }
        self = value
    }
}

extension UInt8: WireValue {}
extension UInt16: WireValue {}
extension UInt32: WireValue {}
extension UInt64: WireValue {}
extension Command: WireValue {}
extension PartitionPolicy: WireValue {}
extension MergeOutcome: WireValue {}
extension JoinRefusal: WireValue {}

extension Bool: WireValue {
    func encode(into writer: inout ByteWriter) { writer.write(flag: self) }
    init(reading reader: inout ByteReader) throws(WireError) { self = try reader.readFlag() }
}

extension WideIdentifier: WireValue {
    func encode(into writer: inout ByteWriter) { writer.write(self) }
    init(reading reader: inout ByteReader) throws(WireError) { self = try reader.read() }
}

extension Epoch: WireValue {
    func encode(into writer: inout ByteWriter) { writer.write(self) }
    init(reading reader: inout ByteReader) throws(WireError) { self = try reader.readEpoch() }
}

extension Position: WireValue {
    func encode(into writer: inout ByteWriter) { writer.write(self) }
    init(reading reader: inout ByteReader) throws(WireError) { self = try reader.readPosition() }
}

extension ByteReader {
    /// Skips a blob of fields that a later version has added.
    @_lifetime(self: copy self)
    mutating func skipExtensions() throws(WireError) { _ = try readBlob(limit: remaining) }
}
