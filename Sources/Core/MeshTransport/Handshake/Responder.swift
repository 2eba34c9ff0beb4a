import MeshCrypto
import MeshWire

/// Answers the handshakes that others initiate.
///
/// Until a source has shown that it receives at its address, no reply is larger than its request.
/// An initiation must pass its MAC and the ``HandshakeGuard`` before anything is stored for it.
final class Responder {
    /// How long a guest waits for its use of a lasting invitation to be stored.
    private static let storageHold: Duration = .seconds(5)

    private(set) var halfOpen: [HalfOpen] = [] { didSet { due = nil } }
    private(set) var invitations: Invitations { didSet { due = nil } }
    private let context: EndpointContext
    private let (peers, dialer): (PeerTable, Dialer)
    private var handshakeGuard: HandshakeGuard
    /// The keys of processes that proved themselves, and are only told that they are refused.
    private var refused: [PairKeys] = [] { didSet { due = nil } }
    /// The last ``deadline``, unless it may have come closer since.
    private var due: Instant?

    init(_ context: EndpointContext, peers: PeerTable, dialer: Dialer, now: Instant) {
        (self.context, self.peers, self.dialer) = (context, peers, dialer)
        invitations = Invitations(context)
        handshakeGuard = HandshakeGuard(context, now: now)
    }

    /// When ``advance(to:)`` or ``expireInvitations(now:)`` has work next, at the earliest.
    var deadline: Instant {
        if let due { return due }
        let limits: EndpointConfiguration = context.configuration
        let ends: [Instant] =
            halfOpen.map { min($0.held?.until ?? .never, $0.touched + limits.halfOpenLife) }
            + refused.map { $0.resend.next ?? $0.established + limits.confirmationTimeout }
        let next: Instant = earliest(invitations.deadline, ends.min()) ?? .never
        due = next
        return next
    }

    /// Changes the invitations, and drops the handshakes of those that end.
    func updateInvitations<Value>(now: Instant, _ body: (inout Invitations) -> Value) -> Value {
        let value: Value = body(&invitations)
        for invite in invitations.takeEnded() {
            for entry in halfOpen where invite.owns(entry.handshake.keys) { drop(entry, now: now) }
        }
        return value
    }

    func expireInvitations(now: Instant) { updateInvitations(now: now) { $0.expire(now: now) } }

    func dropAll(now: Instant) {
        for entry in halfOpen { drop(entry, now: now) }
    }

    func advance(to now: Instant) {
        due = nil
        for entry in halfOpen
        where min(
            entry.held?.until ?? .distantFuture,
            entry.touched + context.configuration.halfOpenLife
        ) <= now {
            drop(entry, now: now)
        }
        for keys in refused {
            if keys.established + context.configuration.confirmationTimeout <= now {
                refused.removeAll { $0 === keys }
                context.release(keys, now: now)
            } else if keys.resend.fire(now: now) {
                context.sendProof(under: keys, now: now)
            }
        }
    }

    /// Looks again at the initiators that wait for the roster to list them, or for their use to be stored.
    func releaseHeld(now: Instant) {
        for entry in halfOpen {
            guard let held = entry.held.take() else { continue }
            authenticate(held.third, mac: held.mac, of: entry, now: now)
            entry.held?.until = held.until
        }
    }

    // MARK: Messages

    func receiveHello(_ datagram: RawSpan, from source: NetworkPath, now: Instant) {
        guard let hello = context.parsed(try? HelloMessage(datagram)),
            isForeign(hello.clientNonce, now: now)
        else { return }
        let met: Invite? = invitations.answered.first {
            $0.hasCode && $0.slot == hello.slot && (hello.invite == .zero || hello.invite == $0.id)
        }
        guard let met else { return context.statistics.unknownInvite += 1 }
        let key: Secret = ModeKeys.mac1Key(invite: hello.invite)
        guard context.check(Mac1.isValid(datagram, key: key), or: \.wrongMAC) else { return }
        let request: (UInt32, ClientNonce, [UInt8]) = (
            hello.senderIndex, hello.clientNonce, Mac1.of(datagram)
        )
        handshakeGuard.retry(request, mode: .code, invite: met.id, to: source, now: now)
    }

