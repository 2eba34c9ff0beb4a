import MeshContent
import MeshMessaging
import MeshConsensus
import MeshCrypto
import MeshPlayback
import MeshSession
import MeshTransport
import MeshWire

/// From the application to the socket.
extension Engine {
    /// Does what a command asks, or says why not.
    mutating func perform(_ command: Command, now: Instant) {
        needsMaintenance = needsMaintenance || !command.isTraffic
        switch command {
        case .createRoom(let request, let name, let policy):
            createRoom(name, policy, request: request, now: now)
        case .resumeRoom(let request, let record, let state):
            resume(record, from: state, request: request, now: now)
        case .stored(let id, let isStored):
            finishWrite(id, isStored: isStored, now: now)
        case .remove(let request, let node):
            remove(node, request: request, now: now)
        case .dismissPrograms:
            dismissPrograms(now: now)
        case .join(let request, let target, let addresses, let stored):
            join(target, at: addresses, stored: stored, request: request, now: now)
        case .leaveRoom(let request, let isFinal):
            if isFinal, membership.isMember { resign(now: now) }
            leave(request: request, now: now)
        case .openInvite(let request, let uses, let lifetime, let isForProgram):
            guard let slot = openInvite(request: request, uses: uses, lifetime: lifetime, now: now)
            else { return }
            if isForProgram { programSlots.insert(slot) } else { programSlots.remove(slot) }
        case .closeInvites(let slot):
            endpoint.closeInvites(slot: slot, now: now)
        case .dial(let addresses):
            for address in addresses {
                contacts.note(address, nodeID: nil, isMember: false, now: now)
            }
        case .probe(let hosts):
            guard case .searching(let attempt) = membership,
                !attempt.dials.contains(where: { endpoint.isAnswered($0) })
            else { return }
            discovery.probe(hosts)
        case .adoptPrimary:
            consensus?.adoptPrimary(now: now)
            // This side now decides alone, so a pending removal has no vote to wait for.
            dismissal?.deadline = now
            dismissal?.isAdopted = true
        case .synchronizeClock:
            playback.isClockRequested = true
            reviewPlayback(now: now)
        case .submit(let request, let command, let session, let level):
            submit(command, session: session, level: level, request: request, now: now)
        case .setProfile(let request, let profile):
            configuration.profile = profile
            guard case .member = membership else {
                events.append(.completed(request, .failure(.notJoined)))
                return
            }
            showProfile(for: request, now: now)
        case .read(let request, let level):
            guard consensus != nil, let ticket = consensus?.read(level, now: now) else {
                events.append(.readReady(request, .failure(.notJoined)))
                return
            }
            operations.reading(ticket, request: request)
        case .lease(let command): perform(lease: command, now: now)
        case .messaging(let command): messaging.handle(command, endpoint: &endpoint, now: now)
        case .attachment(let command): attachments.handle(command, now: now)
        case .backgroundLoad(let bytes, let peer):
            attachments.perform(.send(peer, bytes, isPart: false), endpoint: &endpoint, now: now)
        case .networkChanged(let own, let lost):
            endpoint.setAddresses(own, lost: lost, now: now)
            contacts.hurry(now: now)
            discovery.hurry(now: now)
            playback.clock.restart(now: now)
        case .portUnreachable(let address, let quote):
            guard
                let process = endpoint.recipient(of: quote.raw, at: address).flatMap({
                    link($0)?.process
                })
            else { break }
            consensus?.refused(by: process, now: now)
            // Another machine's refusal may come from a firewall.
            if roster?.owners[process.nodeID] == self.process.nodeID {
                upkeep.noteExit(of: process)
                reviewLeases(now: now)
            }
        }
    }

    private mutating func openInvite(
        request: RequestID,
        uses: Int,
        lifetime: Duration?,
        now: Instant
    ) -> UInt8? {
        do throws(InviteError) {
            guard roster?.departed.contains(process.nodeID) != true else { throw .noRoom }
            let invite: OpenInvite = try endpoint.openInvite(
                uses: uses,
                lifetime: lifetime,
                now: now
            )
            events.append(.inviteOpened(request, invite))
            discovery.hurry(now: now)
            return invite.code.slot
        } catch {
            events.append(.inviteRefused(request, error))
            return nil
        }
    }

    private mutating func submit(
        _ command: RoomCommand,
        session: SessionID,
        level: WriteLevel,
        request: RequestID,
        now: Instant
    ) {
        do throws(CommandRefusal) {
            try command.validate()
            let type: UInt16 = configuration.features.type(of: command.type)
            // A stored log outlasts a restart only from level 1 on.
            if command.type == .append, process.isDurable { raiseLevel(isWaiting: true, now: now) }
            guard reachLevel(forCommandType: type, now: now) else {
                throw .upgradeNeeded(type: type)
            }
        } catch {
            // The limits are those every replica would apply; refusing here loses nothing.
            let result = Committed(position: consensus?.applied ?? .zero, result: .refused(error))
            complete(request, .success(result), now: now)
            return
        }
        if let failure = sequence(command, session: session, level: level, for: request, now: now) {
            complete(request, .failure(failure), now: now)
        }
    }

    /// Signs a command and gives it to consensus; without a request nobody waits for the answer.
    @discardableResult
    mutating func sequence(
        _ command: RoomCommand,
        session: SessionID,
        level: WriteLevel = .majority,
        for request: RequestID?,
        now: Instant
    ) -> SubmitFailure? {
        guard let record = membership.record, consensus != nil else { return .notJoined }
        var signed = MeshConsensus.Command(
            type: configuration.features.type(of: command.type),
            level: needsDisk(command, in: session) ? .durable : level,
            requiresPrimary: command.demandsPrimary,
            origin: Origin(process),
            sequence: operations.nextSequence,
            acknowledgedUpTo: operations.acknowledgedUpTo,
            session: session,
            payload: command.payload
        )
        signed.signature =
            identity.sign(.operation, room: record.secret.room, signed.signedBytes).bytes
        do {
            if let ticket = try consensus?.submit(signed, now: now) {
                operations.submitted(ticket, request: request)
            }
            return nil
        } catch {
            return .refused(error)
        }
    }

    /// Sends a message of consensus, unless its recipient is gone or has been replaced.
    mutating func submit(_ message: OutgoingMessage, now: Instant) {
        guard let index = links.firstIndex(where: { $0.process == message.to }), let roster,
            rosterExchange.isCurrent(message.to.nodeID, with: roster)
        else { return }
        links[index].lane.send(message, endpoint: &endpoint, now: now)
    }
}
