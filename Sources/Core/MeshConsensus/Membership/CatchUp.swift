import MeshWire

/// Fetches another process's log.
///
/// A learner writes into its own log. A process on its way into a promised view stages the entries,
/// and keeps its branch whole until it can switch in one step.
struct CatchUp: Sendable {
    /// What the rest of the process has to do.
    enum Action {
        case cancel
        /// The source lacks entries that may be committed here, so only a merge can unite the two.
        case diverge
        case redirect(to: ProcessID)
        case refused(JoinRefusal)
        /// What the source offers belongs to another room.
        case otherRoom
        /// A learner's log now has a view of this epoch.
        case learned(Epoch)
        /// A learner's state was replaced by a snapshot that contains it.
        case restored
        /// The entries up to the promised view are complete; they follow `base`, or else the own state.
        case switchBranch(to: Log, base: Replica?, Message.Install, leader: ProcessID)
        /// The promised view has committed meanwhile, and this snapshot contains it.
        case switchState(to: Replica, Message.Install, leader: ProcessID)
    }

    private enum Phase { case asking, entries, chunks, pages }

    let source: ProcessID
    /// The promised view; `nil` for a learner.
    let target: Message.Install?
    private var phase: Phase = .asking
    private var download: SnapshotDownload?
    private var pages: PageDownload = PageDownload()
    /// Whether the last snapshot had pages, and so takes long to fetch and to store.
    private var isStateLarge: Bool = false
    private var staged: Log?
    private var stagedBase: Replica?
    private var resendAt: Instant
    private var progressAt: Instant
    /// When data last arrived from the source, which may be part of an entry that is still incomplete.
    private var dataAt: Instant = .zero

    init(from source: ProcessID, target: Message.Install?, _ context: inout Context) {
        (self.source, self.target, resendAt, progressAt) = (
            source, target, context.now, context.now
        )
        ask(&context)
    }

    func deadline(_ context: Context) -> Instant { min(resendAt, expiry(context)) }

    /// Returns when to give up; soon before the first offer, because the source may be a joiner too.
    func expiry(_ context: Context) -> Instant {
        let timeout: Timeout = target != nil ? .installing : phase == .asking ? .offer : .learning
        // The data may also be something else, so it extends the wait only up to a limit.
        let activeAt: Instant = min(max(progressAt, dataAt), progressAt + Timeout.longestInstall)
        return activeAt + context.timeout(timeout, for: source)
    }

    func lacks(_ chunk: Message.Chunk) -> Bool {
        phase == .chunks && download?.lacks(chunk) == true
    }

    var fetchedPageBytes: Int { pages.fetchedBytes }

    /// Returns whether a learner waits for its disk, without which it could not answer a PREPARE in time.
    func isStoring(_ context: Context) -> Bool {
        target == nil && isStateLarge && context.log.isStoringSnapshot
    }

    mutating func resume(now: Instant) { progressAt = now }

    mutating func tick(_ context: inout Context) -> [Action] {
        guard context.now >= resendAt else { return [] }
        switch phase {
        case .asking: ask(&context)
        case .entries:
            if context.peers[source.tag]?.detector.isQueued(now: context.now) == true {
                dataAt = context.now
            }
            return fetch(&context)
        case .chunks: requestChunks(&context)
        case .pages:
            resendAt = context.now + context.timeout(.chunkResend, for: source)
            pages.retry(from: source, &context)
        }
        return []
    }

