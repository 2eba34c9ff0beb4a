import MeshWire

/// Answers probes, probes on behalf of other members, and reports the state of the watched links.
///
/// A leader watches all members, and a follower its leader.
struct PeerMonitor: Sendable {
    /// A probe that this process made for another member.
    private struct IndirectProbe: Sendable {
        let requester: ProcessID
        let request: Message.Probe
        let nonce: UInt64
        let expiry: Instant
    }

    private(set) var nextRandomProbe: Instant
    private var indirect: [IndirectProbe] = []

    init(now: Instant) { nextRandomProbe = now }

    var nextExpiry: Instant { indirect.first?.expiry ?? .distantFuture }

    /// Returns when a watched link needs attention; `isWaiting` means that a promised view is awaited.
    func nextCheck(isWaiting: Bool, _ context: Context) -> Instant {
        let times: DetectionTimes = context.detection
        let tick: Timeout = isWaiting ? .promisedTick : .silentTick
        var next: Instant = .distantFuture
        for tag in watched(context) {
            guard let link = context.peers[tag] else { continue }
            let late: Instant = link.detector.lastResponse + times.probing(link)
            let isLate: Bool = late <= context.now || link.detector.refusedAt != nil
            next = min(next, isLate ? context.now + context.timeout(tick, for: link.process) : late)
        }
        return next
    }

    /// Moves the watch from the members of one view to those of the next.
    mutating func didInstall(_ next: View, after old: View?, _ context: inout Context) {
        let now: Instant = context.now
        indirect = []
        context.peers.leaderHasQuorum = true
        for member in old?.members ?? [] where !next.contains(member.process) {
            context.peers.update(member.process.tag) {
                if !next.departed.contains(member.process) { $0.detector.evict(now: now) }
                $0.beacon.didLeaveView(now: now)
                $0.isShaky = false
                $0.forgetDiskDelay()
            }
        }
        for process in next.members.map(\.process) where process != context.me {
            context.peers.add(process, view: next, now: now)
            if !context.peers.isReachable(process) { context.emit(.contactWanted(process)) }
            context.peers.update(process.tag) { $0.detector.admit(now: now) }
        }
    }

    mutating func tick(_ context: inout Context) {
        context.peers.refresh(diskDelay: context.log.diskDelay(now: context.now), now: context.now)
        // The failure proves nothing about the target, but shows the requester that it is not cut off.
        while let first = indirect.first, first.expiry <= context.now {
            context.send(.probeFailure(indirect.removeFirst().request), to: first.requester)
        }
        for tag in watched(context) {
            guard let link = context.peers[tag] else { continue }
            let isShaky: Bool = context.now - link.detector.lastResponse > Timeout.shaky
            guard isShaky != link.isShaky else { continue }
            context.peers.update(tag) { $0.isShaky = isShaky }
            context.emit(.linkShaky(link.process, isShaky: isShaky))
        }
    }

    /// Probes a random member now and then, so that links are known before an election needs them.
    mutating func probeRandomMember(_ context: inout Context) {
        guard context.now >= nextRandomProbe, let view = context.view else { return }
        nextRandomProbe = context.now + context.random.duration(in: Timeout.randomProbe)
        let own: Int? = view.rank(of: context.me.tag)
        let others: Range<Int> = 0..<view.members.count - (own == nil ? 0 : 1)
        guard let index = others.randomElement(using: &context.random) else { return }
        let process: ProcessID = view.members[index < own ?? .max ? index : index + 1].process
        if let path = context.peers[process.tag]?.path, !path.hasHelper,
            context.now - path.heardAt < Timeout.knownLink
        {
            return
        }
        context.sendDirectly(Probing.timedProbe(of: process, context), to: process)
    }

    /// Answers a probe on the path that it took, or probes another member as asked.
    mutating func receive(_ inbound: Inbound, _ context: inout Context) {
        switch inbound.message {
        case .probe(let probe) where probe.target == context.me.tag,
            .probeRequest(let probe) where probe.target == context.me.tag:
            if inbound.isRelayed { return context.send(.probeAnswer(probe), to: inbound.sender) }
            context.sendDirectly(.probeAnswer(probe), to: inbound.sender)
        case .probeRequest(let request) where indirect.count < Limits.members:
            guard let target = context.view?.member(tag: request.target)?.process else { return }
            let nonce: UInt64 = context.random.next()
            let expiry: Instant = context.now + context.timeout(.indirectProbe, for: target)
            indirect.append(
                .init(requester: inbound.sender, request: request, nonce: nonce, expiry: expiry)
            )
            let probe: Message.Probe = Message.Probe(nonce: nonce, target: target.tag)
            context.sendDirectly(.probe(probe), to: target)
        default: break
        }
    }

    /// Takes an answer, and returns whether its sender vouches for another member and could relay to it.
    mutating func receive(
        answer: Message.Probe,
        _ inbound: Inbound,
        _ context: inout Context
    ) -> Bool {
        let (process, isRelayed): (ProcessID, Bool) = (inbound.sender, inbound.isRelayed)
        let now: Instant = context.now
        if !isRelayed,
            let index = indirect.firstIndex(where: {
                $0.nonce == answer.nonce && $0.request.target == process.tag
            })
        {
            var forwarded: Message.Probe = answer
            forwarded.nonce = indirect[index].request.nonce
            context.sendDirectly(.probeAnswer(forwarded), to: indirect.remove(at: index).requester)
        }
        guard answer.target == process.tag else {
            context.peers.update(answer.target) { $0.detector.recordVouch(now: now) }
            return !isRelayed
        }
        // Only a timed probe has a nonce in this range.
        let sentAt: Instant = Instant(nanoseconds: Int64(bitPattern: answer.nonce))
        context.peers.update(process.tag) {
            if !isRelayed { $0.path.didCompleteRoundTrip(now: now) }
            if sentAt <= now, now - sentAt < Timeout.longestRoundTrip {
                $0.timer.record(now - sentAt)
            }
        }
        return false
    }

    /// Returns the tags of the watched members; a leader's own is among them, and has no link.
    private func watched(_ context: Context) -> ArraySlice<UInt64> {
        guard let view = context.view else { return [] }
        guard !context.isLeading else { return view.tags[...] }
        return view.rank(of: view.epoch.proposer).map { view.tags[$0...$0] } ?? []
    }
}
