import MeshWire

/// What a leader knows of one member.
struct Progress: Sendable {
    var process: ProcessID
    /// Whether it answered INSTALLED for this view.
    var isInstalled = false
    var replication: ReplicationProgress
    /// The index up to which it has the log on disk, if it has one.
    var stored: UInt64 = 0
    var respondedAt: Instant
    /// When it last moved: matched more, or asked for more while it catches up.
    var progressAt: Instant
    /// The highest heartbeat it answered.
    var answered: UInt32 = 0
    /// The commit it was told.
    var told: UInt64 = 0
    var promised: Epoch
    var lastHeartbeat: Instant = .zero

    var match: UInt64 { replication.match }
}

/// Leading one view: from the own INSTALL on until the view changes.
struct Leading: Sendable {
    var install: Message.Install
    var progress = TagMap<Progress>()
    /// Processes not in the view that shall learn of it and weigh: leavers, and with `.majority` the
    /// rest of the required configurations.
    var outside: [ProcessID] = []
    var outsideInstalled: [UInt64] = []
    var sequence: UInt32 = 0
    var nextHeartbeat: Instant
    /// When those beside the fast successors are due.
    var nextFullHeartbeat: Instant
    /// When a large view may next be sent a heartbeat only to announce a commit.
    var nextAnnouncement: Instant = .zero
    /// When a commit that no append has carried is announced.
    var commitHeldUntil: Instant?
    var installResend: Instant
    var installInterval: Duration = .milliseconds(12)
    var startedAt: Instant
    /// A commit quorum was heard within D.
    var hasQuorum = true
    /// After a pause, answers to heartbeats from this one on count.
    var quorumFrom: UInt32 = 0
    /// Commands in the log that are not applied yet.
    var sequenced: [CommandKey: UInt64] = [:]
    /// How many of my `noop` entries, each of which confirms a command, are not applied yet.
    var confirming = 0
    /// Commands that overtook an earlier one of their origin, until that one comes.
    var held: [CommandKey: Held] = [:]
    /// Until when the time of what a node asked is used up; looked up, never walked.
    var paced: [PaceKey: Instant] = [:]
    var budget: CommandBudget = CommandBudget()
    var waiters: [Waiter] = []
    var reads: [LeaderRead] = []
    var leaving: [ProcessID] = []
    var expelled: [ProcessID] = []
    var changeAt: Instant?

    struct CommandKey: Hashable, Sendable {
        var origin: Origin
        var sequence: UInt64
    }

    /// What one node may do at one pace.
    struct PaceKey: Hashable, Sendable {
        var nodeID: NodeID
        var pace: Pace
    }

    /// A command that waits for its turn.
    struct Held: Sendable {
        var command: Command
        var process: ProcessID
    }

    /// An answer owed to the origin of a command.
    struct Waiter: Sendable {
        var index: UInt64
        var process: ProcessID
        var key: CommandKey
        var level: WriteLevel
    }

    /// A read that waits for a quorum's answer to a heartbeat.
    struct LeaderRead: Sendable {
        /// `nil`: my own.
        var process: ProcessID?
        var nonce: UInt64
        var sequence: UInt32
        var position: Position
    }

    /// Whether a member leaves, is expelled or joins, so that a view change is near.
    var wantsChange: Bool { !leaving.isEmpty || !expelled.isEmpty || changeAt != nil }

    mutating func paused(now: Instant) {
        hasQuorum = false
        quorumFrom = sequence &+ 1
        nextHeartbeat = now
        nextFullHeartbeat = now
        progress.updateAll {
            $1.respondedAt = now
            $1.progressAt = now
        }
    }
}

