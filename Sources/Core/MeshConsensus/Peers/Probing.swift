import MeshWire

/// Probes silent peers directly and through other members, and decides when to suspect them, as in SWIM.
enum Probing {
    private static let helperCount: Int = 3

    /// Returns a probe whose nonce is the time, so that its answer measures the round trip.
    static func timedProbe(of process: ProcessID, _ context: Context) -> Message {
        .probe(
            Message.Probe(nonce: UInt64(bitPattern: context.now.nanoseconds), target: process.tag)
        )
    }

    /// Asks other members to probe a peer that is not heard directly.
    static func askHelpers(for process: ProcessID, _ context: inout Context) {
        guard let link = context.peers[process.tag], !link.path.isUnheard,
            context.now - link.path.heardAt > context.detection.probing(link)
        else { return }
        let nonce: UInt64 = context.random.next()
        delegate(Message.Probe(nonce: nonce, target: process.tag), &context)
    }

    /// Notes a host's report of a closed port, and probes a leader at once; the report alone proves nothing.
    static func receiveRefusal(by process: ProcessID, _ context: inout Context) {
        context.peers.update(process.tag) { $0.isPortClosed = true }
        guard process == context.view?.leader, context.log.isMember,
            context.peers[process.tag]?.path.hasHelper == false
        else { return }
        context.updateLink(process.tag) { $0.detector.recordRefusal(now: $1) }
        if context.peers[process.tag]?.detector.refusedAt != nil { probeIfDue(process, &context) }
    }

    /// Returns whether the leader has a quorum and was heard so lately that nobody may replace it.
    static func hearsLeader(_ context: Context) -> Bool {
        guard context.peers.leaderHasQuorum, let link = context.peers[context.log.epoch.proposer]
        else { return false }
        // Like the lease, this ends before the first successor campaigns.
        if let since = link.detector.refusedAt,
            context.now - since > context.detection.confirmation(link) / 2
        {
            return false
        }
        return context.now - link.detector.lastResponse - link.timer.slack < context.detection.lease
    }

    /// Probes a member if it is silent, and returns whether to suspect it.
    ///
    /// Answers to indirect probes count until the silence has lasted for `vouching`.
    static func watch(_ process: ProcessID, vouching: Duration, _ context: inout Context) -> Bool {
        guard let link = context.peers[process.tag] else { return true }
        let since: Instant = max(link.detector.lastResponse, context.log.viewSince)
        let silence: Duration = context.now - since
        let start: Duration = context.detection.probing(link)
        guard silence > start || link.detector.refusedAt != nil else {
            if link.detector.probeCount > 0 {
                context.peers.update(process.tag) { $0.detector.stopProbing() }
            }
            return false
        }
        probeIfDue(process, &context)
        if let since = link.detector.refusedAt,
            context.now - since > context.detection.confirmation(link)
        {
            return true
        }
        let limit: Duration = context.detection.suspicion(link)
        // The limit shrinks at once when a slow link recovers, possibly before the first probe.
        guard silence > limit, context.peers[process.tag]?.detector.hasFinishedBurst == true
        else { return false }
        if link.detector.isVouchedFor(since: context.now - limit), silence < vouching {
            return false
        }
        // A process that hears nobody at all is probably cut off itself. Non-members count too,
        // because every other member may have restarted.
        return context.view?.members.count ?? 1 < 3 || silence >= limit * 3
            || context.peers.all.contains {
                $0.process.tag != process.tag && $0.lastHeard >= since + start
            }
    }

    private static func probeIfDue(_ process: ProcessID, _ context: inout Context) {
        let next: FailureDetector.Probe?? = context.updateLink(process.tag) {
            $0.detector.takeProbe(slack: $0.timer.slack, now: $1)
        }
        guard case let due?? = next else { return }
        let nonce: UInt64 = context.random.next()
        let probe: Message.Probe = Message.Probe(nonce: nonce, target: process.tag)
        context.sendDirectly(.probe(probe), to: process)
        if due == .directAndHelpers { delegate(probe, &context) }
    }

    private static func delegate(_ probe: Message.Probe, _ context: inout Context) {
        var helpers: [ProcessID] = (context.view?.members ?? []).map(\.process).filter {
            $0.tag != context.me.tag && $0.tag != probe.target && context.isDirect($0)
        }
        if helpers.count > helperCount { helpers.shuffle(using: &context.random) }
        for helper in helpers.prefix(helperCount) {
            context.sendDirectly(.probeRequest(probe), to: helper)
        }
    }
}
