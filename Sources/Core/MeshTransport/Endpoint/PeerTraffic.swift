package import MeshWire

/// What the transport has received from one peer, as evidence for a failure detector.
package struct PeerTraffic {
    package let nodeID: NodeID
    package let lastHeard: Instant
    /// All bytes received on this connection.
    package let bytes: UInt64
    /// See ``Endpoint/roundTripTimeout(to:)``.
    package let timeout: Duration?

    init(_ peer: Peer) {
        let time: RoundTripEstimator = peer.connection.recovery.roundTrip
        (nodeID, lastHeard, bytes) = (peer.nodeID, peer.lastHeard, peer.connection.received.bytes)
        timeout =
            time.hasSample ? min(time.smoothed + time.variation * 4, time.latest * 4).duration : nil
    }
}
