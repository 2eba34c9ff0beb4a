import MeshMessaging
import MeshConsensus
import MeshCrypto
import MeshPlayback
import MeshSession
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
        if case .searching(var attempt) = membership,
            type == .inviteBeacon || attempt.triedAddresses.contains(source)
        {
            attempt.otherVersion = version
            membership = .searching(attempt)
        }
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
                if membership.record?.addresses.isEmpty == true { recordAddresses() }
            case .disconnected(let peer, let incarnation, let reason):
                disconnected(peer, incarnation: incarnation, reason: reason, now: now)
            case .migrated(let peer, let path):
                contacts.answered(path.remote, nodeID: peer, now: now)
                upkeep.linksChanged(peers: links.count, now: now)
                events.append(.peer(peer, .migrated(path)))
            case .granted(let secret, let peer):
                admitted(with: secret, by: peer, now: now)
            case .inviteUsed(let slot, let peer):
                admit(peer, slot: slot, now: now)
                events.append(.inviteUsed(by: peer, slot: slot))
            case .wrongGuess(let slot, let source):
                events.append(.audit(.wrongGuess(slot: slot, from: source)))
            case .inviteBurned(let slot, let reason):
                events.append(.inviteBurned(slot: slot, reason))
            case .dialFailed(let dial, let failure):
                dialFailed(dial, failure, now: now)
            case .unlisted(let address):
                introduceSelf(to: address)
            case .outdated(let level):
                giveUpRoom(needing: level, now: now)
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
            guard message.bytes.first ?? 0 < RosterExchange.updateType else {
                return receiveRoster(message.bytes, from: peer, now: now)
            }
            receive(message.bytes, machine: .consensus, from: peer, now: now)
        case .outcome(let token, let outcome) where token.channel == ConsensusLane.channel:
            guard let index = links.firstIndex(where: { $0.process.nodeID == peer }) else { return }
            links[index].lane.finish(token, outcome, now: now)
        case .received(let message) where message.channel == ContentLane.channel:
            guard link(peer) != nil, room != nil else { return }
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
        guard let link = link(peer) else { return }
        switch machine {
        case .consensus:
            tellHeard()
            consensus?.receive(bytes.raw, from: link.process, now: now)
        case .directory:
            // A malformed directory is a hint less; nothing depends on it.
            guard let message = try? DirectoryMessage(reading: bytes.raw) else { return }
            guard let source = endpoint.address(of: peer) else { return }
            let unknown: [DirectoryMessage.Entry] = message.entries.filter {
                $0.nodeID != process.nodeID && self.link($0.nodeID) == nil
            }
            contacts.note(unknown, from: peer, at: source, now: now)
        case .directoryQuery:
            try? Directory.reply(to: bytes.raw, from: peer, endpoint: &endpoint, now: now)
        case .rosterDigest:
            guard let roster else { return }
            if let digest = Digest(bytes), let epoch = view?.epoch {
                levels.note(roster: digest, of: peer, in: epoch)
            }
            rosterExchange.receive(
                digest: bytes,
                from: peer,
                roster: roster,
                endpoint: &endpoint,
                now: now
            )
        case .clock:
            receiveClock(bytes, from: link.process, now: now)
        }
    }

    /// Takes what consensus has to tell.
    mutating func receive(_ event: ConsensusEvent, now: Instant) {
        switch event {
        case .viewInstalled, .viewUsable, .roleChanged:
            viewChanged(now: now)
        case .completed(let ticket, let result):
            guard let request = operations.answered(ticket) else { return }
            complete(request, isLeavingAlone ? .failure(.notJoined) : committed(result), now: now)
        case .readReady(let ticket, let position):
            leases.renewal.confirm(ticket, now: now)
            guard let request = operations.answered(ticket) else { return }
            events.append(.readReady(request, .success(position)))
        case .readRefused(let ticket, let error):
            guard let request = operations.answered(ticket) else { return }
            events.append(.readReady(request, .failure(.refused(error))))
        case .merged(let report):
            events.append(.merged(report))
        case .branchDiscarded(let entries):
            events.append(.branchDiscarded(entries.compactMap(DiscardedWrite.init)))
        case .evidence(let against, _, _):
            events.append(.evidence(against: against.nodeID))
        case .contactWanted(let process):
            upkeep.wanted(process.nodeID)
        case .left(let reason):
            let isReplaced: Bool = replacedAt.map { now - $0 < Limits.grace } ?? false
            // A program that its own node dismisses goes with that node; it has not been removed.
            let isEvicted: Bool =
                dismissedBy != nil && dismissedBy != roster?.owners[process.nodeID]
            leftRoom(
                isEvicted
                    ? .evicted
                    : reason != .kicked ? .leaving : isReplaced ? .duplicateIdentity : .removed,
                now: now
            )
        case .refused(let refusal):
            refused(refusal, now: now)
        case .estranged:
            expelRevoked(now: now)
        case .applied, .stateReplaced, .linkShaky:
            break  // the room is observed once the batch is through; beacons follow the view
        }
    }

    /// Passes a command's result to the session protocol that submitted it, or else to the application.
    mutating func complete(
        _ request: RequestID,
        _ result: Result<Committed, SubmitFailure>,
        now: Instant
    ) {
        leases.values.complete(request, result: try? result.get().result)
        guard !messaging.complete(request, result: try? result.get().result, now: now) else {
            return
        }
        events.append(.completed(request, result))
    }

    private func committed(
        _ result: Result<Completion, SubmitError>
    ) -> Result<Committed, SubmitFailure> {
        switch result {
        case .success(let completion):
            // Nobody but this version's own machine made these bytes; `.sequenced` has none.
            let result = try? CommandResult(decoding: completion.result)
            return .success(Committed(position: completion.position, result: result ?? .done))
        case .failure(let error):
            return .failure(.refused(error))
        }
    }

    /// The room's state moved: tell the application, and look at what waited for it.
    mutating func observeRoom(now: Instant) {
        // Until it is admitted, a resuming node may still discard what it has learned.
        if case .resuming = membership, consensus?.role == .joining { return }
        guard let room = appliedRoom else { return }
        let changes = observer.observe(room)
        // After the changes, so that the messages which waited for them follow them.
        defer {
            let applied: Position = inspectConsensus { $0.applied } ?? .zero
            messaging.advance(to: applied, hasChanges: !changes.isEmpty, now: now)
        }
        guard !changes.isEmpty else { return }
        publish(changes, of: observer.seen, now: now)
        for change in changes {
            leases.values.note(change)
            upkeep.note(
                change,
                grace: configuration.grace,
                unjoined: configuration.unjoinedLifetime,
                now: now
            )
        }
        reviewPlayback(now: now)
    }

    /// Emits room changes after the messages that precede them, and before those they admit.
    mutating func publish(_ changes: [RoomEvent], of room: RoomState?, now: Instant) {
        messaging.update(room, changes: changes, process: process, now: now)
        events.append(contentsOf: changes.map(Event.room))
        messaging.apply(changes, endpoint: &endpoint)
        attachments.update(room, changes: changes, process: process, now: now)
    }
}

extension DiscardedWrite {
    /// The write in the entry; `nil` if nobody had been told that it was done.
    fileprivate init?(_ entry: DiscardedEntry) {
        guard entry.isCommitted else { return nil }
        position = entry.position
        origin = entry.command.origin.nodeID
        session = entry.command.session
        // A command of a later version is named by its place alone.
        command = try? RoomCommand(type: entry.command.type, payload: entry.command.payload)
    }
}
