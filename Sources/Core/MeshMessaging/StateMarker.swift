package import MeshWire

/// Tells a stream's recipient which room state the sender had seen when it sent the next messages.
///
/// It is a transport message of its own, so that it survives the expiry of any of them.
package struct StateMarker: Hashable, Sendable {
    /// The last byte, which no ``Envelope`` ends with.
    static let code: UInt8 = 0x16

    package let position: Position

    package init(_ position: Position) { self.position = position }

    package init(decoding bytes: [UInt8]) throws(WireError) {
        var reader: ByteReader = ByteReader(bytes.raw)
        position = try reader.readPosition()
        guard try reader.read(UInt8.self) == Self.code else { throw .invalid(at: reader.offset) }
        try reader.finish()
    }

    package var encoded: [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: 25)
        writer.write(position)
        writer.write(Self.code)
        return writer.bytes
    }
}
