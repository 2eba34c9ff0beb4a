import MeshCrypto
import MeshMessaging
import MeshWire

/// Lists this node's room, and tracks the requests to enter it.
///
/// A guest repeats its request until it has a final answer, and the host only ever replies. Requests outlast
/// their lobby, so that closing it right after a decision loses no answer.
struct LobbyHost: Sendable {
    private struct Lobby {
        let id: RequestID
        let key: LobbyKey
        var listing: LobbyListing
        var nextListing: Instant
    }

    private struct Request {
        let applicant: Applicant
        let channel: LobbyChannel
        var address: SocketAddress
        var verdict: LobbyVerdict = .pending
        var expiry: Instant
        var isAnswerDue: Bool = true

        var isPending: Bool { if case .pending = verdict { true } else { false } }
        var isAdmitted: Bool { if case .admitted = verdict { true } else { false } }
    }

    /// How long an admitted guest's invitation and place are kept.
    static let admissionLifetime: Duration = .seconds(30)

    private static let listingPeriod: Duration = .milliseconds(300)
    private static let requestLimit: Int = 128

    private var lobby: Lobby?
    private var requests: [Request] = []

    var isIdle: Bool { lobby == nil && requests.isEmpty }
    var deadline: Instant? { earliest(lobby?.nextListing, requests.lazy.map(\.expiry).min()) }

    mutating func open(_ id: RequestID, key: LobbyKey, listing: LobbyListing, now: Instant) {
        close()
        lobby = Lobby(id: id, key: key, listing: listing, nextListing: now)
    }

    /// Closes the lobby with this ID, or any, and declines the requests that still wait.
    mutating func close(_ id: RequestID? = nil) {
        guard id == nil || id == lobby?.id else { return }
        lobby = nil
        for index in requests.indices where requests[index].isPending { answer(index, .declined) }
    }

    /// Takes a request, and returns an event if the application has to decide it.
    mutating func receive(
        _ datagram: [UInt8],
        from source: SocketAddress,
        players: Set<NodeID>,
        now: Instant
    ) -> LobbyEvent? {
        let id: Applicant.ID = LobbyChannel.guestKey(in: datagram)
        if let index = requests.firstIndex(where: { $0.applicant.id == id }) {
            requests[index].address = source
            requests[index].isAnswerDue = true
            if !requests[index].isAdmitted { requests[index].expiry = now + LobbyGuest.timeout }
            return nil
        }
        guard let lobby, requests.count < Self.requestLimit,
            let channel = lobby.key.channel(toGuest: id),
            let (node, name) = channel.openRequest(datagram)
        else { return nil }
        let applicant: Applicant = Applicant(id: id, node: node, name: name)
        let expiry: Instant = now + LobbyGuest.timeout
        requests.append(
            Request(applicant: applicant, channel: channel, address: source, expiry: expiry)
        )
        if hasPlace(for: node, players: players) { return .requested(lobby: lobby.id, applicant) }
        answer(requests.count - 1, .full)
        return nil
    }

    mutating func decline(_ id: Applicant.ID) {
        if let index = pendingRequest(id) { answer(index, .declined) }
    }

    /// Admits a guest if it still waits and there is a place; `invite` returns the secret of a link for it.
    mutating func admit(
        _ id: Applicant.ID,
        players: Set<NodeID>,
        now: Instant,
        invite: () -> Secret?
    ) -> Bool {
        guard let index = pendingRequest(id) else { return false }
        guard hasPlace(for: requests[index].applicant.node, players: players), let secret = invite()
        else {
            answer(index, .full)
            return false
        }
        answer(index, .admitted(secret))
        requests[index].expiry = now + Self.admissionLifetime
        return true
    }

    mutating func poll(
        identity: Identity,
        players: Set<NodeID>,
        secrets: inout some SecretSource,
        now: Instant,
        into batch: inout DatagramBatch
    ) {
        for index in requests.indices where requests[index].isAnswerDue {
            requests[index].isAnswerDue = false
            let request: Request = requests[index]
            let datagram: [UInt8] = request.channel.sealAnswer(request.verdict, from: &secrets)
            batch.append(datagram, to: .address(request.address))
        }
        // A guest that has arrived needs no reservation, and frees its place when it leaves.
        requests.removeAll {
            $0.expiry <= now || $0.isAdmitted && players.contains($0.applicant.node)
        }
        guard var open = lobby, open.nextListing <= now else { return }
        open.listing.players = UInt8(clamping: players.count)
        open.nextListing = now + Self.listingPeriod
        batch.append(open.listing.encode(signedBy: identity), to: .discovery)
        lobby = open
    }

    private func pendingRequest(_ id: Applicant.ID) -> Int? {
        let index: Int? = requests.firstIndex { $0.applicant.id == id && $0.isPending }
        assert(index == nil || lobby != nil, "closing declines every pending request")
        return index
    }

    /// Guests that are admitted and still on their way count too.
    private func hasPlace(for node: NodeID, players: Set<NodeID>) -> Bool {
        let expected: [NodeID] = requests.filter(\.isAdmitted).map(\.applicant.node)
        return players.union(expected + [node]).count <= Int(lobby?.listing.capacity ?? 0)
    }

    private mutating func answer(_ index: Int, _ verdict: LobbyVerdict) {
        assert(requests[index].isPending, "a decision is final")
        requests[index].verdict = verdict
        requests[index].isAnswerDue = true
    }
}
