import MeshConsensus
import MeshCrypto
import MeshMessaging
import MeshTransport
import MeshWire

// Connects ``LobbyHost`` and ``LobbyGuest`` to the room's invitations and to the application.
extension Engine {
    mutating func perform(lobby command: LobbyCommand, now: Instant) {
        switch command {
        case .open(let id, let application, let name, let capacity):
            guard lifecycle.isMember else { return }
            let key: LobbyKey = LobbyKey(from: &secrets)
            let listing: LobbyListing = LobbyListing(
                host: identity.nodeID,
                key: key.publicKey,
                topic: LobbyListing.topic(of: application),
                port: configuration.dataPort,
                capacity: UInt8(clamping: capacity),
                name: name
            )
            lobbyHost.open(id, key: key, listing: listing, now: now)
        case .close(let id): lobbyHost.close(id)
        case .decide(let request, let applicant, let admits):
            if !admits { lobbyHost.decline(applicant) }
            emit(.decided(request, isAdmitted: admits && admit(applicant, now: now)))
        case .browse(let request, let application, let duration):
            let topic: Digest = LobbyListing.topic(of: application)
            lobbyGuest.browse(request, topic: topic, until: now + duration)
        case .ask(let request, let lobby, let name):
            emit(
                lobbyGuest.ask(
                    request,
                    lobby,
                    as: identity,
                    name: name,
                    secrets: &secrets,
                    now: now
                )
            )
        case .withdraw(let request): lobbyGuest.withdraw(request)
        }
    }

    mutating func receive(
        _ kind: LobbyMessageKind,
        _ datagram: [UInt8],
        from source: SocketAddress,
        now: Instant
    ) {
        switch kind {
        case .listing: lobbyGuest.receiveListing(datagram, from: source, own: identity.nodeID)
        case .request: emit(lobbyHost.receive(datagram, from: source, players: players, now: now))
        case .answer: emit(lobbyGuest.receiveAnswer(datagram, from: source, now: now))
        }
    }

    /// Sends what is due, and returns the next deadline.
    mutating func pollLobbies(now: Instant, into batch: inout DatagramBatch) -> Instant? {
        if !lobbyHost.isIdle {
            let players: Set<NodeID> = players
            lobbyHost.poll(
                identity: identity,
                players: players,
                secrets: &secrets,
                now: now,
                into: &batch
            )
        }
        for event in lobbyGuest.poll(now: now, into: &batch) { emit(event) }
        return earliest(lobbyHost.deadline, lobbyGuest.deadline)
    }

    /// The machines in the view; a program counts as the node that let it in.
    private var players: Set<NodeID> {
        let nodes: [NodeID] = view?.members.map(\.process.nodeID) ?? []
        return Set(nodes.map { roster?.owners[$0] ?? $0 })
    }

    private mutating func admit(_ applicant: Applicant.ID, now: Instant) -> Bool {
        var host: LobbyHost = lobbyHost
        let isAdmitted: Bool = host.admit(applicant, players: players, now: now) {
            try? openInvite(uses: 1, lifetime: LobbyHost.admissionLifetime, for: .member, now: now)
                .link.secret
        }
        lobbyHost = host
        return isAdmitted
    }

    private func emit(_ event: LobbyEvent?) { if let event { events.append(.lobby(event)) } }
}
