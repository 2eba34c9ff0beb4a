package import MeshCrypto
package import MeshWire

// The lanes of one peer, as its connection offers them.
extension Endpoint {
    /// The connected peers, sorted.
    package var peers: [NodeID] { peerTable.filter(\.isConnected).map(\.nodeID) }

    private func connected(_ peer: NodeID) -> Peer? {
        guard let found = self.peer(peer), found.isConnected else { return nil }
        return found
    }

    /// The life of the peer that is connected.
    package func incarnation(of peer: NodeID) -> UInt64? { connected(peer)?.incarnation }

    /// The kind of a process that has proved itself, even if it is not connected yet.
    package func kind(of peer: NodeID) -> ProcessKind? {
        self.peer(peer)?.allKeys.first.map { ProcessKind(incarnation: $0.incarnation) }
    }

    /// Where the peer is.
    package func address(of peer: NodeID) -> SocketAddress? { connected(peer)?.address }

    /// When an authenticated packet of the peer came last.
    package func lastHeard(of peer: NodeID) -> Instant? { connected(peer)?.lastHeard }

    /// The smoothed round-trip time to the peer plus four deviations, once it is measured.
    ///
    /// It is capped by the latest sample, so that it falls as soon as a delay ends.
    package func roundTripTimeout(to peer: NodeID) -> Duration? {
        guard let estimate = connected(peer)?.connection.roundTrip, estimate.hasSample else {
            return nil
        }
        return min(estimate.smoothed + estimate.variation * 4, estimate.latest * 4)
    }

    /// The bytes received on the peer's connection.
    package func bytesReceived(from peer: NodeID) -> UInt64 {
        connected(peer)?.connection.counters.bytesReceived ?? 0
    }

    /// The figures of the peer's connection.
    package func statistics(of peer: NodeID) -> TransportStatistics? {
        connected(peer)?.connection.statistics
    }

    /// Bytes of the datagrams that carry messages to the peer now.
    package func datagramBytes(to peer: NodeID) -> Int? {
        connected(peer)?.connection.datagramBytes
    }

    /// The suite of the keys that carry data to the peer.
    package func suite(of peer: NodeID) -> Suite? {
        connected(peer)?.current?.box.traffic.suite
    }

    /// Opens a channel to a peer.
    package mutating func openChannel(
        to peer: NodeID,
        name: [UInt8],
        class: TrafficClass
    ) throws(LaneError) -> ChannelNumber {
        guard let found = connected(peer) else { throw .notConnected(peer) }
        do {
            return try found.connection.openChannel(name: name, class: `class`)
        } catch {
            throw .refused(error)
        }
    }

    /// Whether a channel can be closed without losing a message or a `latest` value.
    package func isSettled(_ channel: ChannelNumber, to peer: NodeID) -> Bool {
        connected(peer)?.connection.isSettled(channel) ?? true
    }

    /// Closes a channel to a peer behind what was sent on it.
    package mutating func closeChannel(_ channel: ChannelNumber, to peer: NodeID, now: Instant) {
        connected(peer)?.connection.closeChannel(channel, now: now)
    }

    /// Sends a message to a peer; it leaves with the next poll.
    ///
    /// `head` stands before the message's bytes, which it shares with whoever else gets them.
    package mutating func send(
        head: [UInt8] = [],
        _ message: [UInt8],
        on channel: ChannelNumber,
        to peer: NodeID,
        options: SendOptions = .reliable,
        now: Instant
    ) throws(LaneError) -> SendToken {
        guard let found = connected(peer) else { throw .notConnected(peer) }
        do {
            return try found.connection.send(
                head: head,
                message,
                on: channel,
                options: options,
                now: now
            )
        } catch {
            throw .refused(error)
        }
    }

    /// Calls a message back, if it is not whole at the peer yet.
    package mutating func cancel(_ token: SendToken, to peer: NodeID, now: Instant) {
        guard let found = connected(peer) else { return }
        found.connection.cancel(token, now: now)
        drain(found, now: now)
    }

    /// Measures the link to a peer, unless other traffic has done so since `instant`.
    package mutating func ping(_ peer: NodeID, ifIdleSince instant: Instant) {
        connected(peer)?.connection.ping(ifIdleSince: instant)
    }

    /// Sends one datagram of a machine; false if the peer is not connected or the queue is full.
    @discardableResult
    package mutating func sendControl(machine: UInt8, _ bytes: [UInt8], to peer: NodeID) -> Bool {
        connected(peer)?.connection.sendControl(machine: machine, bytes) ?? false
    }
}