    /// Takes an OFFER, ENTRIES, CHUNK or PAGE; the log must keep the entries up to `protected`.
    mutating func receive(
        _ inbound: Inbound,
        protected: Position,
        _ context: inout Context
    ) -> [Action] {
        switch inbound.message {
        case .entries(var batch):
            // All entries may be applied in one turn, so the costly steps are done as they arrive.
            let head: UInt64 = staged?.head ?? context.log.head
            for index in batch.entries.indices where batch.entries[index].position.index > head {
                batch.entries[index].decodePage(for: context.log.pristine)
                guard let command = batch.entries[index].command else { continue }
                batch.entries[index].isVerified = context.log.verifier.isGenuine(command)
            }
            return receive(batch, &context)
        case .chunk, .page:
            guard let replica = receivePart(inbound.message, &context) else { return [] }
            guard let target else { return learn(replica, keeping: protected, &context) }
            let epoch: Epoch = target.entry.position.epoch
            if replica.applied.epoch == epoch, replica.view?.epoch == epoch {
                return [.switchState(to: replica, target, leader: source)]
            }
            return stage(Log(after: replica), base: replica, &context)
        case .offer(.refusal(let refusal)) where target == nil: return [.refused(refusal)]
        case .offer(.redirect(let leader)) where target == nil && leader.tag != context.me.tag:
            return [.redirect(to: leader)]
        case .offer(.manifest(let manifest)): return receive(manifest, &context)
        case .offer(.delta(let genesis, let index)):
            if target == nil { progressAt = context.now }
            guard genesis == context.log.genesis, phase == .asking else { return [] }
            progressAt = context.now
            let applied: UInt64 = context.log.replica.applied.index
            if target == nil, index < max(applied, protected.index) { return [.diverge] }
            if index >= applied, let start = context.log.chain.empty(at: index) {
                return stage(start, base: nil, &context)
            }
            guard target != nil,
                let checkpoint = context.log.checkpoints.last(where: { $0.applied.index == index })
            else { return [] }
            return stage(Log(after: checkpoint), base: checkpoint, &context)
        default: return []
        }
    }

    // MARK: Entries

    private mutating func receive(
        _ batch: Message.Append,
        _ context: inout Context
    ) -> [Action] {
        // Entries that follow an INSTALL and continue this log need no offer.
        if staged == nil, target != nil, batch.previous == context.log.head,
            batch.previousHash == context.log.chain.headHash
        {
            (staged, stagedBase, phase) = (
                context.log.chain.empty(at: batch.previous), nil, .entries
            )
        }
        guard var log = staged.take() else { return [] }
        let before: UInt64 = log.head
        log.extend(with: batch, through: target?.previous.index ?? .max, digest: context.log.digest)
        staged = target == nil ? log.empty(at: log.head) : log
        var actions: [Action] = []
        if target == nil, !learn(log.entries, actions: &actions, &context) {
            return actions
        }
        guard log.head > before else { return actions }
        progressAt = context.now
        return actions + fetch(&context)
    }

    /// Writes entries into a learner's log, and returns whether the catch-up goes on.
    private func learn(
        _ entries: [Entry],
        actions: inout [Action],
        _ context: inout Context
    ) -> Bool {
        for entry in entries where !context.log.chain.holds(entry.position.index, entry.hash) {
            if entry.position.index <= context.log.head, entry.position.index > context.log.commit {
                context.log.replace(after: entry.position.index - 1, with: [])
            }
            guard context.log.chain.accepts(entry) else { break }
            if case .view(let view) = entry.body { actions.append(.learned(view.epoch)) }
            context.log.learn(entry)
        }
        // A joiner applies and compacts nothing, so it starts over when its log is too large.
        let limits: ConsensusConfiguration = context.configuration
        guard
            context.log.chain.byteCount
                > (isStateLarge ? limits.laggardBytes : limits.logBytesMaximum),
            context.role == .joining, let genesis = context.log.genesis
        else { return true }
        context.log.start(genesis: genesis, policy: context.log.genesisPolicy)
        actions.append(.cancel)
        return false
    }

    private mutating func ask(_ context: inout Context) {
        (phase, staged, download) = (.asking, nil, nil)
        var heads: [Message.Head] = [
            Message.Head(index: context.log.head, hash: context.log.chain.headHash)
        ]
        let isApplied: Bool = context.log.replica.applied.index >= context.log.head
        let checkpoints: [Replica] = context.log.checkpoints.reversed()
        for state in (isApplied ? [] : [context.log.replica]) + checkpoints {
            heads.append(Message.Head(index: state.applied.index, hash: state.appliedHash))
        }
        let count: Int = context.log.genesis == nil ? 0 : ConsensusLimits.heads
        join(heads: Array(heads.prefix(count)), &context)
    }

    private mutating func join(heads: [Message.Head], _ context: inout Context) {
        let join: Message.Join = Message.Join(ability: context.ability, heads: heads)
        request(.join(join), again: .fetchResend, &context)
    }

