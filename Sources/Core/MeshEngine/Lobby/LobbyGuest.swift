import MeshCrypto
import MeshMessaging
import MeshWire

/// Collects the listings of nearby lobbies, and asks their hosts for invitations.
struct LobbyGuest: Sendable {
    private struct Search {
        let request: RequestID
        let topic: Digest
        let deadline: Instant
        var found: [NearbyLobby] = []
    }

    private struct Attempt {
        let request: RequestID
        let lobby: NearbyLobby
        let channel: LobbyChannel
        let datagram: [UInt8]
        var resendAt: Instant
        var deadline: Instant
    }

    /// How long either end of a request waits for a word from the other.
    static let timeout: Duration = .seconds(5)

    private static let resendPeriod: Duration = .milliseconds(300)
    private static let lobbyLimit: Int = 256
    private static let addressLimit: Int = 4

    private var searches: [Search] = []
    private var attempts: [Attempt] = []

    var deadline: Instant? {
        (searches.map(\.deadline) + attempts.map { min($0.resendAt, $0.deadline) }).min()
    }

    mutating func browse(_ request: RequestID, topic: Digest, until deadline: Instant) {
        searches.append(Search(request: request, topic: topic, deadline: deadline))
    }

    mutating func ask(
        _ request: RequestID,
        _ lobby: NearbyLobby,
        as identity: Identity,
        name: String,
        secrets: inout some SecretSource,
        now: Instant
    ) -> LobbyEvent? {
        guard let channel = LobbyKey(from: &secrets).channel(toLobby: lobby.listing.key) else {
            return .answered(request, .unanswered)
        }
        attempts.append(
            Attempt(
                request: request,
                lobby: lobby,
                channel: channel,
                datagram: channel.sealRequest(of: identity, name: name, from: &secrets),
                resendAt: now,
                deadline: now + Self.timeout
            )
        )
        return nil
    }

    mutating func withdraw(_ request: RequestID) { attempts.removeAll { $0.request == request } }

    mutating func receiveListing(_ datagram: [UInt8], from source: SocketAddress, own: NodeID) {
        guard !searches.isEmpty, let listing = LobbyListing(datagram), listing.host != own else {
            return
        }
        for index in searches.indices where searches[index].topic == listing.topic {
            Self.add(listing, at: source.with(port: listing.port), to: &searches[index].found)
        }
    }

    mutating func receiveAnswer(
        _ datagram: [UInt8],
        from source: SocketAddress,
        now: Instant
    ) -> LobbyEvent? {
        let key: [UInt8] = LobbyChannel.guestKey(in: datagram)
        guard let index = attempts.firstIndex(where: { $0.channel.guestKey == key }),
            let verdict = attempts[index].channel.openAnswer(datagram)
        else { return nil }
        let outcome: LobbyOutcome
        switch verdict {
        case .pending:
            attempts[index].deadline = now + Self.timeout
            return nil
        case .declined: outcome = .declined
        case .full: outcome = .full
        case .admitted(let secret):
            // Naming the inviter makes the handshake prove that it is the host which was listed.
            let link: InviteLink = InviteLink(
                secret: secret,
                isSingleUse: true,
                inviter: attempts[index].lobby.listing.host,
                addresses: []
            )
            outcome = .admitted(link, at: source)
        }
        return .answered(attempts.remove(at: index).request, outcome)
    }

    /// Repeats the requests, and returns the events of the searches and requests whose time is up.
    mutating func poll(now: Instant, into batch: inout DatagramBatch) -> [LobbyEvent] {
        let events: [LobbyEvent] =
            searches.filter { $0.deadline <= now }.map { .found($0.request, $0.found) }
            + attempts.filter { $0.deadline <= now }.map { .answered($0.request, .unanswered) }
        searches.removeAll { $0.deadline <= now }
        attempts.removeAll { $0.deadline <= now }
        for index in attempts.indices where attempts[index].resendAt <= now {
            attempts[index].resendAt = now + Self.resendPeriod
            for address in attempts[index].lobby.addresses {
                batch.append(attempts[index].datagram, to: .address(address))
            }
        }
        return events
    }

    /// Keeps each host's newest listing; a host can be heard on several networks.
    private static func add(
        _ listing: LobbyListing,
        at address: SocketAddress,
        to found: inout [NearbyLobby]
    ) {
        guard let index = found.firstIndex(where: { $0.listing.host == listing.host }) else {
            if found.count < lobbyLimit {
                found.append(NearbyLobby(listing: listing, addresses: [address]))
            }
            return
        }
        found[index].listing = listing
        if !found[index].addresses.contains(address), found[index].addresses.count < addressLimit {
            found[index].addresses.append(address)
        }
    }
}
