import MeshTransport
import MeshWire

/// Asks one peer after another for the members that this node has no connection to.
///
/// A query, on CONTROL machine 4, lists the first word of each connected identity. The reply is a
/// ``DirectoryMessage``, so a complete mesh exchanges no addresses.
struct Directory {
    private static let interval: Duration = .seconds(1)
    /// Lets connections that come up together share one query.
    private static let delay: Duration = .milliseconds(50)

    private(set) var deadline: Instant?
    private var newest: NodeID?
    private var turn: Int = 0

    /// Replies with the peers that the query lacks and that this node reaches directly.
    static func reply(
        to query: RawSpan,
        from peer: NodeID,
        endpoint: inout Endpoint,
        now: Instant
    ) throws(WireError) {
        var reader: ByteReader = ByteReader(query)
        var known: [UInt64] = []
        for _ in 0..<(try reader.readCount(limit: Limits.members)) {
            known.append(try reader.read())
        }
        known.sort()
        let isLocal: Bool = endpoint.address(of: peer)?.kind == .loopback
        var entries: [DirectoryMessage.Entry] = []
        for other in endpoint.directPeers(now: now) where other.words.0 != peer.words.0 {
            let place: Int = known.partitionPoint { $0 >= other.words.0 }
            guard place == known.count || known[place] != other.words.0 else { continue }
            let addresses: [SocketAddress] = endpoint.addresses(of: other).filter {
                isLocal || !$0.isLoopback
            }
            entries += (addresses.isEmpty ? [SocketAddress(high: 0, low: 0, port: 0)] : addresses)
                .map { DirectoryMessage.Entry(nodeID: other, address: $0) }
        }
        for start in stride(from: 0, to: entries.count, by: DirectoryMessage.entryLimit) {
            let message: DirectoryMessage = DirectoryMessage(entries: Array(entries[start...]))
            endpoint.sendControl(machine: .directory, message.encoded, to: peer)
        }
    }

    mutating func connected(_ peer: NodeID, now: Instant) {
        (newest, deadline) = (peer, earliest(deadline, now + Self.delay))
    }

    /// Sends the next query if it is due, and returns its recipient.
    mutating func advance(links: [Link], endpoint: inout Endpoint, now: Instant) -> NodeID? {
        guard let due = deadline, due <= now else { return nil }
        deadline = links.isEmpty ? nil : now + Self.interval
        let live: [Link] = links.filter {
            endpoint.lastHeard(of: $0.process.nodeID).map { now - $0 < .seconds(4) } == true
        }
        guard !live.isEmpty else { return nil }
        turn = (turn + 1) % live.count
        var writer: ByteWriter = ByteWriter(capacity: 2 + 8 * links.count)
        writer.writeCount(links.count)
        for link in links { writer.write(link.process.nodeID.words.0) }
        let peer: NodeID = newest.take() ?? live[turn].process.nodeID
        endpoint.sendControl(machine: .directoryQuery, writer.bytes, to: peer)
        return peer
    }
}
