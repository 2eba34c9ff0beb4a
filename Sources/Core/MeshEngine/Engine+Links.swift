import MeshConsensus
import MeshCrypto
import MeshMessaging
import MeshSession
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
            guard runtime != nil else { return }
            let known: NodeID? =
                links.first { $0.reference == reference }?.process.nodeID
                ?? (knownNodes + (roster?.revoked.sorted() ?? []))
                .first { discovery.reference(of: $0) == reference }
            if let known, let index = links.index(of: known) {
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
            // The smaller key dials first, so that the two do not start a handshake each.
            let delay: Duration =
                known.map { process.nodeID < $0 } == false ? .milliseconds(300) : .zero
            contacts.note(
                address,
                nodeID: known,
                isMember: false,
                isLimited: true,
                delay: delay,
                now: now
            )
        case .invite(let beacon, let address):
            search?.dial(address, beacon: beacon, endpoint: &endpoint, now: now)
        case .lobby(let kind, let datagram, let source):
            receive(kind, datagram, from: source, now: now)
        case .introduction(let certificate):
            perform(
                keeper?.receive(introduction: certificate, endpoint: &endpoint, now: now),
                now: now
            )
        }
    }

    mutating func connected(_ connection: PeerConnection, now: Instant) {
        // An invitation admits nobody if the roster is full, or if a removal came in between.
        if let roster, !roster.isOpen, !roster.members.contains(connection.peer),
            links[connection.peer] == nil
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
            Link(process: peer, heard: now),
            at: position
        )
        interests.didConnect(connection.peer, isResumed: connection.resumed)
        messaging.connected(peer, isResumed: connection.resumed, endpoint: &endpoint, now: now)
        // The other end may see a resumed connection as a mere change of keys, and not announce again.
        if !connection.resumed { attachments.reset(connection.peer, isConnected: true, now: now) }
        attachments.announce(to: connection.peer)
        contacts.answered(connection.address, nodeID: connection.peer, now: now)
        directory.connected(connection.peer, now: now)
        runtime?.consensus.reachable(peer, now: now)
        let isGuest: Bool = connection.mode != .member
        keeper?.didConnect(connection.peer, isGuest: isGuest, endpoint: &endpoint, now: now)
        if isRecovering {
            runtime?.consensus.join(via: peer, now: now)
        } else {
            transition(.connected(peer), now: now)
        }
        scheduleRecord(now: now)
        events.append(.peer(connection.peer, .connected(connection.address)))
    }

    mutating func disconnected(
        _ peer: NodeID,
        incarnation: UInt64,
        reason: DisconnectReason,
        now: Instant
    ) {
        guard let link = links[peer], link.process.incarnation == incarnation else { return }
        links.removeAll { $0.process == link.process }
        keeper?.didDisconnect(peer)
        interests.didDisconnect(peer)
        runtime?.consensus.unreachable(link.process, now: now)
        messaging.disconnected(
            peer,
            reason: reason == .closed(.leaving) ? .left : .peerLost,
            endpoint: &endpoint
        )
        attachments.reset(peer, isConnected: false, now: now)
        if case .closed(.leaving) = reason { contacts.forget(peer) }
        if case .closed(.replaced) = reason {
            lifecycle.noteReplacement(now: now)
            events.append(.peer(peer, .replacedLocalNode))
        }
        scheduleRecord(now: now)
        events.append(.peer(peer, .disconnected))
        if reason == .closed(.evicted), roster != nil { return exitRoom(.evicted, now: now) }
        advanceRemoval(now: now)
    }

    mutating func dialFailed(_ dial: DialID, _ failure: JoinFailure, now: Instant) {
        // A node that is leaving for good is refused too, though nobody has removed it.
        let isResigning: Bool = lifecycle.isLeaving && keeper?.hasResigned == true
        if failure == .refused(.evicted), roster != nil, !isResigning {
            return exitRoom(.evicted, now: now)
        }
        search?.recordFailure(of: dial, failure, now: now)
    }

    /// Sends this node's certificates to a member that has missed its admission.
    mutating func introduceSelf(to address: SocketAddress) {
        guard address.relayed == nil, let certificates = keeper?.introduction else { return }
        discovery.introduce(certificates, to: address)
    }

    /// Dials the contacts that are due and not connected.
    mutating func dialContacts(now: Instant) {
        guard let runtime else { return }
        for node in runtime.takeRequestedContacts() where links[node] == nil {
            guard let contact = contacts.entries.first(where: { $0.nodeID == node }) else {
                continue
            }
            contacts.note(contact.address, nodeID: node, isMember: true, isLimited: true, now: now)
        }
        guard let due = contacts.deadline, due <= now else { return }
        let connected: [Link] = links
        let taken: [SocketAddress] = contacts.entries.filter {
            $0.nodeID == nil && $0.due <= now && endpoint.node(at: $0.address) != nil
        }.map(\.address)
        let dueContacts: [Contacts.Contact] = contacts.takeDue(
            now: now,
            isNeeded: { contact in
                contact.nodeID.map { connected[$0] == nil } ?? !taken.contains(contact.address)
            },
            generator: &generator
        )
        for contact in dueContacts {
            endpoint.dial(
                .member(address: contact.address, expected: contact.nodeID),
                isLimited: contact.isLimited,
                now: now
            )
        }
    }

    /// What discovery says on this node's behalf.
    var announcement: Announcement {
        Announcement(
            invites: endpoint.openInvites,
            isSearching: search != nil,
            isEstranged: runtime?.consensus.estranged.isEmpty == false,
            wantedSlot: search?.slot,
            peerCount: links.count
        )
    }

    /// The nodes that a beacon's reference may name.
    private var knownNodes: [NodeID] {
        let members: [NodeID] = room?.members.map(\.process.nodeID) ?? []
        return members + links.nodes + contacts.entries.compactMap(\.nodeID)
    }
}
