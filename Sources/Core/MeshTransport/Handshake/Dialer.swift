import MeshCrypto
import MeshWire

/// Runs the handshakes that this node initiates.
///
/// ```
/// by code    HELLO → RETRY → HS1 → HS2 → HS3 → DATA with the responder's AUTH
/// otherwise         [RETRY]  HS1 → HS2 → HS3 → DATA with the responder's AUTH
/// ```
///
/// Each message is repeated unchanged until it is answered. A reply that does not verify changes nothing.
final class Dialer {
    private let context: EndpointContext
    private let peers: PeerTable
    private var dials: [Dial] = []
    private var lastID: UInt64 = 0
    /// The tries spent on each typed code, oldest first.
    private var tries: [(code: String, count: Int)] = []

    init(_ context: EndpointContext, peers: PeerTable) {
        (self.context, self.peers) = (context, peers)
    }

    var isIdle: Bool { dials.isEmpty }
    var deadline: Instant? { dials.lazy.map(\.deadline).min() }

    func isAnswered(_ id: DialID) -> Bool { dials.first { $0.id == id }?.isAnswered ?? true }

    /// Whether somebody is sending this node's own initiation back to it.
    func hasSent(_ nonce: ClientNonce) -> Bool { dials.contains { $0.clientNonce == nonce } }

    func allowTries(of code: InviteCode) { tries.removeAll { $0.code == code.text } }

    // MARK: Starting and ending

    func dial(_ target: DialTarget, isLimited: Bool, now: Instant) -> DialID {
        let (id, address): (DialID, SocketAddress) = (nextID(), target.address)
        var (expected, keys): (NodeID?, ModeKeys?) = (nil, nil)
        var code: (code: InviteCode, invite: InviteID?)?
        switch target {
        case .code(let typed, let invite, _): code = (typed, invite)
        case .link(let link, _): (expected, keys) = (link.inviter, .link(link.secret))
        case .member(_, let name):
            // A beacon pays for one initiation, so that one uses the secret that every member has.
            // A removed node must not answer: it hears of its removal only when it dials itself.
            let isRevoked: Bool = name.map(context.admission.isRevoked) == true
            let shared: ModeKeys? = isLimited && !isRevoked ? context.admission.fallbackKeys : nil
            (expected, keys) = (name, shared ?? context.admission.roomKeys)
            if let peer = name.flatMap(peers.connected) {
                let isQuiet: Bool =
                    now - peer.lastHeard > context.configuration.transport.keepAlive * 1.5
                guard isQuiet, address != peer.address || peer.renewal == nil else { return id }
            }
            // The smaller identity's handshake is nearly done, and a second one would only cross it.
            // A peer that has started over may never confirm, and gives its reason only when dialed.
            if let peer = name.flatMap(peers.peer), !peer.isConnected, peer.nodeID < context.nodeID,
                peer.unconfirmed.count == 1, let accepted = peer.unconfirmed.last?.established,
                now - accepted < context.configuration.transport.keepAlive
            {
                return id
            }
            for same in dials
            where same.mode == .member && same.address == address && same.expected == name
                && same.isAsked
            {
                same.isLimited = same.isLimited && isLimited
                if same.resend.next == nil, !isAnswered(same.id) {
                    send(same.bytes, of: same, now: now)
                    beginFallback(of: same, now: now)
                }
                return same.id
            }
        }
        let failure: JoinFailure? =
            if expected == context.nodeID || context.admission.ownAddresses.contains(address) {
                .selfDialed
            } else if dials.count >= context.configuration.dialsMaximum {
                .tooManyDials
            } else if let code {
                hasTries(code.code) ? nil : .triesSpent
            } else {
                keys == nil ? .noRoom : nil
            }
        if let failure {
            context.events.append(.dialFailed(id, failure))
            return id
        }
        let renewal: NodeID? =
            keys?.mode == .member ? expected.flatMap(peers.connected)?.nodeID : nil
        let dial = Dial(
            id,
            isAsked: true,
            to: address,
            peer: (expected, renewal),
            keys: keys,
            code: code,
            context: context,
            now: now
        )
        dial.isLimited = isLimited
        begin(dial, now: now)
        return id
    }

