import MeshWire

/// Fetches another process's log.
///
/// A learner writes into its own log. A process on its way into a promised view stages the entries,
/// and keeps its branch whole until it can switch in one step. A preview does the same before there is a view.
struct CatchUp: Sendable {
    enum Goal: Sendable {
        case learn, preview
        case install(Message.Install)
    }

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
    /// The bytes of the chunks, pages and entries that it has taken.
    private(set) var receivedBytes: Int = 0
    private(set) var resendAt: Instant
    private var goal: Goal
    private var phase: Phase = .asking
    private var download: SnapshotDownload?
    private var pages: PageDownload = PageDownload()
    /// Whether the last snapshot had pages, and so takes long to fetch and to store.
    private var isStateLarge: Bool = false
    private var staged: Log?
    private var stagedBase: Replica?
    private var progressAt: Instant
    /// When data last arrived from the source, which may be part of an entry that is still incomplete.
    private var dataAt: Instant = .zero

    init(from source: ProcessID, goal: Goal, _ context: inout Context) {
        self.source = source
        self.goal = goal
        resendAt = context.now
        progressAt = context.now
        ask(&context)
    }

    /// The promised view.
    var target: Message.Install? { if case .install(let view) = goal { view } else { nil } }
    var isLearner: Bool { if case .learn = goal { true } else { false } }
    private var isPreview: Bool { if case .preview = goal { true } else { false } }
    var isDownloading: Bool { phase == .chunks || phase == .pages }

    /// How much of the state is here; `nil` before the source has answered.
    var percent: UInt8? {
        switch phase {
        case .asking: nil
        // The chunks name the pages, and are a small part of the whole if there are any.
        case .chunks: 0
        case .pages: pages.percent
        case .entries: 100
        }
    }

    /// Turns a preview into the way into a promised view.
    mutating func aim(at install: Message.Install, _ context: inout Context) -> [Action] {
        goal = .install(install)
        progressAt = context.now
        if staged?.base.index ?? .max <= install.previous.index {
            staged?.truncate(after: install.previous.index)
            return fetch(&context)
        }
        if !isDownloading { ask(&context) }
        return []
    }

    func deadline(_ context: Context) -> Instant { min(resendAt, expiry(context)) }

    /// Returns when to give up; soon before the first offer, because the source may be a joiner too.
    func expiry(_ context: Context) -> Instant {
        let timeout: Timeout = target != nil ? .installing : phase == .asking ? .offer : .learning
        // The data may also be something else, so it extends the wait only up to a limit.
        let activeAt: Instant = min(max(progressAt, dataAt), progressAt + Timeout.longestInstall)
        return activeAt + context.timeout(timeout, for: source)
    }

    /// Returns whether a learner waits for its disk, without which it could not answer a PREPARE in time.
    func isStoring(_ context: Context) -> Bool {
        isLearner && isStateLarge && context.log.isStoringSnapshot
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
            guard !isLearner else { return learn(replica, keeping: protected, &context) }
            if let target, replica.applied.epoch == target.entry.position.epoch,
                replica.view?.epoch == replica.applied.epoch
            {
                return [.switchState(to: replica, target, leader: source)]
            }
            return stage(Log(after: replica), base: replica, &context)
        case .offer(.refusal(let refusal)) where isLearner: return [.refused(refusal)]
        case .offer(.redirect(let leader)) where isLearner && leader.tag != context.me.tag:
            return [.redirect(to: leader)]
        case .offer(.manifest(let manifest)): return receive(manifest, &context)
        case .offer(.delta(let genesis, let index)):
            if isLearner { progressAt = context.now }
            guard genesis == context.log.genesis, phase == .asking else { return [] }
            progressAt = context.now
            let applied: UInt64 = context.log.replica.applied.index
            if isLearner, index < max(applied, protected.index) { return [.diverge] }
            // A previewing process goes on applying entries, so only a checkpoint stays where it is.
            if !isPreview, index >= applied, let start = context.log.chain.empty(at: index) {
                return stage(start, base: nil, &context)
            }
            guard !isLearner,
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
        staged = isLearner ? log.empty(at: log.head) : log
        var actions: [Action] = []
        receivedBytes += log.entries(after: before).byteCount
        if isLearner, !learn(log.entries, actions: &actions, &context) {
            return actions
        }
        guard log.head > before else { return actions }
        guard !isPreview || log.byteCount <= context.configuration.laggardBytes else {
            return [.cancel]
        }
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
        request(isPreview ? .preview(join) : .join(join), again: .fetchResend, &context)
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
        switch message {
        case .page(let bytes) where phase == .pages && pages.receive(bytes, &context) != nil:
            receivedBytes += bytes.count
        case .chunk(let chunk) where phase == .chunks && download?.lacks(chunk) == true:
            receivedBytes += chunk.bytes.count
        default: return nil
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
        if !pages.isWaiting, let replica = download?.restore(pages: &pages, context) {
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
        // This answers a request that was repeated before the last download ended.
        if isPreview, manifest.position.index <= staged?.head ?? 0 { return [] }
        if isDownloading, download?.manifest.position == manifest.position,
            download?.manifest.digest == manifest.digest
        {
            return []
        }
        phase = .chunks
        download = fresh
        progressAt = context.now
        if isPreview { staged = nil }
        pages = PageDownload()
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
        context.fetchedPages = PageCache()
        context.emit(.stateReplaced(replica.applied))
        return [.restored, .learned(context.log.epoch)]
            + stage(Log(after: replica), base: nil, &context)
    }
}