    func receiveFirst(_ datagram: RawSpan, from source: NetworkPath, now: Instant) {
        guard let message = context.parsed(try? FirstMessage(datagram)),
            isForeign(message.clientNonce, now: now)
        else { return }
        guard let keys = keys(of: message.mode, fitting: datagram) else {
            return context.statistics.wrongMAC += 1
        }
        let mac: [UInt8] = Mac1.of(datagram)
        if let known = halfOpen.first(where: { $0.firstMAC == mac && $0.source == source }) {
            guard handshakeGuard.mayReply(to: source, now: now) else { return }
            known.touched = now
            return context.outbox.append((source, known.handshake.second))
        }
        func isCopy(_ keys: PairKeys) -> Bool { keys.firstMAC == mac && keys.path == source }
        let isFinished: Bool =
            refused.contains(where: isCopy)
            || peers.all.contains { $0.allKeys.contains(where: isCopy) }
        guard context.check(!isFinished, or: \.repeatedHandshakes) else { return }
        let isAdmitted: Bool = handshakeGuard.admits(
            message,
            invite: keys.invite,
            mac: mac,
            from: source,
            now: now
        ) {
            peers.all.first { $0.isConnected && $0.address == source.remote }?.handshakes.take(
                now: now
            ) == true
        }
        guard isAdmitted else { return }
        do {
            let seeds = HandshakeSeeds(mode: keys.mode, from: &context.secrets)
            let handshake = try ResponderHandshake(
                try OpenedFirst(message, keys: keys, seeds: seeds),
                code: invitations.invite(of: keys)?.code,
                index: context.indices.unused(from: &context.secrets),
                node: context.node
            )
            makeRoom(for: source.remote, now: now)
            let entry = HalfOpen(handshake, source: source, firstMAC: mac, now: now)
            entry.hasCookie = message.cookie != .zero
            halfOpen.append(entry)
            assert(halfOpen.count <= context.configuration.halfOpenMaximum)
            context.indices.assign(entry.handshake.index, to: .halfOpen(entry))
            context.outbox.append((source, entry.handshake.second))
        } catch {
            context.statistics.forgedHandshakes += 1
        }
    }

    func receiveThird(_ datagram: RawSpan, from source: NetworkPath, now: Instant) {
        guard let message = context.parsed(try? LaterMessage(datagram)) else { return }
        let mac: [UInt8] = Mac1.of(datagram)
        switch context.indices[message.header.receiverIndex] {
        case .halfOpen(let entry)?:
            let keys: ModeKeys = entry.handshake.keys
            let fits: Bool =
                message.header.senderIndex == entry.handshake.remoteIndex
                && message.header.mode == keys.mode
            guard context.check(source.remote == entry.source.remote, or: \.wrongSource),
                context.check(fits, or: \.unknownIndex),
                context.check(Mac1.isValid(datagram, key: keys.mac1Key), or: \.wrongMAC),
                context.check(entry.held == nil, or: \.repeatedHandshakes)
            else { return }
            authenticate(message, mac: mac, of: entry, now: now)
        case .keys(let keys)?:
            // A repeated HS3 shows that the initiator lacks the AUTH.
            context.statistics.repeatedHandshakes += 1
            guard !keys.isConfirmed, keys.thirdMAC == mac, keys.path == source else { return }
            context.sendProof(under: keys, now: now)
        case .dial?, nil: context.statistics.unknownIndex += 1
        }
    }

    private func isForeign(_ nonce: ClientNonce, now: Instant) -> Bool {
        guard context.check(!dialer.hasSent(nonce), or: \.reflected) else { return false }
        expireInvitations(now: now)
        return true
    }

    /// Returns the keys of the room or of an invitation that made a datagram's MAC.
    private func keys(of mode: HandshakeMode, fitting datagram: RawSpan) -> ModeKeys? {
        let candidates: [ModeKeys?] =
            switch mode {
            case .member: [context.admission.roomKeys, context.admission.fallbackKeys]
            case .link: invitations.answered.map(\.linkKeys)
            case .code: invitations.answered.filter(\.hasCode).map(\.codeKeys)
            case .trusted: []
            }
        for case let keys? in candidates where Mac1.isValid(datagram, key: keys.mac1Key) {
            return keys
        }
        return nil
    }

