import MeshWire

/// Sends a new view's INSTALL until all have confirmed it, and tracks the voters outside the view.
struct ViewAnnouncer: Sendable {
    let install: Message.Install
    let startedAt: Instant
    /// The processes that vote on the view without being members.
    private(set) var outside: [ProcessID]
    /// The tags of those that have confirmed it.
    private(set) var confirmed: [UInt64] = []
    private(set) var resendAt: Instant
    private var interval: Duration = Timeout.firstInstallResend

    init(_ install: Message.Install, outside: [ProcessID], now: Instant) {
        (self.install, self.outside, startedAt, resendAt) = (install, outside, now, now)
    }

    /// Returns when a large INSTALL has reached all followers over one slow link.
    func arrival(followers: Int, _ context: Context) -> Instant {
        guard install.isLarge else { return startedAt }
        let transfer: Duration = Timeout.branchTransfer * (install.byteCount / 100 * followers)
        return startedAt + context.timeout(.memberInstall) + min(transfer, Timeout.longestInstall)
    }

    mutating func recordInstall(of outsider: ProcessID) {
        assert(outside.contains(outsider))
        if !confirmed.contains(outsider.tag) { confirmed.append(outsider.tag) }
    }

    /// Sends the view to these members, and for a while to the outsiders that have not confirmed it.
    mutating func send(to members: [ProcessID], _ context: inout Context) {
        let age: Duration = context.now - startedAt
        let outsiders: [ProcessID] = age < context.timeout(.viewCommit) ? outside : []
        let targets: [ProcessID] = members + outsiders.filter { !confirmed.contains($0.tag) }
        // A large message travels on the reliable lane, and is repeated only in case a connection was lost.
        let pause: Duration =
            install.isLarge
            ? context.timeout(.largeInstallResend) : interval + context.peers.largestSlack / 4
        resendAt = targets.isEmpty ? .distantFuture : context.now + pause
        if age > Timeout.longestInstallResend {
            interval = min(interval * 2, Timeout.longestInstallResend)
        }
        for process in targets { context.send(.install(install), to: process) }
    }

    /// Tells the outsiders that the view has committed.
    mutating func dismiss(_ context: inout Context) {
        guard !outside.isEmpty else { return }
        for process in outside { context.send(.leaveAnswer, to: process) }
        let isLate: Bool = context.now - startedAt > context.timeout(.dismissal)
        if isLate || outside.allSatisfy({ confirmed.contains($0.tag) }) { outside = [] }
    }
}
