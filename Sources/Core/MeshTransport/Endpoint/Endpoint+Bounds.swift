internal import MeshCrypto
internal import MeshWire

// What strangers may cost (10-security §9): a mac1 first, then a cookie or a small budget without one,
// then the budget of arithmetic, and last a slot of the half-open table.
extension Endpoint {
    /// A clientNonce of our own: somebody sends our messages back to us.
    mutating func isReflected(_ clientNonce: ClientNonce) -> Bool {
        guard dials.contains(where: { $0.clientNonce == clientNonce }) else { return false }
        statistics.reflected += 1
        return true
    }

    /// The keys of that mode whose mac1 fits; the room and each open invite are tried.
    func keys(of mode: HandshakeMode, fitting datagram: RawSpan) -> ModeKeys? {
        switch mode {
        case .member:
            for case let keys? in [roomKeys, fallbackKeys]
            where Mac1.isValid(datagram, key: keys.mac1Key) {
                return keys
            }
        case .link:
            for invite in invites where Mac1.isValid(datagram, key: invite.linkKeys.mac1Key) {
                return invite.linkKeys
            }
        case .code:
            for invite in invites where Mac1.isValid(datagram, key: invite.codeKeys.mac1Key) {
                return invite.codeKeys
            }
        case .trusted: break
        }
        return nil
    }

    /// Whether an HS1 is a late copy of one whose handshake is done.
    func isFinished(_ mac: [UInt8], from source: NetworkPath) -> Bool {
        func made(_ keys: PairKeys) -> Bool { keys.firstMAC == mac && keys.path == source }
        return peerTable.contains { $0.allKeys.contains(where: made) }
            || refused.contains(where: made)
    }

    /// Whether this HS1 may cost arithmetic now; answers RETRY itself where a cookie is wanted.
    mutating func mayCost(
        _ message: FirstMessage,
        invite: InviteID,
        from source: NetworkPath,
        request: [UInt8],
        now: Instant
    ) -> Bool {
        cookies.rotate(now: now, from: &secrets)
        if message.cookie != .zero {
            let isValid = cookies.isValid(
                message.cookie,
                for: source.remote,
                clientNonce: message.clientNonce,
                mode: message.mode,
                invite: invite
            )
            if isValid {
                // Only a source proven by its cookie is charged.
                if sources.take(source.remote, now: now) { return true }
                statistics.overSourceRate += 1
                return false
            }
            statistics.wrongCookie += 1
        }
        if message.mode == .member {
            let live = peerTable.first { $0.isConnected && $0.address == source.remote }
            if let live, live.handshakes.take(now: now) { return true }
        }
        if message.mode != .code, cookieless.take(now: now) { return true }
        sendRetry(
            to: source,
            index: message.senderIndex,
            clientNonce: message.clientNonce,
            mode: message.mode,
            invite: invite,
            request: request,
            now: now
        )
        return false
    }

    mutating func takeArithmetic(_ mode: HandshakeMode, now: Instant) -> Bool {
        guard mode != .code || arithmeticOfCodes.has(now: now), arithmetic.take(now: now) else {
            statistics.overBudget += 1
            return false
        }
        if mode == .code { _ = arithmeticOfCodes.take(now: now) }
        return true
    }

    /// Whether a source may have one more RETRY or repeated HS2.
    mutating func mayReply(to source: NetworkPath, now: Instant) -> Bool {
        // The groups change between a dial's retries, so that no source stays in a flooder's.
        let round: UInt64 = UInt64(truncatingIfNeeded: now.nanoseconds / 250_000_000)
        if retryBudget.take(source.remote, salt: round, now: now) { return true }
        statistics.overBudget += 1
        return false
    }

    mutating func sendRetry(
        to source: NetworkPath,
        index: UInt32,
        clientNonce: ClientNonce,
        mode: HandshakeMode,
        invite: InviteID,
        request: [UInt8],
        now: Instant
    ) {
        guard mayReply(to: source, now: now) else { return }
        cookies.rotate(now: now, from: &secrets)
        let cookie = cookies.cookie(
            for: source.remote,
            clientNonce: clientNonce,
            mode: mode,
            invite: invite
        )
        let retry = RetryMessage(mode: mode, receiverIndex: index, cookie: cookie, invite: invite)
        outbox.append((source, retry.encode(requestMac1: request)))
        statistics.retries += 1
    }

    /// Makes room for one half-open handshake: the oldest of its source, else the oldest of all.
    ///
    /// Those without a cookie go first.
    mutating func makeRoom(for source: SocketAddress, now: Instant) {
        func isSame(_ entry: HalfOpen) -> Bool {
            source.isLoopback
                ? entry.source.remote == source
                : entry.source.remote.with(port: 0) == source.with(port: 0)
        }
        func isOlder(_ left: HalfOpen, _ right: HalfOpen) -> Bool {
            left.hasCookie == right.hasCookie ? left.touched < right.touched : right.hasCookie
        }
        let same = halfOpen.filter(isSame)
        let oldest: HalfOpen? =
            if same.count >= configuration.halfOpenPerSource {
                same.min(by: isOlder)
            } else if halfOpen.count >= configuration.halfOpenMaximum {
                halfOpen.min(by: isOlder)
            } else {
                nil
            }
        guard let oldest else { return }
        statistics.displaced += 1
        drop(oldest, now: now)
    }

    /// Ends a half-open handshake in silence.
    mutating func drop(_ entry: HalfOpen, now: Instant) {
        guard let index = halfOpen.firstIndex(where: { $0 === entry }) else { return }
        halfOpen.remove(at: index)
        indices.release(entry.handshake.index, now: now)
    }
}
