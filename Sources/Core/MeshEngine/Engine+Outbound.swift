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
        case .resumeRoom(let request, let record, let state, let invites):
            resume(record, from: state, invites: invites, request: request, now: now)
        case .finishResuming: finishResuming(now: now)
        case .stored(let id, let outcome):
            runtime?.consensus.finishWrite(id, outcome, now: now)
            if outcome != .stored { transition(.stalled, now: now) }
        case .remove(let request, let node):
            remove(node, request: request, now: now)
        case .dismissPrograms:
            RosterExchange.send(.dismissal, to: connectedPrograms, endpoint: &endpoint, now: now)
        case .join(let request, let target, let addresses, let stored):
            join(target, at: addresses, stored: stored, request: request, now: now)
        case .leaveRoom(let request, let isFinal):
            if isFinal, lifecycle.isMember {
                perform(keeper?.resign(endpoint: &endpoint, now: now), now: now)
            }
            transition(.leave(request), now: now)
        case .openInvite(let request, let uses, let lifetime, let guests, let isLasting):
            do throws(InviteError) {
                let invite: OpenInvite = try openInvite(
                    uses: uses,
                    lifetime: lifetime,
                    for: guests,
                    isLasting: isLasting,
                    now: now
                )
                events.append(.inviteOpened(request, invite))
            } catch {
                events.append(.inviteRefused(request, error))
            }
        case .closeInvites(let slot):
            keeper?.closeDormantInvitations(slot: slot)
            endpoint.closeInvites(slot: slot, now: now)
        case .invitesStored(let revision): endpoint.didStoreLinks(revision: revision, now: now)
        case .linksInspected: prober.noteInspection(now: now)
        case .dial(let addresses):
            for address in addresses {
                contacts.note(address, nodeID: nil, isMember: false, now: now)
            }
        case .probe(let hosts):
            if search?.isAnswered(endpoint) == false { discovery.probe(hosts) }
        case .adoptPrimary:
            runtime?.consensus.adoptPrimary(now: now)
            keeper?.didAdoptPrimary(now: now)
        case .synchronizeClock:
            playback.isClockRequested = true
            reviewPlayback(now: now)
        case .setSleeping(let isSleeping): runtime?.consensus.setSleeping(isSleeping, now: now)
        case .submit(let request, let command, let session, let level, let terms):
            submit(
                command,
                session: session,
                level: level,
                terms: terms,
                request: request,
                now: now
            )
        case .setProfile(let request, let profile):
            configuration.profile = profile
            guard lifecycle.isMember else {
                events.append(.completed(request, .failure(.notJoined)))
                return
            }
            showProfile(for: request, now: now)
        case .read(let request, let level):
            guard let runtime else {
                return events.append(.readReady(request, .failure(.notJoined)))
            }
            runtime.read(level, for: request, now: now)
        case .lobby(let command): perform(lobby: command, now: now)
        case .interest(let command): perform(interest: command, now: now)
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
                    links[$0]?.process
                })
            else { break }
            runtime?.consensus.refused(by: process, now: now)
            // Another machine's refusal may come from a firewall.
            if roster?.owners[process.nodeID] == self.process.nodeID {
                runtime?.noteExit(ofProgram: process)
                reviewLeases(now: now)
            }
        }
    }

    mutating func openInvite(
        uses: Int,
        lifetime: Duration?,
        for guests: GuestKind,
        isLasting: Bool = false,
        now: Instant
    ) throws(InviteError) -> OpenInvite {
        guard keeper?.hasResigned != true else { throw .noRoom }
        let invite: OpenInvite = try endpoint.openInvite(
            uses: uses,
            lifetime: lifetime,
            isLasting: isLasting,
            now: now
        )
        keeper?.noteInvitation(slot: invite.code.slot, for: guests)
        discovery.hurry(now: now)
        return invite
    }

    private mutating func submit(
        _ command: RoomCommand,
        session: SessionID,
        level: WriteLevel,
        terms: WriteTerms,
        request: RequestID,
        now: Instant
    ) {
        do throws(CommandRefusal) {
            try command.validate()
        } catch {
            // The limits are those every replica would apply; refusing here loses nothing.
            let result = Committed(
                position: runtime?.consensus.applied ?? .zero,
                result: .refused(error)
            )
            complete(request, .success(result), now: now)
            return
        }
        guard let runtime else { return complete(request, .failure(.notJoined), now: now) }
        if let failure = runtime.sequence(
            command,
            session: session,
            level: level,
            terms: terms,
            for: request,
            now: now
        ) {
            complete(request, .failure(failure), now: now)
        }
    }

    private mutating func perform(lease command: LeaseCommand, now: Instant) {
        switch command {
        case .lock(let request, _, _, _) where !lifecycle.isMember:
            return events.append(.lock(request, .ended(.lost)))
        case .unlock(let request) where runtime == nil:
            return events.append(.lock(request, .ended(.released)))
        default: break
        }
        if let answer = runtime?.perform(command, now: now) { events.append(answer) }
        if case .write(let request, let write, let terms) = command {
            let put: RoomCommand = .putEphemeral(
                key: write.key,
                expected: write.expected,
                value: write.value
            )
            submit(
                put,
                session: write.session,
                level: .majority,
                terms: terms,
                request: request,
                now: now
            )
        }
        reviewLeases(now: now)
    }
}