// A leader at work: heartbeats, replication, commit.
extension ConsensusCore {
    mutating func tickLeading() {
        guard leading != nil, let view else { return }
        if let due = leading?.nextHeartbeat, let full = leading?.nextFullHeartbeat, now >= due {
            // Half an h before its time is nearer than half an h behind it.
            sendHeartbeats(toAll: now + configuration.heartbeat / 2 >= full)
        }
        if let due = leading?.installResend, now >= due { resendInstall() }
        checkQuorum()
        confirm()
        tickLearners()
        // On the way into another view: what happens to mine is no concern any more.
        guard attempt == nil, catchUp?.target == nil else { return }
        var suspects: [UInt64] = []
        let vouching: Duration = detection(nil) * 2
        for index in 0..<(leading?.progress.count ?? 0) {
            guard let progress = leading?.progress.values[index] else { break }
            if monitor(progress.process, vouching: vouching) {
                suspects.append(progress.process.tag)
            } else if !progress.isInstalled,
                now - progress.progressAt > .seconds(4) + slack(progress.process.tag) * 2
            {
                suspects.append(progress.process.tag)
            }
        }
        // Who has promised another view waits for it first: a view of its own would undo that one.
        let hasPromisedAway = promised > view.epoch
        guard !hasPromisedAway || now > promisedAt + installPatience else { return }
        let isOutpromised =
            leading?.progress.values.contains { $0.promised > view.epoch } ?? false
        let wantsChange =
            isStuck || leading?.leaving.isEmpty == false || leading?.expelled.isEmpty == false
            || (leading?.changeAt.map { now >= $0 } ?? false)
        guard !suspects.isEmpty || hasPromisedAway || isOutpromised || wantsChange else { return }
        guard !suspects.isEmpty || mayChangeView else { return }
        // Without the weight an attempt would only raise the counter; after one in vain the next waits.
        guard !followsMajority || hearsQuorum && now >= campaignAt ?? .zero else { return }
        changeView(without: suspects)
    }

    /// Whether my view cannot commit any more: all have installed it, but it is primary by the promise
    /// of one who leaves and never did.
    private var isStuck: Bool {
        guard let leading, !isViewCommitted,
            now - leading.startedAt > .seconds(1) + largestSlack * 2
        else {
            return false
        }
        return leading.progress.values.allSatisfy(\.isInstalled)
    }

    /// At most four views a second of my own making, but for suspicions.
    private var mayChangeView: Bool {
        recentViews.filter { now - $0 < .seconds(1) }.count < 4
    }

    /// Whether a strict majority of the view's voters satisfies `holds`; `includesMe` says whether I do.
    func hasMajority(includesMe: Bool = true, _ holds: (Progress) -> Bool) -> Bool {
        // Only the one list is taken out: a copy of all of `leading` would touch a dozen.
        guard let members = leading?.progress.values, let view else { return false }
        let own: Int = includesMe && view.isVoter(me) ? 1 : 0
        return (own + members.count { view.isVoter($0.process) && holds($0) }) * 2
            > view.voters.count
    }

    private mutating func checkQuorum() {
        guard let from = leading?.quorumFrom, let epoch = view?.epoch else { return }
        let limit = detection(nil)
        let has = hasMajority {
            now - $0.respondedAt < limit && $0.promised <= epoch
                && (from == 0 || $0.answered >= from)
        }
        leading?.hasQuorum = has
    }

    /// Beats to all, or to the fast successors alone.
    mutating func sendHeartbeats(toAll: Bool = true) {
        guard let sequence = leading?.sequence else { return }
        leading?.sequence = sequence &+ 1
        let nextHeartbeat = now + configuration.heartbeat
        leading?.nextHeartbeat = nextHeartbeat
        if toAll {
            let nextFull = now + heartbeatInterval
            leading?.nextFullHeartbeat = nextFull
            let nextAnnouncement: Instant = now + heartbeatInterval / 40
            leading?.nextAnnouncement = nextAnnouncement
        }
        let fast = toAll ? [] : fastSuccessors
        checkQuorum()
        let beat = Message.Heartbeat(
            sequence: sequence &+ 1,
            commit: commit,
            head: log.head,
            hashPrefix: log.headHash.prefix,
            hasQuorum: leading?.hasQuorum == true && isActive,
            health: UInt8(health),
            heardFrom: heardFrom,
            promised: promised,
            sentAt: UInt64(bitPattern: now.nanoseconds),
            echoed: 0
        )
        let told: UInt64 = commit
        for index in 0..<(leading?.progress.count ?? 0) {
            guard let progress = leading?.progress.values[index],
                toAll || fast.contains(progress.process.tag)
            else { continue }
            // The timeouts of a slow link leave room for fewer heartbeats, which spares its capacity.
            let gap: Duration = min(networkSlack(progress.process.tag) / 2, .milliseconds(150))
            guard progress.told < told || now - progress.lastHeartbeat >= gap else { continue }
            send(.heartbeat(beat), to: progress.process)
            leading?.progress.update(progress.process.tag) {
                ($0.told, $0.lastHeartbeat) = (told, now)
            }
        }
    }

