import MeshWire

/// Seals a certificate for a member that will not connect before it has seen it.
///
/// ```
/// 23 · version u8 · 0 × 6 · nonce 24 · sealed body 144 · tag 16
/// ```
package struct IntroductionKey: Sendable {
    private static let bodyByteCount: Int = 144
    private static let nonceByteCount: Int = 24
    private static let header: [UInt8] = [
        MessageType.introduction.rawValue, MessageType.version, 0, 0, 0, 0, 0, 0,
    ]

    private let key: Secret

    /// Takes the room's first secret, which every member has.
    package init(_ room: RoomSecret) { key = room.derive(.discovery) }

    /// Returns the datagram for a certificate, which is padded with zeros.
    package func seal(_ certificate: [UInt8], from source: inout some SecretSource) -> [UInt8] {
        let body: [UInt8] =
            certificate + repeatElement(0, count: Self.bodyByteCount - certificate.count)
        let nonce: [UInt8] = source.bytes(Self.nonceByteCount)
        let sealed: [UInt8]? = Sodium.sealExtended(
            body.raw,
            data: Self.header.raw,
            nonce: nonce.raw,
            key: key.bytes
        )
        return Self.header + nonce + (sealed ?? [])
    }

    /// Returns the padded certificate, or `nil` if the datagram is malformed or of another room.
    package func open(_ datagram: RawSpan) -> [UInt8]? {
        let (nonce, body): (Int, Int) = (Self.header.count, Self.header.count + Self.nonceByteCount)
        guard datagram.byteCount == MessageType.introduction.byteCount,
            datagram.extracting(0..<nonce).copied == Self.header
        else { return nil }
        return Sodium.openExtended(
            datagram.extracting(body..<datagram.byteCount),
            data: Self.header.raw,
            nonce: datagram.extracting(nonce..<body),
            key: key.bytes
        )
    }
}
