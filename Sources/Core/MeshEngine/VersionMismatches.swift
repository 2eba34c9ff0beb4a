import MeshCrypto
package import MeshWire

/// A sender that uses another protocol version.
///
/// The version byte is not authenticated, so this explains a failure and never causes one.
package struct VersionMismatch: Hashable, Sendable {
    package let address: SocketAddress
    package let version: UInt8
}

/// Tracks the hosts that recently sent a handshake or discovery packet of another protocol version.
struct VersionMismatches: Sendable {
    private static let capacity: Int = 8
    private static let lifetime: Duration = .seconds(60)
    private static let replyInterval: Duration = .milliseconds(100)

    /// Oldest first.
    private var entries: [(mismatch: VersionMismatch, expiry: Instant)] = []
    private var knownVersions: Set<UInt8> = []
    private var pendingReply: SocketAddress?
    private var nextReply: Instant = .zero

    var recent: [VersionMismatch] { entries.map(\.mismatch) }
    var deadline: Instant? { entries.first?.expiry }

    /// Records a packet, and returns whether it is the first one with that version.
    mutating func record(_ mismatch: VersionMismatch, now: Instant) -> Bool {
        entries.removeAll { $0.mismatch.address.with(port: 0) == mismatch.address.with(port: 0) }
        if entries.count == Self.capacity { entries.removeFirst() }
        entries.append((mismatch, now + Self.lifetime))
        return knownVersions.insert(mismatch.version).inserted
    }

    /// Schedules a packet that carries this node's version, subject to a rate limit.
    mutating func reply(to address: SocketAddress, now: Instant) {
        guard nextReply <= now else { return }
        pendingReply = address
        nextReply = now + Self.replyInterval
    }

    mutating func poll(now: Instant, into batch: inout DatagramBatch) {
        while let deadline, deadline <= now { entries.removeFirst() }
        guard let address = pendingReply.take() else { return }
        // A probe is no larger than the packet that caused it, and never gets a reply itself.
        batch.append(InviteProbe(nonce: .zero).encode(), to: .address(address))
    }
}