    /// Starts a handshake that replaces a peer's keys, or finds a silent peer again.
    func renew(_ peer: Peer, now: Instant) {
        peer.nextAttempt = now + .seconds(1)
        guard let keys = context.admission.roomKeys,
            dials.count < context.configuration.dialsMaximum
        else { return }
        let (id, node): (DialID, NodeID) = (nextID(), peer.nodeID)
        peer.renewal = id
        begin(
            Dial(
                id,
                isAsked: false,
                to: peer.address,
                peer: (node, node),
                keys: keys,
                context: context,
                now: now
            ),
            now: now
        )
    }

    /// Ends a dial without an event.
    func cancel(_ id: DialID, now: Instant) {
        if let dial = dials.first(where: { $0.id == id }) { drop(dial, now: now) }
    }

    func cancelAll(now: Instant) {
        for dial in dials { drop(dial, now: now) }
    }

    func advance(to now: Instant) {
        for dial in dials {
            if case .held(_, let until) = dial.phase {
                if until <= now { fail(dial, .unconfirmed, now: now) }
            } else if dial.resend.fire(now: now) {
                transmit(dial)
                if case .third = dial.phase, dial.resend.isLate { reportUnlisted(dial) }
            } else if dial.resend.end <= now {
                fail(dial, dial.timeoutFailure, now: now)
            }
        }
    }

    /// Whether this node's dial wins a simultaneous open: its identity is smaller and the dial is recent.
    ///
    /// A dial to a revoked key cannot succeed, so it must not keep that node from its refusal.
    func prevails(over node: NodeID, at source: SocketAddress, now: Instant) -> Bool {
        context.nodeID < node && !context.admission.isRevoked(node)
            && dials.contains {
                $0.reaches(node, at: source)
                    && now - $0.started < context.configuration.simultaneousWindow
            }
    }

    /// Ends the dials that lost a simultaneous open, and returns the one that the owner asked for.
    func yield(to node: NodeID, at source: SocketAddress, now: Instant) -> DialID? {
        let lost: [Dial] = dials.filter { node < context.nodeID && $0.reaches(node, at: source) }
        for dial in lost { drop(dial, now: now) }
        return lost.last(where: \.isAsked)?.id
    }

    /// Finishes the dials whose responder the roster now lists.
    func releaseHeld(now: Instant) {
        for dial in dials {
            guard case .held(let proven, _) = dial.phase, peers.isAllowed(proven.proof.nodeID)
            else { continue }
            finish(dial, proven, now: now)
        }
    }

    private func nextID() -> DialID {
        lastID += 1
        return DialID(number: lastID)
    }

    private func begin(_ dial: Dial, now: Instant) {
        dials.append(dial)
        context.indices.assign(dial.index, to: .dial(dial))
        if let code = dial.code {
            let hello = HelloMessage(
                senderIndex: dial.index,
                clientNonce: dial.clientNonce,
                invite: dial.invite ?? .zero,
                slot: code.slot
            )
            return send(hello.encode(), of: dial, now: now)
        }
        sendFirst(dial, cookie: .zero, now: now)
        beginFallback(of: dial, now: now)
    }

    /// Dials with the room's first secret as well, for as long as `dial` runs.
    ///
    /// Either side may have missed a rotation. A removed node gets no such chance to answer.
    private func beginFallback(of dial: Dial, now: Instant) {
        guard dial.mode == .member, let keys = context.admission.fallbackKeys,
            dial.keys?.psk !== keys.psk,
            dial.expected.map(context.admission.isRevoked) != true
        else { return }
        if let running = dials.first(where: { $0.id == dial.id && $0 !== dial }) {
            guard !running.isAnswered else { return }
            running.isLimited = dial.isLimited
            return send(running.bytes, of: running, now: now)
        }
        let second = Dial(
            dial.id,
            isAsked: false,
            to: dial.address,
            peer: (dial.expected, dial.renewal),
            keys: keys,
            context: context,
            now: now
        )
        (second.isLimited, second.isDelayed) = (dial.isLimited, true)
        begin(second, now: now)
    }

    /// Starts a new Noise handshake, because its prologue contains the cookie.
    private func sendFirst(_ dial: Dial, cookie: Cookie, now: Instant) {
        guard let keys = dial.keys else { return }
        do {
            let attempt = Attempt(
                try InitiatorHandshake(
                    keys: keys,
                    code: dial.code,
                    index: dial.index,
                    clientNonce: dial.clientNonce,
                    cookie: cookie,
                    seeds: HandshakeSeeds(mode: keys.mode, from: &context.secrets)
                )
            )
            (dial.attempt, dial.phase) = (attempt, .first)
            send(attempt.handshake.first, of: dial, now: now)
        } catch {
            // CPace's generator was the identity element, which has a probability of 2^-250.
            fail(dial, .unconfirmed, now: now)
        }
    }

