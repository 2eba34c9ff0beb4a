import MeshWire

/// Brings this process into a view: chooses whom to ask, and runs one ``CatchUp`` at a time.
struct Joiner: Sendable {
    private static let contactLimit: Int = 16

    /// `nil` unless the process has restarted and is in no view yet.
    private(set) var recovery: Recovery?
    /// When a new part of a snapshot or of the log last arrived, or was being stored.
    private(set) var lastChunk: Instant = .zero
    /// The processes to ask, the next one first.
    private var contacts: [ProcessID] = []
    private var nextAttempt: Instant
    private var catchUp: CatchUp?

    init(now: Instant) { nextAttempt = now }

    /// Whether a view without this process is known, so that news of its old one is outdated.
    var hasContacts: Bool { !contacts.isEmpty }
    /// The epoch of the promised view whose log is being fetched.
    var target: Epoch? { catchUp?.target?.entry.position.epoch }
    var summary: String {
        "via \(contacts.map { $0.tag >> 56 }), catching up from \(catchUp.map { $0.source.tag >> 56 } ?? 0)"
    }

    var source: ProcessID? { catchUp?.source }

    /// `nil` unless a large part of the state is missing.
    var progress: CatchUpProgress? {
        guard let catchUp, catchUp.receivedBytes > Limits.commandBytes || catchUp.isDownloading
        else {
            return nil
        }
        return catchUp.percent.map { CatchUpProgress(.receiving, percent: $0) }
    }

    func knows(_ process: ProcessID) -> Bool { contacts.contains(process) }

    func isLearning(from process: ProcessID) -> Bool { catchUp?.source == process && target == nil }

    func prefersQuorum(_ context: Context) -> Bool {
        recovery?.prefersQuorum(lastChunk: lastChunk, context) ?? false
    }

    /// Returns whether JOIN is the way into a view.
    func mayJoin(_ context: Context) -> Bool {
        context.role == .joining
            || context.role == .suspended
                && recovery?.hasDiverged != true
    }

    func deadline(_ context: Context) -> Instant {
        catchUp?.deadline(context)
            ?? (hasContacts && mayJoin(context) ? nextAttempt : .distantFuture)
    }

    /// Points a process that asks this follower at the leader.
    func redirect(_ process: ProcessID, _ context: inout Context) {
        // A process that was left behind knows better than its view who leads now.
        let known: ProcessID? = context.log.isViewCommitted ? context.view?.leader : nil
        guard let leader = context.role == .suspended ? contacts.first : known,
            leader != context.me, leader != process
        else { return }
        context.send(.offer(.redirect(leader)), to: process)
    }

    // MARK: Starting and stopping

    mutating func recover(within window: Duration, _ context: Context) {
        lastChunk = context.now - Timeout.expired
        recovery = context.view.map { Recovery(in: $0, within: window, context) }
    }

    mutating func stopWaitingForQuorum(now: Instant) { recovery?.stopWaiting(now: now) }

    /// Makes a process the next to ask.
    mutating func add(_ process: ProcessID, now: Instant) {
        contacts = [process] + contacts.filter { $0 != process }.prefix(Self.contactLimit - 1)
        nextAttempt = now
    }

    mutating func didConnect(_ process: ProcessID, now: Instant) {
        if knows(process) { nextAttempt = now }
    }

    /// Fetches the log of a promised view, and continues `preview` if there is one.
    mutating func catchUp(
        to install: Message.Install,
        from leader: ProcessID,
        after preview: CatchUp?,
        _ context: inout Context
    ) -> [CatchUp.Action] {
        catchUp = preview ?? CatchUp(from: leader, goal: .install(install), &context)
        return preview == nil ? [] : catchUp?.aim(at: install, &context) ?? []
    }

    mutating func stopCatchUp() { catchUp = nil }

    /// Stops asking, because this process has left.
    mutating func stop() {
        contacts = []
        catchUp = nil
    }

    mutating func didInstall(isMember: Bool) {
        catchUp = nil
        if isMember { (contacts, recovery) = ([], nil) }
    }

    mutating func resume(now: Instant) { catchUp?.resume(now: now) }

    // MARK: Timers

    /// Asks the next reachable contact, if none is being asked.
    mutating func askNext(_ context: inout Context) {
        guard hasContacts, catchUp == nil, context.now >= nextAttempt, mayJoin(context) else {
            return
        }
        nextAttempt = context.now + Timeout.joinRetry
        guard let index = contacts.firstIndex(where: context.peers.isReachable) else { return }
        let contact: ProcessID = contacts.remove(at: index)
        contacts.append(contact)
        catchUp = CatchUp(from: contact, goal: .learn, &context)
    }

    /// Returns the members that a recovering process campaigns with, if it is time for that.
    mutating func tickRecovery(mayCampaign: Bool, _ context: inout Context) -> [Member]? {
        let (isIdle, prefersQuorum): (Bool, Bool) = (
            mayCampaign && target == nil, prefersQuorum(context)
        )
        return recovery?.tick(isIdle: isIdle, prefersQuorum: prefersQuorum, &context)
    }

    mutating func tick(_ context: inout Context) -> [CatchUp.Action] {
        // In an outage of this process's own link, no other source would do better.
        if catchUp?.isLearner == true, catchUp?.isDownloading == true,
            context.peers.all.allSatisfy({ context.now - $0.lastHeard > Timeout.period })
        {
            catchUp?.resume(now: context.now)
        }
        guard let expiry = catchUp?.expiry(context) else { return [] }
        if catchUp?.isStoring(context) == true { lastChunk = context.now }
        if context.now > expiry { (catchUp, nextAttempt) = (nil, context.now) }
        return handle(catchUp?.tick(&context), &context)
    }

    // MARK: Messages

    /// Takes an OFFER, ENTRIES, CHUNK or PAGE.
    mutating func receive(_ inbound: Inbound, _ context: inout Context) -> [CatchUp.Action] {
        guard catchUp?.source == inbound.sender else { return [] }
        let protected: Position = recovery?.protected ?? .zero
        let fetched: Int? = catchUp?.receivedBytes
        let actions: [CatchUp.Action]? = catchUp?.receive(inbound, protected: protected, &context)
        if catchUp?.receivedBytes != fetched { lastChunk = context.now }
        return handle(actions, &context)
    }

    /// Does the joiner's part of the actions, and passes them on.
    private mutating func handle(
        _ actions: [CatchUp.Action]?,
        _ context: inout Context
    ) -> [CatchUp.Action] {
        for action in actions ?? [] {
            switch action {
            case .cancel: catchUp = nil
            case .restored: recovery?.didRestore()
            case .diverge:
                let source: ProcessID? = catchUp.take()?.source
                contacts.removeAll { $0 == source }
                recovery?.diverge()
            case .redirect(let leader):
                (catchUp, contacts) = (
                    nil, [leader] + contacts.filter { $0 != leader }.prefix(Self.contactLimit)
                )
                if context.peers.isReachable(leader) {
                    catchUp = CatchUp(from: leader, goal: .learn, &context)
                } else {
                    context.emit(.contactWanted(leader))
                    nextAttempt = context.now + Timeout.redirectRetry
                }
            case .refused, .otherRoom, .learned, .switchBranch, .switchState: break
            }
        }
        return actions ?? []
    }
}
