package import MeshWire

/// Tells a stream's recipient which room state the sender had seen when it sent the next messages.
///
/// It is a transport message of its own, so that it survives the expiry of any of them.
package struct StateMarker: Hashable, Sendable {
    /// The first byte, which no ``Envelope`` begins with.
    static let code: UInt8 = 0x10

    package let position: Position

    package init(_ position: Position) { self.position = position }

    package init(decoding bytes: [UInt8]) throws(WireError) {
        var reader: ByteReader = ByteReader(bytes.raw)
        guard try reader.read(UInt8.self) == Self.code else { throw .invalid(at: 0) }
        position = try reader.readPosition()
        try reader.finish()
    }

    package var encoded: [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: 25)
        writer.write(Self.code)
        writer.write(position)
        return writer.bytes
    }
}
