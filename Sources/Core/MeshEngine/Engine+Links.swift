import MeshConsensus
import MeshCrypto
import MeshMessaging
import MeshTransport
import MeshWire

// Dials discovered members, and tells the layers about connections that open and close.
extension Engine {
    /// How long a connection may be silent before its peer's beacon shows that it is dead.
    private static let silenceLimit: Duration = .milliseconds(4500)

    /// Dials the address that discovery has found, unless it is connected already.
    mutating func follow(_ hint: DiscoveryHint, now: Instant) {
        switch hint {
        case .member(let address, let reference):
            guard membership.record != nil else { return }
            let known: NodeID? =
                links.first { $0.reference == reference }?.process.nodeID
                ?? (knownNodes + (roster?.revoked.sorted() ?? []))
                .first { discovery.reference(of: $0) == reference }
            if let known, let index = links.firstIndex(where: { $0.process.nodeID == known }) {
                (links[index].isDiscovered, links[index].reference) = (true, reference)
                endpoint.addCandidate(address, for: known, now: now)
                // A live peer with a silent connection has lost its keys, so a new handshake is due.
                if now - (endpoint.lastHeard(of: known) ?? now) > Self.silenceLimit {
                    endpoint.dial(
                        .member(address: address, expected: known),
                        isLimited: true,
                        now: now
                    )
                }
                return
            }
            let delay: Duration = known.map { patience(towards: $0) } ?? .zero
            contacts.note(
                address,
                nodeID: known,
                isMember: false,
                isLimited: true,
                delay: delay,
                now: now
            )
        case .invite(let beacon, let address):
            dialInviter(at: address, beacon: beacon, now: now)
        case .introduction(let certificate):
            receiveIntroduction(certificate, now: now)
        }
    }

    mutating func connected(_ connection: PeerConnection, now: Instant) {
        // An invitation admits nobody if the roster is full, or if a removal came in between.
        if let roster, !roster.isOpen, !roster.members.contains(connection.peer),
            link(connection.peer) == nil
        {
            return endpoint.close(connection.peer, reason: .roomFull, now: now)
        }
        let peer: ProcessID = ProcessID(
            nodeID: connection.peer,
            incarnation: connection.incarnation,
            tag: Hash.processTag(connection.peer, incarnation: connection.incarnation)
        )
        links.removeAll { $0.process.nodeID == connection.peer }
        let position: Int =
            links.firstIndex { connection.peer < $0.process.nodeID } ?? links.endIndex
        links.insert(
            Link(process: peer, supportedLevel: connection.supportedLevel, heard: now),
            at: position
        )
        messaging.connected(peer, isResumed: connection.resumed, endpoint: &endpoint, now: now)
        attachments.connectionChanged(connection.peer, isConnected: true, now: now)
        contacts.answered(connection.address, nodeID: connection.peer, now: now)
        directory.connected(connection.peer, now: now)
        consensus?.reachable(peer, now: now)
        if connection.mode != .member || roster?.removalDigest != .zero {
            sendRoster(to: [connection.peer], now: now)
        }
        if case .resuming = membership {
            consensus?.join(via: peer, now: now)
        } else if isRecovering {
            consensus?.join(via: peer, now: now)
        }
        upkeep.linksChanged(peers: links.count, now: now)
        events.append(.peer(connection.peer, .connected(connection.address)))
    }

    mutating func disconnected(
        _ peer: NodeID,
        incarnation: UInt64,
        reason: DisconnectReason,
        now: Instant
    ) {
        guard let link = link(peer), link.process.incarnation == incarnation else { return }
        links.removeAll { $0.process == link.process }
        rosterExchange.forget(peer)
        consensus?.unreachable(link.process, now: now)
        messaging.disconnected(
            peer,
            reason: reason == .closed(.leaving) ? .left : .peerLost,
            endpoint: &endpoint
        )
        attachments.connectionChanged(peer, isConnected: false, now: now)
        if case .closed(.leaving) = reason { contacts.forget(peer) }
        if case .closed(.replaced) = reason {
            replacedAt = now
            events.append(.peer(peer, .replacedLocalNode))
        }
        upkeep.linksChanged(peers: links.count, now: now)
        events.append(.peer(peer, .disconnected))
        if reason == .closed(.evicted), roster != nil { return leftRoom(.evicted, now: now) }
        advanceDismissal(now: now)
    }
}