    mutating func receiveHeartbeat(_ beat: Message.Heartbeat, _ process: ProcessID) {
        guard let view, process.tag == view.epoch.proposer, !isLeading else { return }
        leaderHasQuorum = beat.hasQuorum
        // Once left behind, word of the old view's quorum is old.
        if beat.hasQuorum, joinVia.isEmpty { quorumAt = now }
        if isActive { advanceCommit(to: min(beat.commit, log.head)) }
        answerHeartbeat(beat, process, epoch: view.epoch)
    }

    /// Answers with what I hold in this view; nothing while I only catch up to it.
    mutating func answerHeartbeat(
        _ beat: Message.Heartbeat,
        _ process: ProcessID,
        epoch: Epoch
    ) {
        let isInstalled = view?.epoch == epoch
        send(
            .heartbeatAnswer(
                .init(
                    sequence: beat.sequence,
                    commit: isInstalled && isActive ? storedHead : 0,
                    head: isInstalled && isActive ? log.head : 0,
                    hashPrefix: isInstalled ? log.headHash.prefix : 0,
                    hasQuorum: leaderHasQuorum,
                    health: UInt8(health),
                    heardFrom: isInstalled ? heardFrom : 0,
                    promised: promised,
                    sentAt: UInt64(bitPattern: now.nanoseconds),
                    echoed: beat.sentAt
                )
            ),
            to: process,
            epoch: epoch
        )
    }

    mutating func receiveHeartbeatAnswer(_ beat: Message.Heartbeat, _ process: ProcessID) {
        guard let view, let known = leading?.progress[process.tag] else { return }
        let sentAt = Instant(nanoseconds: Int64(bitPattern: beat.echoed))
        links.update(process.tag) {
            $0.detector.recordResponse(now: now)
            if sentAt <= now { $0.timer.record(now - sentAt) }
        }
        // Answers may overtake one another; the promise of the newest counts.
        let isNewest = beat.sequence >= known.answered
        self.leading?.progress.update(process.tag) {
            $0.respondedAt = now
            if isNewest {
                $0.answered = beat.sequence
                $0.promised = beat.promised
            }
        }
        if beat.promised > view.epoch {
            counterSeen = max(counterSeen, beat.promised.counter)
        } else if known.isInstalled, beat.head <= log.head {
            matched(process.tag, beat.head, stored: beat.commit)
            let timeout: Duration = links[process.tag]?.timer.timeout ?? .zero
            self.leading?.progress.update(process.tag) {
                $0.replication.recordHead(beat.head, asOf: sentAt, timeout: timeout, now: now)
            }
        } else if !known.isInstalled, beat.head > 0, let install = leading?.install,
            install.isLarge
        {
            // It has the view, and its word of that was lost; a large INSTALL is not sent again soon.
            send(.install(install), to: process)
        }
        completeReads()
    }

    // MARK: Commit

    /// Notes that a member holds the log up to `index`, and commits what that allows.
    mutating func matched(_ tag: UInt64, _ index: UInt64, stored: UInt64) {
        leading?.progress.update(tag) {
            if $0.replication.acknowledge(index) { $0.progressAt = now }
            $0.stored = max($0.stored, min(stored, index))
        }
        updateCommit()
    }

    /// Commits up to what a strict majority of this view's voters holds; the view entry comes first.
    ///
    /// A primary view also needs those who installed it to outweigh every required configuration.
    mutating func updateCommit() {
        guard let members = leading?.progress.values, let view, isActive else { return }
        if !isViewCommitted {
            guard hasMajority(includesMe: isViewStored, { $0.isInstalled }) else { return }
            let holders =
                (isViewStored ? [me.tag] : []) + (leading?.outsideInstalled ?? [])
                + members.filter(\.isInstalled).map(\.process.tag)
            if view.primary, !view.required.areOutweighed(by: votes(of: holders)) { return }
        }
        if !isViewCommitted || commit < log.head {
            var matches: [UInt64] = members.filter { view.isVoter($0.process) }.map {
                !$0.isInstalled ? 0 : $0.process.isDurable ? $0.stored : $0.match
            }
            if view.isVoter(me) { matches.append(storedHead) }
            matches.sort(by: >)
            let index = matches[view.voters.count / 2]
            guard index >= view.start.index else { return }
            advanceCommit(to: index)
        }
        answerWaiters()
        if commit >= view.start.index { dismissLeavers() }
        confirm()
    }

