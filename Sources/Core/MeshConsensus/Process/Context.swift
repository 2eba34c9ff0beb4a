import MeshWire

/// What all components of one process share: its clock, its log, its links and its output.
struct Context: Sendable {
    let configuration: ConsensusConfiguration
    let me: ProcessID
    private(set) var ability: UInt8
    private(set) var isAsleep: Bool = false
    let signing: Signing?
    private(set) var now: Instant
    private(set) var role: Role = .joining
    /// Whether this process formed its view and still leads it; ``CommandPipeline`` sets it.
    var isLeading: Bool = false
    /// Whether a ``Departure`` is under way.
    var isLeaving: Bool = false
    /// The absent voters whose nodes have left for good or were removed.
    var retired: [UInt64] = []
    var log: ReplicatedLog
    var peers: PeerTable
    var fetchedPages: PageCache = PageCache()
    var random: SeededGenerator
    var statistics: ConsensusStatistics = ConsensusStatistics()
    private var output: ConsensusOutput = ConsensusOutput()
    private var relayCounter: UInt64 = 0

    init(
        configuration: ConsensusConfiguration,
        ability: UInt8,
        log: ReplicatedLog,
        signing: Signing?,
        seed: UInt64,
        now: Instant
    ) {
        (self.configuration, me, self.ability) = (configuration, log.owner, ability)
        (self.log, self.signing, self.now) = (log, signing, now)
        peers = PeerTable(now: now)
        random = SeededGenerator(seed: seed).stream("consensus", log.owner.tag)
    }

    var view: View? { log.view }
    /// This process's place in the view's rank order.
    var rank: Int { view?.rank(of: me.tag) ?? 0 }
    /// This process as a view lists it for the first time.
    var newMember: Member { Member(process: me, ability: ability, joined: .zero) }
    /// Whether this process may act in its view, which has committed.
    var isUsable: Bool { log.isViewCommitted && log.isActive && role != .left && log.isMember }
    var isPrimary: Bool {
        log.isViewCommitted && view?.primary == true && role != .suspended && log.isMember
    }

    /// Whether it is settled for now that this process is not on the primary side.
    var isCutOff: Bool { role == .suspended || isUsable && view?.primary == false }

    /// Whether this process is all of its view and has no connection, so that it needs no heartbeat.
    var isSolitary: Bool {
        view?.members.count == 1 && isLeading && !peers.all.contains(where: \.isReachable)
    }

    /// Stops declaring this process a server, so that the view without it does not wait for it.
    mutating func resignAsServer() { ability = min(ability, Member.serverAbility - 1) }

    /// Ranks this process behind its equals while it is about to sleep; a server keeps its place.
    mutating func setSleeping(_ isSleeping: Bool) {
        guard ability != Member.serverAbility, isSleeping != isAsleep, ability > 0 || isAsleep
        else {
            return
        }
        isAsleep = isSleeping
        ability = isSleeping ? ability - 1 : ability + 1
    }

    mutating func advance(to time: Instant) { now = max(now, time) }

    /// Passes a peer's link and the time to `change`; returns `nil` if there is no link.
    @discardableResult mutating func updateLink<Value>(
        _ tag: UInt64,
        _ change: (inout Link, Instant) -> Value
    ) -> Value? {
        var value: Value?
        peers.update(tag) { value = change(&$0, now) }
        return value
    }

    /// Changes the role, unless the process has left, and returns whether it changed.
    @discardableResult mutating func become(_ next: Role) -> Bool {
        guard role != next, role != .left else { return false }
        role = next
        emit(.roleChanged(next))
        return true
    }

    /// Reports the commands after `fork` that are lost by switching to another branch.
    mutating func discard(after fork: UInt64, for other: DiscardTracker.Branch) {
        guard fork < log.head, role != .joining else { return }
        statistics.branchesLost += 1
        let lost: [DiscardedEntry] = log.discard(after: fork, for: other)
        if !lost.isEmpty { emit(.branchDiscarded(lost)) }
    }

    // MARK: Timeouts

    var detection: DetectionTimes { DetectionTimes(self) }

    func slack(_ tag: UInt64) -> Duration { peers[tag]?.slack(now: now) ?? .zero }

    /// Returns the length of a timeout that waits for the slowest peer.
    func timeout(_ timeout: Timeout) -> Duration { timeout.duration(slack: peers.largestSlack) }

    /// Returns the length of a timeout that waits for one peer.
    func timeout(_ timeout: Timeout, for process: ProcessID) -> Duration {
        timeout.duration(slack: slack(process.tag))
    }

