import MeshEngine
import MeshFaults
package import MeshWire

/// A datagram that a node of the lab sent or received.
package struct CapturedPacket: Sendable {
    package let time: Instant
    package let peer: SocketAddress
    package let isOutgoing: Bool
    /// What the fault rules did to it, in words.
    package let verdict: String
    /// The datagram, in which ``decrypt(with:)`` may have replaced the ciphertext.
    package private(set) var bytes: [UInt8]

    private static let headerBytes: Int = 16

    /// Describes a datagram; `deliveries` is `nil` if no rule applied to it.
    init(
        _ bytes: [UInt8],
        peer: SocketAddress,
        isOutgoing: Bool,
        deliveries: [Delivery]?,
        drop: DropCause,
        now: Instant
    ) {
        (self.bytes, self.peer, self.isOutgoing, time) = (bytes, peer, isOutgoing, now)
        verdict = deliveries?.verdict(drop: drop) ?? (isOutgoing ? "sent" : "delivered")
    }

    /// Puts the frames in the place of the ciphertext, and the size of the tag in the header's second byte.
    mutating func decrypt(with engine: borrowing Engine) {
        guard let frames = engine.inspect(bytes.raw, isOutgoing: isOutgoing) else { return }
        bytes.replaceSubrange(Self.headerBytes..<Self.headerBytes + frames.count, with: frames)
        bytes[1] = UInt8(bytes.count - Self.headerBytes - frames.count)
    }
}
