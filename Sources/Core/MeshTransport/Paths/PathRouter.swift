import MeshCrypto
import MeshWire

/// Carries out what each peer's ``PathManager`` decides, and relays for other members.
final class PathRouter {
    /// The size of a datagram that holds one PATH_CHALLENGE or PATH_RESPONSE.
    private static let probeBytes: Int = 64

    private let context: EndpointContext
    private let peers: PeerList
    /// This node's addresses, as its peers are told them.
    private var advertisement: (sequence: UInt64, addresses: [SocketAddress]) = (0, [])
    /// The datagrams that relays have brought for this node.
    private var arrived: Ring<(bytes: [UInt8], source: SocketAddress)> = Ring()

    init(_ context: EndpointContext, peers: PeerList) {
        (self.context, self.peers) = (context, peers)
    }

    func takeRelayed() -> (bytes: [UInt8], source: SocketAddress)? { arrived.popFirst() }

    func setAddresses(_ own: [SocketAddress], lost: [SocketAddress], now: Instant) {
        advertisement = (advertisement.sequence + 1, Array(own.prefix(Frame.addressLimit)))
        for peer in peers.all {
            peer.paths.removeLocal(lost, now: now)
            advertise(to: peer)
        }
    }

    func directPeers(now: Instant) -> [NodeID] {
        let keepAlive: Duration = context.configuration.transport.keepAlive
        return peers.all.filter { $0.isDirect && now - $0.lastHeard < keepAlive }.map(\.nodeID)
    }

    func advertise(to peer: Peer) {
        guard advertisement.sequence > 0 else { return }
        peer.wake().sendEndpointFrame(
            .addresses(sequence: advertisement.sequence, advertisement.addresses)
        )
    }

    /// Notes an authenticated packet that did not come on the path in use.
    func learn(_ path: NetworkPath, of peer: Peer, byteCount: Int, now: Instant) {
        context.amplification.received(byteCount, from: path.remote)
        peer.paths.learn(path, now: now)
        // The peer may have moved, which only a packet that needs an acknowledgment reveals.
        peer.wake().ping(ifIdleSince: now - .milliseconds(200))
    }

    func probePaths(of peer: Peer, now: Instant) {
        let health: PathManager.Health = peer.connection.health
        guard let due = peer.paths.deadline(health), due <= now else { return }
        let relays: [SocketAddress] = directPeers(now: now).filter { $0 != peer.nodeID }.map {
            SocketAddress(relay: $0.words.0, peer: peer.nodeID.words.0)
        }
        for probe in peer.paths.takeProbes(health, relays: relays, now: now) {
            guard peer.current != nil,
                !probe.isLimited
                    || context.amplification.spend(Self.probeBytes, on: probe.path.remote)
            else { continue }
            let token: [UInt8] = peer.paths.challenge(for: probe.path, now: now) {
                (context.secrets.identifier() as ClientNonce).bytes
            }
            peer.send([.pathChallenge(token)], on: probe.path, now: now)
        }
    }

    /// Moves to a path that has just carried a round trip, if it should replace the one in use.
    func validated(_ path: NetworkPath, of peer: Peer, now: Instant) {
        guard peer.paths.validated(path, peer.connection.health, now: now) else { return }
        peer.wake().migrate(now: now)
        if peer.isConnected { context.events.append(.migrated(peer.nodeID, path)) }
    }

    /// Handles a frame about paths that arrived on `path`.
    func receive(_ frame: Frame, from peer: Peer, on path: NetworkPath, now: Instant) {
        switch frame {
        case .pathChallenge(let token):
            guard peer.current != nil,
                path == peer.paths.current
                    || context.amplification.spend(Self.probeBytes, on: path.remote)
            else { return }
            peer.send([.pathResponse(token)], on: path, now: now)
        case .pathResponse(let token):
            if peer.paths.takeChallenge(token, answeredOn: path, now: now) {
                validated(path, of: peer, now: now)
            }
        case .addresses(let sequence, let addresses):
            peer.paths.setAdvertised(addresses, sequence: sequence, now: now)
        case .relay(let target, let origin, let datagram) where path.remote.relayed == nil:
            let sender: UInt64 = peer.nodeID.words.0
            if target == context.nodeID.words.0 {
                arrived.append((datagram, SocketAddress(relay: sender, peer: origin)))
            } else if peer.relayBudget.take(max(datagram.count, 256), now: now) {
                relay(datagram, via: target, to: target, from: sender, now: now)
                context.statistics.relayed += 1
            }
        default: break
        }
    }

    /// Replaces each datagram for a relayed peer in the outbox by one for its relay.
    func sealRelayed(now: Instant) {
        for (path, bytes) in exchange(&context.outbox, with: []) {
            if let (hop, peer) = path.remote.relayed {
                relay(bytes, via: hop, to: peer, from: context.nodeID.words.0, now: now)
            } else {
                context.outbox.append((path, bytes))
            }
        }
    }

    /// Seals a datagram for the next hop, which must be a direct peer.
    private func relay(
        _ datagram: [UInt8],
        via hop: UInt64,
        to target: UInt64,
        from origin: UInt64,
        now: Instant
    ) {
        guard let next = peers.all.first(where: { $0.nodeID.words.0 == hop }), next.isDirect else {
            return
        }
        next.send(
            [.relay(target: target, origin: origin, datagram)],
            on: next.paths.current,
            now: now
        )
    }
}
