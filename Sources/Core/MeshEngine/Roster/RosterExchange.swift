import MeshCrypto
import MeshTransport
import MeshWire

/// Keeps the rosters of connected members equal.
///
/// Updates share reliable channel 0 with consensus. A digest in a CONTROL frame finds what they missed.
struct RosterExchange {
    private static let repairSpacing: Duration = .milliseconds(500)

    /// The removals that each peer is known to have applied.
    private var applied: [NodeID: Digest] = [:]
    private var nextRepair: [NodeID: Instant] = [:]

    /// Whether a peer has applied every removal, so that it will pass nothing on to a removed member.
    func isCurrent(_ peer: NodeID, with roster: Roster) -> Bool {
        roster.removalDigest == .zero || applied[peer] == roster.removalDigest
    }

    /// Takes note of the removals in a peer's update, after it was merged.
    mutating func note(_ update: RosterUpdate, from peer: NodeID, roster: Roster) {
        if update.removals == roster.removals { applied[peer] = roster.removalDigest }
    }

    mutating func forget(_ peer: NodeID) { (applied[peer], nextRepair[peer]) = (nil, nil) }

    /// Sends the whole roster to a peer whose digest differs.
    mutating func receive(
        digest: [UInt8],
        from peer: NodeID,
        roster: Roster,
        endpoint: inout Endpoint,
        now: Instant
    ) {
        guard digest != roster.digest.bytes else { return applied[peer] = roster.removalDigest }
        guard nextRepair[peer] ?? now <= now else { return }
        nextRepair[peer] = now + Self.repairSpacing + (endpoint.roundTripTimeout(to: peer) ?? .zero)
        Self.send(.update(roster.whole), to: [peer], endpoint: &endpoint, now: now)
    }

    static func send(
        _ message: RosterMessage,
        to peers: [NodeID],
        endpoint: inout Endpoint,
        now: Instant
    ) {
        let bytes: [UInt8] = message.encoded
        let options: SendOptions = SendOptions(isOrdered: false, expires: now + .seconds(60))
        for peer in peers {
            // If the channel is full, a later digest repairs the difference.
            _ = try? endpoint.send(
                bytes,
                on: ConsensusLane.channel,
                to: peer,
                options: options,
                now: now
            )
        }
    }
}