    /// Leading a committed primary view, writes a `noop` for each command that I have applied and that
    /// waits for that word: my view's, or left by an earlier one (`30-consensus.md` §8).
    ///
    /// By then a quorum of the primary holds the command, so every later primary has it too.
    private mutating func confirm() {
        guard !replica.unconfirmed.isEmpty, isPrimary, isAdmitting, let view,
            let under = leading?.confirming, under < replica.unconfirmed.count
        else { return }
        leading?.confirming = replica.unconfirmed.count
        for _ in under..<replica.unconfirmed.count {
            let position = Position(epoch: view.epoch, index: log.head + 1)
            log.append(Entry(position: position, body: .noop), digest: digest)
        }
        updateCommit()
    }

    /// Moves `commit` and applies; never backwards.
    mutating func advanceCommit(to index: UInt64) {
        guard index > commit else { return }
        let wasCommitted = isViewCommitted
        commit = index
        applyCommitted()
        if !wasCommitted, isViewCommitted, isMember, let view {
            output.events.append(.viewUsable(view))
            if isLeading { become(.leader) }
            talkFailures = min(talkFailures, 2)
            retryPending()
            links.updateAll { _, link in link.nextBeacon = min(link.nextBeacon, now) }
        }
    }

    /// A command that had run on a branch I gave up has run again: the loss is told if it differs.
    private mutating func settle(_ command: Command, _ result: [UInt8]) {
        guard
            let place = disputed.firstIndex(where: {
                $0.entry.command.sequence == command.sequence
                    && $0.entry.command.origin == command.origin
            })
        else { return }
        let former = disputed.remove(at: place)
        guard !replica.machine.isSameOutcome(of: command, former.result, result) else { return }
        output.events.append(.branchDiscarded([former.entry]))
    }

    mutating func applyCommitted() {
        let before = (displayed ?? replica).estranged
        if displayed != nil, isViewCommitted {
            displayed = nil
            output.events.append(.stateReplaced(replica.applied))
        }
        while replica.applied.index < commit, let entry = log[replica.applied.index + 1] {
            if case .view(let next) = entry.body, replica.losesMembers(next) {
                checkpoints.append(replica)
                if checkpoints.count > ConsensusLimits.checkpoints { checkpoints.removeFirst() }
            }
            switch replica.apply(entry, verify: verify) {
            case .none:
                if let command = entry.command { settled(command) }
            case .view(let view):
                if view.departed.contains(me), departure == nil {
                    end(.left(.kicked))
                    return
                }
            case .merge(let record):
                statistics.merges += 1
                output.events.append(.merged(record.report(at: entry.position)))
            case .unconfirmed(let command):
                leading?.sequenced[.init(origin: command.origin, sequence: command.sequence)] = nil
            case .command(let command, let result):
                statistics.applied += 1
                if case .noop = entry.body { log.markConfirming(entry.position.index, command) }
                output.events.append(
                    .applied(position: entry.position, command: command, result: result)
                )
                settle(command, result)
                settled(command)
            case .badSignature(let command):
                statistics.badSignatures += 1
                settled(command)
            }
            if case .noop = entry.body, entry.position.epoch == view?.epoch,
                let confirming = leading?.confirming, confirming > 0
            {
                leading?.confirming = confirming - 1
            }
        }
        if replica.estranged != before { output.events.append(.estranged(replica.estranged)) }
        if replica.estranged.isEmpty, !checkpoints.isEmpty { checkpoints.removeAll() }
        checkReads()
        compact()
    }

    /// What follows for answers when a command is applied.
    private mutating func settled(_ command: Command) {
        leading?.sequenced[.init(origin: command.origin, sequence: command.sequence)] = nil
        completeOwn(command)
    }

    /// Drops what every live member has, above the configured size (`30-consensus.md` §10).
    private mutating func compact() {
        guard
            log.entries.count > configuration.compactionEntries
                || log.byteCount > configuration.compactionBytes
        else { return }
        var keepFrom = replica.applied.index
        if log.byteCount < configuration.logBytesMaximum {
            for progress in leading?.progress.values ?? [] where progress.isInstalled {
                keepFrom = min(keepFrom, progress.match)
            }
            if let oldest = checkpoints.first { keepFrom = min(keepFrom, oldest.applied.index) }
            let kept = UInt64(configuration.keptEntries)
            keepFrom = keepFrom > kept ? keepFrom - kept : 0
        }
        // In steps, so that the cost of moving the array is spread.
        guard keepFrom > log.base.index &+ 256 || log.byteCount >= configuration.logBytesMaximum
        else { return }
        log.compact(through: keepFrom)
    }
}