    // MARK: Output

    mutating func emit(_ event: ConsensusEvent) { output.events.append(event) }

    mutating func discardEvents() { output.events = [] }

    /// Queues the write that brings the disk up to date, if one is due.
    mutating func store() {
        if let write = log.nextWrite(now: now) { output.writes.append(write) }
    }

    mutating func drain(into other: inout ConsensusOutput) {
        output.messages.drain(into: &other.messages)
        output.events.drain(into: &other.events)
        output.writes.drain(into: &other.writes)
    }

    /// Queues a message, through a helper if the direct path is broken; `epoch` defaults to the view's.
    mutating func send(
        _ message: Message,
        to process: ProcessID,
        epoch: Epoch? = nil,
        flags: UInt16 = 0
    ) {
        guard let link = peers[process.tag] else { return }
        let helper: ProcessID? = helper(for: link)
        guard link.isReachable || helper != nil else { return }
        let epoch: Epoch = epoch ?? log.epoch
        let bytes: [UInt8] = encode(message, to: process, epoch: epoch, flags: flags)
        // A large message that is relayed too soon would be sent twice.
        if let helper, bytes.count <= ConsensusLimits.relayedBytes,
            bytes.count <= Limits.controlBytes || !link.isReachable || link.path.staysBroken(now)
        {
            return relay(bytes, to: process, through: helper)
        }
        queue(bytes, to: process, transfer: Transfer(message, encoded: bytes, epoch: epoch))
    }

    /// Returns whether a message takes the reliable lane.
    func isLarge(_ message: Message) -> Bool {
        encode(message, to: me, epoch: log.epoch, flags: 0).count > Limits.controlBytes
    }

    /// Queues a message for the direct path, even if that seems broken.
    mutating func sendDirectly(_ message: Message, to process: ProcessID) {
        guard peers.isReachable(process) else { return }
        let bytes: [UInt8] = encode(message, to: process, epoch: log.epoch, flags: 0)
        queue(bytes, to: process, transfer: Transfer(message, encoded: bytes, epoch: .zero))
    }

    /// Returns the member that carries messages to a peer, or `nil` if they go directly.
    func helper(for link: Link) -> ProcessID? {
        guard let helper = link.path.helper(now: now), isDirect(helper),
            view?.member(tag: link.process.tag) != nil
        else { return nil }
        return helper
    }

    /// Returns whether a process is a member that is reached without a helper.
    func isDirect(_ process: ProcessID) -> Bool {
        guard view?.member(tag: process.tag) != nil, let link = peers[process.tag] else {
            return false
        }
        return link.isReachable && !link.path.isUnheard
    }

    /// Returns whether messages to a process leave at all.
    func hasRoute(to process: ProcessID) -> Bool {
        peers[process.tag].map { $0.isReachable || helper(for: $0) != nil } ?? false
    }

    private mutating func relay(_ inner: [UInt8], to process: ProcessID, through helper: ProcessID)
    {
        guard let signing, let genesis = log.genesis else { return }
        relayCounter += 1
        var relay: Message.Relay = Message.Relay(
            origin: me.tag,
            target: process.tag,
            counter: relayCounter,
            isDeaf: peers[process.tag]?.path.isUnheard ?? false,
            inner: inner
        )
        relay.signature = signing.sign(.relay, relay.signedBytes(genesis: genesis))
        peers.update(process.tag) { $0.path.didRelay(now: now) }
        sendDirectly(.relay(relay), to: helper)
    }

    private func encode(_ message: Message, to: ProcessID, epoch: Epoch, flags: UInt16) -> [UInt8] {
        let delay: Double = log.diskDelay(now: now) / MessageHeader.diskDelayUnit
        let stale: UInt16 = log.isStale ? MessageHeader.stale : 0
        let forgetful: UInt16 = log.lacksFormerWrite ? MessageHeader.forgetful : 0
        return message.encoded(
            MessageHeader(
                flags: flags | stale | forgetful | UInt16(delay) << 8,
                sender: me.tag,
                receiver: to.tag,
                epoch: epoch,
                roomTag: log.roomTag
            )
        )
    }

    private mutating func queue(_ bytes: [UInt8], to process: ProcessID, transfer: Transfer?) {
        guard !log.isHalted else { return }
        statistics.sent += 1
        let isLarge: Bool = bytes.count > Limits.controlBytes
        output.messages.append(
            OutgoingMessage(to: process, bytes: bytes, isLarge: isLarge, transfer: transfer)
        )
    }
}
