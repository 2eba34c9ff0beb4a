import MeshCrypto
package import MeshWire

// Carries out what each peer's `PathManager` decides, and relays for other members.
extension Endpoint {
    /// The size of a datagram that holds one PATH_CHALLENGE or PATH_RESPONSE.
    private static let probeBytes: Int = 64

    /// Sets the addresses that peers are told; `lost` are the IP addresses that this host no longer has.
    package mutating func setAddresses(_ own: [SocketAddress], lost: [SocketAddress], now: Instant)
    {
        advertisement = (advertisement.sequence + 1, Array(own.prefix(Frame.addressLimit)))
        for peer in peerTable {
            peer.paths.removeLocal(lost, now: now)
            advertise(to: peer)
        }
    }

    /// Counts a discovery datagram toward the amplification limit of its source.
    package mutating func credit(_ byteCount: Int, to source: SocketAddress) {
        amplification.received(byteCount, from: source)
    }

    /// Records that a beacon of a connected peer came from `address`.
    package mutating func addCandidate(_ address: SocketAddress, for peer: NodeID, now: Instant) {
        guard let peer = self.peer(peer), !peer.paths.contains(address) else { return }
        peer.paths.learn(NetworkPath(address), now: now)
    }

    /// The address in use for a peer unless it is relayed, followed by those that the peer reported.
    package func addresses(of peer: NodeID) -> [SocketAddress] {
        guard let peer = self.peer(peer) else { return [] }
        return [peer.address].filter { $0.relayed == nil }
            + peer.paths.advertised.filter { $0 != peer.address }
    }

    /// The connected peer that is, or else may be, at `address`.
    package func node(at address: SocketAddress) -> NodeID? {
        let found: Peer? =
            peerTable.first { $0.isConnected && $0.address == address }
            ?? peerTable.first { $0.isConnected && $0.paths.contains(address) }
        return found?.nodeID
    }

    /// The peers that this node can relay for, or that can relay for it.
    package func directPeers(now: Instant) -> [NodeID] {
        peerTable.filter { $0.isDirect && now - $0.lastHeard < configuration.transport.keepAlive }
            .map(\.nodeID)
    }

    func advertise(to peer: Peer) {
        guard advertisement.sequence > 0 else { return }
        let frame: Frame = .addresses(sequence: advertisement.sequence, advertisement.addresses)
        peer.connection.sendEndpointFrame(frame, untilAcknowledged: true)
    }

    /// Notes an authenticated packet that did not come on the path in use.
    mutating func learn(_ path: NetworkPath, of peer: Peer, byteCount: Int, now: Instant) {
        amplification.received(byteCount, from: path.remote)
        peer.paths.learn(path, now: now)
        // The peer may have moved, which only a packet that needs an acknowledgment reveals.
        peer.connection.ping(ifIdleSince: now - .milliseconds(200))
    }

    mutating func probePaths(of peer: Peer, now: Instant) {
        let health: PathManager.Health = peer.connection.health
        guard let due = peer.paths.deadline(health), due <= now else { return }
        let relays: [SocketAddress] = directPeers(now: now).filter { $0 != peer.nodeID }.map {
            SocketAddress(relay: $0.words.0, peer: peer.nodeID.words.0)
        }
        for probe in peer.paths.takeProbes(health, relays: relays, now: now) {
            guard let keys = peer.current,
                !probe.isLimited || amplification.spend(Self.probeBytes, on: probe.path.remote)
            else { continue }
            let token: [UInt8] = peer.paths.challenge(for: probe.path) {
                (secrets.identifier() as ClientNonce).bytes
            }
            sendFrames([.pathChallenge(token)], under: keys, on: probe.path, now: now)
        }
    }

    /// Moves to a path that has just carried a round trip, if it should replace the one in use.
    mutating func validated(_ path: NetworkPath, of peer: Peer, now: Instant) {
        guard peer.paths.validated(path, peer.connection.health, now: now) else { return }
        peer.connection.migrate(now: now)
        if peer.isConnected { events.append(.migrated(peer.nodeID, path)) }
    }

    /// Handles a frame about paths that arrived on `path`.
    mutating func receive(_ frame: Frame, from peer: Peer, on path: NetworkPath, now: Instant) {
        switch frame {
        case .pathChallenge(let token):
            guard let keys = peer.current,
                path == peer.paths.current || amplification.spend(Self.probeBytes, on: path.remote)
            else { return }
            sendFrames([.pathResponse(token)], under: keys, on: path, now: now)
        case .pathResponse(let token):
            if peer.paths.takeChallenge(token, answeredOn: path) {
                validated(path, of: peer, now: now)
            }
        case .addresses(let sequence, let addresses):
            peer.paths.setAdvertised(addresses, sequence: sequence, now: now)
        case .relay(let target, let origin, let datagram) where path.remote.relayed == nil:
            let sender: UInt64 = peer.nodeID.words.0
            if target == nodeID.words.0 {
                receive(datagram.raw, from: SocketAddress(relay: sender, peer: origin), now: now)
            } else if peer.relayBudget.take(Double(max(datagram.count, 256)), now: now) {
                sendRelayed(datagram, via: target, to: target, from: sender, now: now)
                statistics.relayed += 1
            }
        default: break
        }
    }

    /// Seals a datagram for the next hop, which must be a direct peer.
    mutating func sendRelayed(
        _ datagram: [UInt8],
        via hop: UInt64,
        to target: UInt64,
        from origin: UInt64,
        now: Instant
    ) {
        guard let next = peerTable.first(where: { $0.nodeID.words.0 == hop }), next.isDirect,
            let keys = next.current
        else { return }
        let frame: Frame = .relay(target: target, origin: origin, datagram)
        sendFrames([frame], under: keys, on: next.paths.current, now: now)
    }
}