    private func authenticate(
        _ message: LaterMessage,
        mac: [UInt8],
        of entry: HalfOpen,
        now: Instant
    ) {
        let (keys, source): (ModeKeys, SocketAddress) = (entry.handshake.keys, entry.source.remote)
        let isDue: Bool =
            keys.mode != .code || invitations.invite(of: keys)?.nextTry ?? .distantFuture <= now
        // A message from anybody but the sender of the HS1 does not count as a guess.
        guard context.check(entry.handshake.opensStatic(of: message), or: \.forgedHandshakes),
            context.check(isDue, or: \.tooEarly)
        else { return }
        do {
            let accepted = try entry.handshake.accept(
                message,
                node: context.node,
                now: now,
                jitter: context.rekeyJitter(),
                limits: context.configuration.keyLimits,
                slab: context.slab,
                acceptsOwnIdentity: keys.mode == .code
            )
            let node: NodeID = accepted.peer.nodeID
            // A guest has no room secret, so it will never answer this node's own dial.
            guard keys.mode != .member || !dialer.prevails(over: node, at: source, now: now) else {
                return
            }
            guard
                keys.mode != .member || peers.isAllowed(node)
                    || context.admission.isRevoked(node)
            else {
                due = nil
                return entry.held = (message, mac, now + context.configuration.rosterHold)
            }
            guard invitations.invite(of: keys)?.admits(node) != false,
                !context.admission.isPenalized(node, now: now)
            else {
                return drop(entry, now: now)
            }
            guard invitations.reserve(keys, for: node) else {
                return entry.held = (message, mac, now + Self.storageHold)
            }
            finish(entry, accepted, mac: mac, now: now)
        } catch .ownIdentity {
            context.admission.noteOwn(source)
            drop(entry, now: now)
        } catch {
            context.statistics.forgedHandshakes += 1
            guard keys.mode == .code else { return }
            drop(entry, now: now)
            updateInvitations(now: now) { $0.countGuess(of: keys, from: source, now: now) }
        }
    }

    private func finish(
        _ entry: HalfOpen,
        _ accepted: consuming ResponderHandshake.Accepted,
        mac: [UInt8],
        now: Instant
    ) {
        let (mode, claim): (HandshakeMode, Authentication) = (
            entry.handshake.keys.mode, accepted.peer
        )
        let proof: [UInt8] = accepted.authentication.encode()
        halfOpen.removeAll { $0 === entry }
        let revocation: Revocation? =
            mode == .member ? context.admission.revoked[claim.nodeID] : nil
        // A guest with a copy of this node's key is refused, and learns why from this node's proof.
        let isRefused: Bool = revocation != nil || claim.nodeID == context.nodeID
        let peer: Peer? = isRefused ? nil : peers.add(claim, at: entry.source, now: now)
        let keys = PairKeys(
            KeyBox(accepted.takeKeys()),
            of: claim,
            owner: peer,
            as: (.responder, mode),
            on: entry.source,
            context: context,
            now: now
        )
        (keys.proof, keys.firstMAC, keys.thirdMAC) = (proof, entry.firstMAC, mac)
        if let peer {
            updateInvitations(now: now) { $0.admit(claim.nodeID, with: entry.handshake.keys) }
            peer.addUnconfirmed(keys, now: now)
            keys.dial = dialer.yield(to: claim.nodeID, at: entry.source.remote, now: now)
        } else {
            invitations.refund(claim.nodeID, with: entry.handshake.keys)
            keys.refusal = revocation.map { (.evicted, $0.text) } ?? (.roomFull, "")
            if refused.count >= 16 { context.release(refused.removeFirst(), now: now) }
            refused.append(keys)
        }
        context.sendProof(under: keys, now: now)
    }

    /// Drops the source's oldest handshake, or else the oldest of all; those without a cookie go first.
    private func makeRoom(for source: SocketAddress, now: Instant) {
        func host(_ address: SocketAddress) -> SocketAddress {
            source.isLoopback ? address : address.with(port: 0)
        }
        let same: [HalfOpen] = halfOpen.filter { host($0.source.remote) == host(source) }
        let isSourceFull: Bool = same.count >= context.configuration.halfOpenPerSource
        guard isSourceFull || halfOpen.count >= context.configuration.halfOpenMaximum else {
            return
        }
        let oldest: HalfOpen? = (isSourceFull ? same : halfOpen).min {
            $0.hasCookie == $1.hasCookie ? $0.touched < $1.touched : $1.hasCookie
        }
        if let oldest { drop(oldest, now: now) }
    }

    private func drop(_ entry: HalfOpen, now: Instant) {
        guard let index = halfOpen.firstIndex(where: { $0 === entry }) else { return }
        halfOpen.remove(at: index)
        context.indices.release(entry.handshake.index, now: now)
    }
}
