import MeshMessaging
import MeshConsensus
import MeshCrypto
import MeshTransport
package import MeshWire

/// From the socket to the application.
extension Engine {
    /// Takes a datagram; what is neither of a handshake nor sealed is discovery's.
    package mutating func receive(
        _ datagram: RawSpan,
        from source: SocketAddress,
        to local: SocketAddress?,
        now: Instant
    ) {
        guard let type = datagram.first else { return }
        if type != MessageType.data.rawValue {
            needsMaintenance = true
            checkVersion(of: datagram, from: source, now: now)
        }
        guard type & 0xf0 == 0x20 else {
            endpoint.receive(datagram, from: source, to: local, now: now)
            return
        }
        if let hint = discovery.receive(
            datagram,
            from: source,
            announcing: announcement,
            now: now
        ) {
            endpoint.credit(datagram.byteCount, to: source)
            follow(hint, now: now)
        }
    }

    /// Records a packet of another protocol version, which the parsers then reject.
    private mutating func checkVersion(
        of datagram: RawSpan,
        from source: SocketAddress,
        now: Instant
    ) {
        guard let (type, version) = MessageType.prefix(of: datagram), version != MessageType.version
        else { return }
        let mismatch = VersionMismatch(address: source, version: version)
        if mismatches.record(mismatch, now: now) { events.append(.versionMismatch(mismatch)) }
        // Without an open invitation, a node does not reveal itself to strangers.
        if type == .hello || type == .first, !endpoint.openInvites.isEmpty {
            mismatches.reply(to: source, now: now)
        }
        search?.record(mismatch, isInviteBeacon: type == .inviteBeacon)
    }

    /// Passes on the sessions' messages that come before any other event of the endpoint.
    mutating func receiveMessages(now: Instant) {
        while endpoint.isMessageNext(above: ContentLane.channel) {
            var next: PeerMessage = endpoint.takeMessage()
            messaging.receive(&next.message, from: next.peer, endpoint: &endpoint, now: now)
        }
    }

    /// Takes what the endpoint has to tell.
    mutating func receiveEndpointEvents(now: Instant) {
        while endpoint.hasEvents {
            receiveMessages(now: now)
            guard let event = endpoint.nextEvent() else { return }
            needsMaintenance = needsMaintenance || !event.isTraffic
            switch event {
            case .connected(let connection):
                connected(connection, now: now)
                // The first company is stored at once: a room that had any is not left unasked.
                if runtime?.knowsAddresses == false { recordAddresses() }
            case .disconnected(let peer, let incarnation, let reason):
                disconnected(peer, incarnation: incarnation, reason: reason, now: now)
            case .migrated(let peer, let path):
                contacts.answered(path.remote, nodeID: peer, now: now)
                scheduleRecord(now: now)
                events.append(.peer(peer, .migrated(path)))
            case .granted(let secret, let peer):
                receiveGrant(secret, from: peer, now: now)
            case .inviteUsed(let slot, let peer):
                perform(keeper?.admit(peer, slot: slot, endpoint: &endpoint, now: now), now: now)
                events.append(.inviteUsed(by: peer, slot: slot))
            case .lastingLinksChanged:
                events.append(.invitesChanged)
            case .wrongGuess(let slot, let source):
                events.append(.audit(.wrongGuess(slot: slot, from: source)))
            case .inviteBurned(let slot, let reason):
                events.append(.inviteBurned(slot: slot, reason))
            case .dialFailed(let dial, let failure):
                dialFailed(dial, failure, now: now)
            case .unlisted(let address):
                introduceSelf(to: address)
            case .connection(let peer, let event):
                receive(event, from: peer, now: now)
            case .violation:
                break  // counted by the endpoint; `disconnected` follows
            }
        }
    }

    private mutating func receive(_ event: ConnectionEvent, from peer: NodeID, now: Instant) {
        switch event {
        case .control(let machine, let bytes):
            receive(bytes, machine: machine, from: peer, now: now)
        case .received(let message) where message.channel == ConsensusLane.channel:
            guard message.bytes.first ?? 0 < InterestMessage.firstType else {
                guard links[peer] != nil else { return }
                interests.receive(
                    message.bytes,
                    from: peer,
                    messaging: messaging,
                    endpoint: &endpoint,
                    now: now
                )
                return advanceInterests(now: now)
            }
            guard message.bytes.first ?? 0 < RosterMessage.firstType else {
                return receiveRoster(message.bytes, from: peer, now: now)
            }
            receive(message.bytes, machine: .consensus, from: peer, now: now)
        case .outcome(let token, let outcome) where token.channel == ConsensusLane.channel:
            guard let index = links.index(of: peer),
                let lost = links[index].lane.finish(token, outcome, now: now)
            else { return }
            runtime?.consensus.didLose(lost, to: links[index].process, now: now)
        case .received(let message) where message.channel == ContentLane.channel:
            guard links[peer] != nil, runtime != nil else { return }
            attachments.receive(message.bytes, from: peer, now: now)
        case .windowOpened(ContentLane.channel):
            attachments.windowOpened(peer, endpoint: &endpoint, now: now)
        default:
            if case .quiet = event {
                // Should the connection end, the peer is looked for at all its addresses.
                for address in endpoint.addresses(of: peer) {
                    contacts.note(address, nodeID: peer, isMember: true, now: now)
                }
                events.append(.peer(peer, .quiet))
            }
            if case .heard = event { events.append(.peer(peer, .heard)) }
            messaging.receive(event, from: peer, now: now)
        }
    }

    private mutating func receive(
        _ bytes: [UInt8],
        machine: ControlProtocol,
        from peer: NodeID,
        now: Instant
    ) {
        guard let link = links[peer] else { return }
        switch machine {
        case .consensus:
            reportTraffic()
            runtime?.consensus.receive(bytes.raw, from: link.process, now: now)
        case .directory:
            // A malformed directory is a hint less; nothing depends on it.
            guard let message = try? DirectoryMessage(reading: bytes.raw) else { return }
            guard let source = endpoint.address(of: peer) else { return }
            let unknown: [DirectoryMessage.Entry] = message.entries.filter {
                $0.nodeID != process.nodeID && links[$0.nodeID] == nil
            }
            contacts.note(unknown, from: peer, at: source, now: now)
        case .directoryQuery:
            try? Directory.reply(to: bytes.raw, from: peer, endpoint: &endpoint, now: now)
        case .rosterDigest:
            keeper?.receive(digest: bytes, from: peer, endpoint: &endpoint, now: now)
        case .clock:
            receiveClock(bytes, from: link.process, now: now)
        }
    }
}
