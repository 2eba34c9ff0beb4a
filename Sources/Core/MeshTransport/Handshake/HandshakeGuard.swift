import MeshCrypto
import MeshWire

/// Limits the computation and the replies that unauthenticated handshakes can cause.
///
/// An initiation needs a cookie, or a token from a small budget for those without one. Only a source
/// that a cookie has proved is charged, so that forged addresses cannot use up a victim's share.
struct HandshakeGuard {
    private let context: EndpointContext
    private var cookies: CookieJar
    private var (sources, replies): (SourceBuckets, SourceBuckets)
    private var (cookieless, arithmetic, codeArithmetic): (TokenBucket, TokenBucket, TokenBucket)

    init(_ context: EndpointContext, now: Instant) {
        let limits: EndpointConfiguration = context.configuration
        self.context = context
        cookies = CookieJar(now: now, from: &context.secrets)
        let key: (UInt64, UInt64) = (context.secrets.word(), context.secrets.word())
        sources = SourceBuckets(key: key, rate: limits.sourceRate)
        replies = SourceBuckets(key: key, rate: limits.retryRate)
        cookieless = TokenBucket(limits.cookielessRate)
        arithmetic = TokenBucket(limits.arithmeticRate)
        codeArithmetic = TokenBucket(limits.codeArithmeticRate)
    }

    /// Returns whether an HS1 may be processed, and replies with RETRY if it needs a cookie.
    ///
    /// `hasOwnBudget` spends a token of the connected peer at that address, which no flood can take.
    mutating func admits(
        _ message: FirstMessage,
        invite: InviteID,
        mac: [UInt8],
        from source: NetworkPath,
        now: Instant,
        hasOwnBudget: () -> Bool
    ) -> Bool {
        cookies.rotate(now: now, from: &context.secrets)
        let (mode, nonce): (HandshakeMode, ClientNonce) = (message.mode, message.clientNonce)
        if message.cookie != .zero,
            context.check(
                cookies.isValid(
                    message.cookie,
                    for: source.remote,
                    clientNonce: nonce,
                    mode: mode,
                    invite: invite
                ),
                or: \.wrongCookie
            )
        {
            return context.check(sources.take(source.remote, now: now), or: \.overSourceRate)
                && takeArithmetic(mode, now: now)
        }
        if mode == .member && hasOwnBudget() || mode != .code && cookieless.take(now: now) {
            return takeArithmetic(mode, now: now)
        }
        retry((message.senderIndex, nonce, mac), mode: mode, invite: invite, to: source, now: now)
        return false
    }

    /// Returns whether a source may get another RETRY, or a repeated HS2.
    mutating func mayReply(to source: NetworkPath, now: Instant) -> Bool {
        // The groups change between a dial's retries, so that no source stays in a flooder's.
        let round: UInt64 = UInt64(truncatingIfNeeded: now.nanoseconds / 250_000_000)
        return context.check(replies.take(source.remote, salt: round, now: now), or: \.overBudget)
    }

    /// Replies to a HELLO or an HS1 with a cookie.
    mutating func retry(
        _ request: (index: UInt32, nonce: ClientNonce, mac: [UInt8]),
        mode: HandshakeMode,
        invite: InviteID,
        to source: NetworkPath,
        now: Instant
    ) {
        guard mayReply(to: source, now: now) else { return }
        cookies.rotate(now: now, from: &context.secrets)
        let cookie: Cookie = cookies.cookie(
            for: source.remote,
            clientNonce: request.nonce,
            mode: mode,
            invite: invite
        )
        let retry = RetryMessage(
            mode: mode,
            receiverIndex: request.index,
            cookie: cookie,
            invite: invite
        )
        context.outbox.append((source, retry.encode(requestMac1: request.mac)))
        context.statistics.retries += 1
    }

    private mutating func takeArithmetic(_ mode: HandshakeMode, now: Instant) -> Bool {
        let hasToken: Bool =
            (mode != .code || codeArithmetic.has(now: now)) && arithmetic.take(now: now)
        if hasToken, mode == .code { codeArithmetic.charge(now: now) }
        return context.check(hasToken, or: \.overBudget)
    }
}