    private func send(_ bytes: [UInt8], of dial: Dial, now: Instant) {
        dial.bytes = bytes
        dial.resend.restart(now: now)
        transmit(dial)
    }

    private func transmit(_ dial: Dial) {
        guard !exchange(&dial.isDelayed, with: false),
            !dial.isLimited || context.amplification.spend(dial.bytes.count, on: dial.address)
        else { return }
        context.outbox.append((dial.path, dial.bytes))
    }

    private func fail(_ dial: Dial, _ failure: JoinFailure, now: Instant) {
        drop(dial, now: now)
        if dial.isAsked || failure == .refused(.evicted) {
            context.events.append(.dialFailed(dial.id, failure))
        }
    }

    /// Reports a responder that has the room's secret, but has not accepted this node's key.
    private func reportUnlisted(_ dial: Dial) {
        guard dial.mode == .member, dial.renewal == nil else { return }
        context.events.append(.unlisted(at: dial.address))
    }

    private func drop(_ dial: Dial, now: Instant) {
        guard let index = dials.firstIndex(where: { $0 === dial }) else { return }
        dials.remove(at: index)
        context.indices.release(dial.index, now: now)
        if let peer = dial.renewal.flatMap(peers.peer), peer.renewal == dial.id {
            peer.renewal = nil
        }
    }

    private func hasTries(_ code: InviteCode) -> Bool {
        tries.allSatisfy { $0.code != code.text || $0.count < context.configuration.triesMaximum }
    }

    private func spendTry(_ code: InviteCode) {
        guard let index = tries.firstIndex(where: { $0.code == code.text }) else {
            return tries = tries.suffix(15) + [(code.text, 1)]
        }
        tries[index].count += 1
    }

    // MARK: Replies

    func receiveRetry(_ datagram: RawSpan, from source: NetworkPath, now: Instant) {
        guard let header = context.parsed(try? HandshakeHeader(datagram)),
            let dial = dial(at: header.receiverIndex, from: source),
            context.check(
                dial.traffic == nil && dial.retries < context.configuration.retriesMaximum,
                or: \.repeatedHandshakes
            )
        else { return }
        // The MAC is keyed with the last request, so a late RETRY does not verify.
        guard
            let retry = try? RetryMessage(
                datagram,
                requestMac1: Array(dial.bytes.suffix(Mac1.byteCount))
            )
        else { return context.statistics.wrongMAC += 1 }
        var fits: Bool = retry.invite == .zero
        if let code = dial.code {
            fits = !fits && retry.invite == dial.keys?.invite ?? dial.invite ?? retry.invite
            if fits { dial.keys = .code(invite: retry.invite, slot: code.slot) }
        }
        guard context.check(fits && retry.mode == dial.mode, or: \.forgedHandshakes) else { return }
        dial.retries += 1
        (dial.path, dial.isLimited) = (source, false)
        sendFirst(dial, cookie: retry.cookie, now: now)
    }

    func receiveSecond(_ datagram: RawSpan, from source: NetworkPath, now: Instant) {
        guard let message = context.parsed(try? LaterMessage(datagram)),
            let dial = dial(at: message.header.receiverIndex, from: source)
        else { return }
        guard case .first = dial.phase, let attempt = dial.attempt, let keys = dial.keys,
            message.header.mode == dial.mode
        else { return context.statistics.repeatedHandshakes += 1 }
        // Addresses race up to here. One goes on, so that a code costs one guess and an invitation one use.
        guard context.check(Mac1.isValid(datagram, key: keys.mac1Key), or: \.wrongMAC),
            !dials.contains(where: { $0.traffic != nil && $0.isSibling(of: dial) })
        else { return }
        do {
            let answer = try attempt.handshake.answer(
                message,
                node: context.node,
                now: now,
                jitter: context.rekeyJitter(),
                limits: context.configuration.keyLimits,
                slab: context.slab
            )
            if let code = dial.code {
                guard hasTries(code) else { return fail(dial, .triesSpent, now: now) }
                spendTry(code)
            }
            let third: [UInt8] = answer.third
            (dial.proof, dial.thirdSent) = (answer.proof, now)
            dial.traffic = KeyBox(answer.takeKeys())
            (dial.phase, dial.path, dial.isLimited) = (.third, source, false)
            send(third, of: dial, now: now)
        } catch {
            context.statistics.forgedHandshakes += 1
        }
    }

