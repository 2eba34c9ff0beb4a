import MeshWire

/// Carries messages between members over one hop where their direct path is broken.
///
/// A relayed message counts as hearing its origin, so nobody is dropped and nobody campaigns. Direct
/// probes go on, and the first direct packet ends the detour.
struct RelayRouter: Sendable {
    /// The direct probes that must fail first, because a burst of loss is no broken path.
    private static let failedProbes: Int = 5

    /// When the broken paths are probed again.
    private(set) var nextRetry: Instant = .distantFuture
    /// The counters that each origin has used.
    private var windows: TagMap<RelayWindow> = TagMap()
    /// What each member may have forwarded, and may deliver here; a token is a started kibibyte.
    private var carried: TokenBucketTable<UInt64> = TokenBucketTable(
        RateLimit(perSecond: ConsensusLimits.relaysCarried),
        capacity: ConsensusLimits.links
    )
    private var received: TokenBucketTable<UInt64> = TokenBucketTable(
        RateLimit(perSecond: ConsensusLimits.relaysReceived),
        capacity: ConsensusLimits.links
    )

    /// Uses a helper that has reached a member, if the direct path to that member is broken.
    mutating func consider(
        _ helper: ProcessID,
        for tag: UInt64,
        isElecting: Bool,
        _ context: inout Context
    ) {
        guard context.signing != nil, context.role != .joining, context.isDirect(helper),
            context.view?.member(tag: tag) != nil, let link = context.peers[tag]
        else { return }
        let (now, limit): (Instant, Duration) = (context.now, context.detection.probing(link))
        let hasFailed: Bool =
            now - link.path.heardAt > limit
            && (link.detector.probeCount >= Self.failedProbes || isElecting)
        if link.path.isUnheard {
            context.peers.update(tag) {
                $0.path.replaceSilentHelper(by: helper, limit: limit, now: now)
            }
        } else if hasFailed || !link.isReachable {
            context.peers.update(tag) { $0.path.fail(over: helper, now: now) }
            nextRetry = min(nextRetry, now)
            context.statistics.relaysBegun += 1
        }
    }

    /// Probes the broken paths, and reminds their peers that they are not heard.
    mutating func tick(_ context: inout Context) {
        guard context.now >= nextRetry else { return }
        nextRetry = .distantFuture
        for link in context.peers.all where link.path.isUnheard {
            guard context.view?.member(tag: link.process.tag) != nil, context.role != .joining
            else {
                context.peers.update(link.process.tag) { $0.path.stopRelaying() }
                continue
            }
            nextRetry = context.now + Timeout.relayRetry
            let probe: Message = Probing.timedProbe(of: link.process, context)
            context.sendDirectly(probe, to: link.process)
            if context.now - link.path.sentAt >= Timeout.relayRetry,
                context.helper(for: link) != nil
            {
                context.send(probe, to: link.process)
            }
        }
    }

    /// Forwards a message for another member, or unwraps a genuine one for this process.
    mutating func receive(
        _ relay: Message.Relay,
        from sender: ProcessID,
        _ context: inout Context
    ) -> Inbound? {
        let isMine: Bool = relay.target == context.me.tag
        // A message from its origin is forwarded and any other ends here, which allows only one hop.
        guard let view = context.view, view.member(tag: sender.tag) != nil,
            let origin = view.member(tag: relay.origin)?.process, origin.tag != context.me.tag,
            let target = view.member(tag: relay.target)?.process, origin != target,
            (origin == sender) != isMine
        else {
            context.statistics.relaysRefused += 1
            return nil
        }
        let cost: Int = 1 + relay.inner.count / 1024
        let isWithinLimit: Bool =
            isMine
            ? received.take(cost, for: sender.tag, now: context.now)
            : carried.take(cost, for: sender.tag, now: context.now)
        if !isWithinLimit {
            context.statistics.relaysOverBound += 1
        } else if !isMine {
            context.statistics.relaysCarried += 1
            context.sendDirectly(.relay(relay), to: target)
        } else if !authenticate(relay, origin: origin, context) {
            context.statistics.relaysRefused += 1
        } else if let (header, message) = try? Message.decode(relay.inner.raw) {
            guard case .relay = message else {
                return Inbound(message: message, header: header, sender: origin, isRelayed: true)
            }
            context.statistics.relaysRefused += 1
        } else {
            context.statistics.malformed += 1
        }
        return nil
    }

    /// Records the path of a relayed message that has passed all checks.
    func didAccept(
        _ relay: Message.Relay,
        from origin: ProcessID,
        through helper: ProcessID,
        _ context: inout Context
    ) {
        context.statistics.relaysReceived += 1
        context.peers.add(origin, view: context.view, now: context.now)
        guard let limit = context.peers[origin.tag].map(context.detection.probing) else { return }
        context.updateLink(origin.tag) {
            $0.path.didReceive(through: helper, isReport: relay.isDeaf, limit: limit, now: $1)
        }
    }

    private mutating func authenticate(
        _ relay: Message.Relay,
        origin: ProcessID,
        _ context: Context
    ) -> Bool {
        var window: RelayWindow = windows[origin.tag] ?? RelayWindow()
        guard let signing = context.signing, window.accepts(relay.counter),
            let bytes = context.log.genesis.map(relay.signedBytes),
            signing.verify(.relay, origin.nodeID, bytes, relay.signature)
        else { return false }
        window.note(relay.counter)
        if windows[origin.tag] == nil, windows.count >= ConsensusLimits.links,
            let spare = windows.tags.first(where: { context.view?.member(tag: $0) == nil })
        {
            windows[spare] = nil
        }
        windows[origin.tag] = window
        assert(windows.count <= ConsensusLimits.links)
        return true
    }
}