    private mutating func stage(_ log: Log, base: Replica?, _ context: inout Context) -> [Action] {
        (staged, stagedBase, phase, download) = (log, base, .entries, nil)
        return fetch(&context)
    }

    private mutating func fetch(_ context: inout Context) -> [Action] {
        guard let log = staged else { return [] }
        guard !isStoring(context) else {
            progressAt = context.now
            resendAt = context.now + Timeout.tick
            return []
        }
        guard let target else {
            // A learner tells how far it is, and the answer brings more entries or the view.
            join(heads: [Message.Head(index: log.head, hash: log.headHash)], &context)
            return []
        }
        if log.head != target.previous.index {
            request(.fetch(after: log), again: .fetchResend, &context)
        } else if log.headHash != target.previousHash {
            (staged, phase) = (nil, .asking)
        } else {
            return [.switchBranch(to: log, base: stagedBase, target, leader: source)]
        }
        return []
    }

    private mutating func request(
        _ message: Message,
        again timeout: Timeout,
        _ context: inout Context
    ) {
        resendAt = context.now + context.timeout(timeout, for: source)
        context.send(message, to: source)
    }

    // MARK: Snapshots

    /// Takes a chunk or a page, and returns the snapshot once it is complete.
    private mutating func receivePart(_ message: Message, _ context: inout Context) -> Replica? {
        if case .page(let bytes) = message, phase != .pages || !pages.receive(bytes, context) {
            return nil
        }
        // The reliable lane loses nothing, so the rest is on its way while any part arrives.
        progressAt = context.now
        resendAt = context.now + context.timeout(.chunkResend, for: source)
        if case .chunk(let chunk) = message {
            guard download?.add(chunk) == true else { return nil }
            guard download?.request == nil else {
                requestChunks(&context)
                return nil
            }
        }
        if !pages.isWaiting, let replica = download?.restore(for: context.log, pages: &pages) {
            context.statistics.snapshotsTaken += 1
            isStateLarge = pages.hasPages
            pages = PageDownload()
            return replica
        }
        if pages.isWaiting {
            phase = .pages
            pages.requestMore(from: source, &context)
        } else {
            context.statistics.malformed += 1
            phase = .asking
            resendAt = context.now + Timeout.joinRetry
        }
        return nil
    }

    private mutating func receive(
        _ manifest: Message.Manifest,
        _ context: inout Context
    ) -> [Action] {
        guard let fresh = SnapshotDownload(manifest) else {
            context.statistics.malformed += 1
            return []
        }
        let genesis: Digest =
            context.log.genesis
            ?? context.log.genesis(of: context.configuration.room, policy: manifest.genesisPolicy)
        guard manifest.genesis == genesis else { return [.otherRoom] }
        if context.log.genesis == nil {
            context.log.start(genesis: genesis, policy: manifest.genesisPolicy)
        }
        // Past the view's start, only a snapshot of that very view is of use.
        if let target, manifest.position.epoch != target.entry.position.epoch,
            manifest.position.index > target.previous.index
        {
            return []
        }
        if phase == .chunks || phase == .pages, download?.manifest.position == manifest.position,
            download?.manifest.digest == manifest.digest
        {
            return []
        }
        (phase, download, progressAt) = (.chunks, fresh, context.now)
        pages.restart()
        requestChunks(&context)
        return []
    }

    private mutating func requestChunks(_ context: inout Context) {
        if let next = download?.request {
            request(.chunkRequest(next), again: .chunkResend, &context)
        }
    }

    /// Replaces a learner's state, unless that would undo what it has vouched for.
    private mutating func learn(
        _ replica: Replica,
        keeping protected: Position,
        _ context: inout Context
    ) -> [Action] {
        let history: Lineage = Lineage(views: replica.lineage, head: replica.applied.index)
        let applied: Position = context.log.replica.applied
        if context.role != .joining {
            guard replica.applied.index >= applied.index else {
                return protected == .zero ? [] : [.diverge]
            }
            let kept: Position = protected == .zero ? applied : protected
            guard kept == .zero || history.covers(kept) else { return [.diverge] }
        }
        context.log.restore(replica, isLearner: true)
        context.emit(.stateReplaced(replica.applied))
        return [.restored, .learned(context.log.epoch)]
            + stage(Log(after: replica), base: nil, &context)
    }
}