    /// Takes a packet that opened under a dial's keys; only an AUTH at its start counts.
    func receiveProof(_ content: RawSpan, number: UInt64, of dial: Dial, now: Instant) {
        var reader = ByteReader(content)
        guard case .third = dial.phase, let proof = dial.proof,
            (try? reader.read(UInt8.self)) == Authentication.frameType,
            let span = try? reader.readSpan(Authentication.byteCount),
            let claim = try? Authentication(span)
        else { return context.statistics.unprovenData += 1 }
        // Only the author of HS2 could have changed them, so no weaker attempt follows.
        guard
            context.check(
                proof.capabilities ?? claim.capabilities == claim.capabilities,
                or: \.forgedHandshakes
            )
        else { return fail(dial, .unconfirmed, now: now) }
        guard context.check((try? proof.verify(claim)) != nil, or: \.forgedHandshakes) else {
            return
        }
        let proven = Dial.Proven(proof: claim, content: content.copied, number: number)
        let isAllowed: Bool = peers.isAllowed(claim.nodeID)
        if claim.nodeID == context.nodeID {
            context.admission.noteOwn(dial.address)
            fail(dial, .selfDialed, now: now)
        } else if dial.expected ?? claim.nodeID != claim.nodeID {
            fail(dial, .wrongPeer(claim.nodeID), now: now)
        } else if case .close(let reason, let text)? = try? Frame(reading: &reader) {
            // Only a member that knows of this node's latest admission can say that it was removed.
            let isInformed: Bool =
                isAllowed
                && context.admission.credential.map(Revocation(text: text).covers) != false
            let isOutdated: Bool = reason == .evicted && !isInformed
            fail(dial, isOutdated ? .unconfirmed : JoinFailure(reason), now: now)
            if isOutdated { reportUnlisted(dial) }
        } else if dial.mode == .member, !isAllowed {
            dial.phase = .held(proven, until: now + context.configuration.rosterHold)
        } else {
            finish(dial, proven, now: now)
        }
    }

    private func dial(at index: UInt32, from source: NetworkPath) -> Dial? {
        guard case .dial(let dial)? = context.indices[index] else {
            context.statistics.unknownIndex += 1
            return nil
        }
        return context.check(source.remote == dial.address, or: \.wrongSource) ? dial : nil
    }

    private func finish(_ dial: Dial, _ proven: Dial.Proven, now: Instant) {
        let claim: Authentication = proven.proof
        guard let box = dial.traffic else { return }
        guard !context.admission.isPenalized(claim.nodeID, now: now) else {
            return fail(dial, .refused(.protocolError), now: now)
        }
        // A late answer must not displace newer keys. Its sender may have been replaced, or may
        // have dropped these keys when we confirmed those of our other dial.
        if let known = peers.peer(claim.nodeID)?.current, known.established > dial.started,
            known.incarnation != claim.incarnation
                || known.role == .initiator && dial.mode == .member
        {
            return fail(dial, .unconfirmed, now: now)
        }
        guard let peer = peers.add(claim, at: dial.path, now: now) else {
            return fail(dial, .roomFull, now: now)
        }
        dials.removeAll { $0 === dial }
        for other in dials where other.isSibling(of: dial) { drop(other, now: now) }
        let keys = PairKeys(
            box,
            of: claim,
            owner: peer,
            as: (.initiator, dial.mode),
            on: dial.path,
            context: context,
            now: now
        )
        keys.peerProof = Array(proven.content[1...Authentication.byteCount])
        keys.dial = dial.isAsked ? dial.id : nil
        if peer.renewal == dial.id { peer.renewal = nil }
        peer.forgetPredecessors(of: keys, before: dial.thirdSent, now: now)
        peers.install(keys, in: peer, now: now)
        peer.lastHeard = now
        peers.deliver(
            proven.content.raw,
            proven.number,
            under: keys,
            to: peer,
            on: keys.path,
            now: now
        )
    }
}
