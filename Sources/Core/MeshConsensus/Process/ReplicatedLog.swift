import MeshWire

/// The state that a process keeps on its disk, if it has one: the log, its state machine and the promise.
///
/// A durable process promises and acknowledges only what is stored. While its disk fails or hangs, it is
/// *halted* and silent, so the others go on as if it had crashed.
struct ReplicatedLog: Sendable {
    let owner: ProcessID
    let pristine: any StateMachine
    let digest: @Sendable ([UInt8]) -> Digest
    var verifier: CommandVerifier
    let retention: RetentionLimits
    private(set) var genesisPolicy: PartitionPolicy
    /// The hash at the start of the log; `nil` until the room is known.
    private(set) var genesis: Digest?
    private(set) var roomTag: UInt64 = 0
    private(set) var promised: Epoch = .zero
    private(set) var chain: Log = Log(base: .zero, hash: .zero)
    private(set) var commit: UInt64 = 0
    private(set) var replica: Replica
    /// The states at the start of views that lost members, oldest first; merges start from them.
    private(set) var checkpoints: [Replica] = []
    /// The newest view in the log, and when this process installed one.
    private(set) var view: View? { didSet { isMember = view?.contains(owner) ?? false } }
    private(set) var viewSince: Instant
    private(set) var isMember: Bool = false
    /// The state of a lost branch, shown until the next view commits so that positions never fall.
    private var displayed: Replica?
    /// A branch that an earlier version left for a merge, until the applied state contains it.
    private(set) var pendingBranch: Message.Branch?
    /// Whether this process continued a room of which it had only the keys.
    private(set) var isResumed: Bool = false
    /// Whether the disk may have lost something that a predecessor promised or acknowledged.
    ///
    /// It ends in a primary view, whose log has all that was committed.
    private(set) var isStale: Bool = false
    /// See ``ConsensusConfiguration/formerWrite``; a primary view has either kept it or given it up.
    var formerWrite: Position?
    /// The promise on the disk at the restart, until this process is in a primary view.
    private var recoveredPromise: Epoch?
    /// The entry after which a joiner needs the log, once it has fetched a large snapshot.
    var servedIndex: UInt64?
    private var discards: DiscardTracker = DiscardTracker()
    private var writer: LogWriter?

    init(
        owner: ProcessID,
        genesisPolicy: PartitionPolicy = .available,
        machine: any StateMachine,
        digest: @escaping @Sendable ([UInt8]) -> Digest,
        verify: @escaping @Sendable (Command) -> Bool,
        retention: RetentionLimits = .standard,
        now: Instant
    ) {
        self.owner = owner
        self.genesisPolicy = genesisPolicy
        pristine = machine
        viewSince = now
        self.digest = digest
        self.retention = retention
        verifier = CommandVerifier(verify: verify, digest: digest)
        replica = Replica(machine: machine, genesis: .zero)
        writer = owner.isDurable ? LogWriter(limits: retention) : nil
    }

    var head: UInt64 { chain.head }
    var epoch: Epoch { view?.epoch ?? .zero }
    /// Whether nothing above the view was promised, so that its entries may be acknowledged.
    var isActive: Bool { view?.epoch == promised }
    var isViewCommitted: Bool { view.map { commit >= $0.start.index } ?? false }

    /// Whether the applied state lacks a final command that a predecessor without a disk had.
    var lacksFormerWrite: Bool {
        formerWrite.map { $0 > max(replica.primary.elected, replica.primary.adopted) } ?? false
    }

    // Testing `displayed` first avoids copying a whole replica.
    var showsLostBranch: Bool { displayed != nil }
    var machine: any StateMachine { displayed?.machine ?? replica.machine }
    var applied: Position { (showsLostBranch ? displayed?.applied : nil) ?? replica.applied }
    var appliedHash: Digest {
        (showsLostBranch ? displayed?.appliedHash : nil) ?? replica.appliedHash
    }
    var commitPosition: Position {
        showsLostBranch ? applied : chain.position(at: commit) ?? replica.applied
    }
    var shownEstranged: [ProcessID] {
        (showsLostBranch ? displayed?.estranged : nil) ?? replica.estranged
    }

    /// The configurations that a primary view must outweigh, as far as this log shows.
    var required: [PrimaryConfiguration] {
        guard let view else { return isResumed ? [.unknown] : [] }
        guard view.primary else { return view.required }
        var own: PrimaryConfiguration = PrimaryConfiguration(
            epoch: view.epoch,
            tags: view.voters + view.absentVoters,
            isCommitted: isViewCommitted,
            isForced: view.forced
        )
        own.isDurable = view.isDurable
        own.hasServers = view.hasServers
        return isViewCommitted ? [own] : (view.required + [own]).united()
    }

    /// Returns how far the whole log, followed by `fetched`, has followed the primary views.
    func primaryMark(with fetched: Log? = nil) -> PrimaryMark {
        var mark: PrimaryMark = replica.primary
        var current: View? = replica.view
        let unapplied: ArraySlice<Entry> = chain.entries.suffix(Int(head - replica.applied.index))
        for entry in [unapplied, (fetched?.entries ?? [])[...]].joined() {
            if case .view(let next) = entry.body { current = next }
            if let current { mark.advance(to: entry.position, in: current) }
        }
        return mark
    }

    /// Returns the hash at the start of every log of a room.
    func genesis(of room: RoomID, policy: PartitionPolicy) -> Digest {
        var writer: ByteWriter = ByteWriter(capacity: 128)
        writer.write("huddle/1 genesis".utf8)
        writer.write(UInt8(0))
        writer.write(room)
        policy.encode(into: &writer)
        return digest(writer.bytes)
    }

    /// Returns the first entries of a range that fit into `budget` bytes, and at least one.
    func batch(_ range: ClosedRange<UInt64>, budget: Int) -> Message.Append? {
        let previous: UInt64 = range.lowerBound - 1
        guard let hash = chain.hash(at: previous) else { return nil }
        var (entries, size): ([Entry], Int) = ([], 0)
        for index in range.prefix(ConsensusLimits.entriesPerMessage) {
            guard let entry = chain[index] else { break }
            size += entry.bytes.count + 4
            if !entries.isEmpty, size > budget { break }
            entries.append(entry)
        }
        return .init(previous: previous, previousHash: hash, commit: commit, entries: entries)
    }

    /// Returns whether the entries after `index` are few enough to be fetched while a view changes.
    func isNearHead(_ index: UInt64) -> Bool {
        var byteCount: Int = 0
        return index >= chain.base.index
            && chain.entries(after: index).allSatisfy {
                byteCount += $0.bytes.count
                // The entries that are under way at any time must never be too many.
                return byteCount <= ConsensusLimits.entriesBytes
            }
    }

    // MARK: Writing

    /// Stops the process, in optimized builds too, before a log that breaks an invariant can be stored.
    private func require(_ invariant: Bool, _ violation: @autoclosure () -> String) {
        guard !invariant else { return }
        stopProcess(
            "the replicated log broke an invariant: \(violation()) (last entry \(head), committed "
                + "\(commit)). The node stops to protect its stored state. Start it again, and "
                + "report this as a bug."
        )
    }

    /// Starts an empty log.
    mutating func start(genesis: Digest, policy: PartitionPolicy, isResumed: Bool = false) {
        self.genesis = genesis
        genesisPolicy = policy
        self.isResumed = isResumed || self.isResumed
        roomTag = genesis.words.0.byteSwapped & 0xffff_ffff_ffff
        (chain, commit, view) = (Log(base: .zero, hash: genesis), 0, nil)
        replica = Replica(machine: pristine, genesis: genesis)
    }

    mutating func promise(_ epoch: Epoch) {
        require(epoch > promised, "promise \(epoch) does not exceed \(promised)")
        promised = epoch
    }

    mutating func append(_ entry: Entry) { chain.append(entry, digest: digest) }

    /// Appends entries that were staged behind this log's head.
    mutating func append(contentsOf other: Log) { chain.append(contentsOf: other) }

    /// Appends a leader's new entry, whose signature was verified, and returns its position.
    @discardableResult mutating func sequence(_ body: EntryBody) -> Position {
        let position: Position = Position(epoch: epoch, index: head + 1)
        append(Entry(position: position, body: body))
        chain.markVerified(position.index)
        return position
    }

    /// Appends a page for a merge that this leader prepares.
    mutating func sequence(_ page: any Page) {
        append(Entry(position: Position(epoch: epoch, index: head + 1), page: page))
    }

    /// Appends an entry of a view that this process has not installed.
    mutating func learn(_ entry: Entry) {
        if case .view(let next) = entry.body { view = next }
        append(entry)
    }

    /// Makes a view current, whose entry is in the log.
    mutating func install(_ next: View, now: Instant) {
        require(
            next.start.index <= head,
            "view starts at \(next.start.index), after the last entry"
        )
        require(commit <= head, "committed entries are missing from a new view")
        (view, viewSince) = (next, now)
        guard next.primary, next.contains(owner) else { return }
        isStale = false
        recoveredPromise = nil
        formerWrite = nil
    }

    /// Cuts the log where a new view starts.
    mutating func truncate(after index: UInt64) {
        require(index >= replica.applied.index, "cutting after \(index) would drop applied entries")
        chain.truncate(after: index)
        commit = min(commit, head)
    }

    /// Replaces the entries after `index`, and returns to the newest view that the log then has.
    mutating func replace(after index: UInt64, with entries: [Entry]) {
        chain.truncate(after: index)
        for entry in entries { append(entry) }
        require(commit <= head, "replacing after \(index) dropped committed entries")
        view = newestView
    }

    /// Continues from a snapshot.
    ///
    /// A learner takes the snapshot's view at once; a member's old branch ends here.
    mutating func restore(_ snapshot: Replica, isLearner: Bool) {
        chain = Log(base: snapshot.applied, hash: snapshot.appliedHash)
        (replica, commit) = (snapshot, snapshot.applied.index)
        if isLearner { view = snapshot.view } else { (displayed, checkpoints) = (nil, []) }
        releaseMergedBranch()
    }

    mutating func dropPendingBranch() { pendingBranch = nil }

    /// Returns whether the applied state is known to contain all of a branch.
    func hasMerged(_ branch: Message.Branch) -> Bool {
        Lineage(views: replica.lineage, head: replica.applied.index).covers(branch.head)
    }

    /// Runs after every change of the applied state, because later views push a merge out of the lineage.
    ///
    /// The branch would then be merged a second time, and bring back what was deleted since.
    private mutating func releaseMergedBranch() {
        guard pendingBranch != nil else { return }
        if pendingBranch.map(hasMerged) == true { pendingBranch = nil }
    }

    /// Continues with the entries of another branch, after `base` or else after the applied state.
    mutating func switchBranch(to other: Log, base: Replica?, showsOld: Bool) {
        if let base {
            if displayed == nil, showsOld { displayed = replica }
            (replica, commit) = (base, base.applied.index)
            releaseMergedBranch()
            checkpoints.removeAll { $0.applied.index >= base.applied.index }
            if !chain.holds(other.base.index, other.baseHash) {
                (chain, checkpoints) = (Log(base: other.base, hash: other.baseHash), [])
            }
        }
        chain.truncate(after: other.base.index)
        commit = min(commit, head)
        guard chain.holds(other.base.index, other.baseHash) else {
            for entry in other.entries { learn(entry) }
            return
        }
        append(contentsOf: other)
        for case .view(let next) in other.entries.lazy.map(\.body) { view = next }
    }

    /// Returns the commands after `fork` that are neither in another branch nor merged into it.
    mutating func discard(after fork: UInt64, for other: DiscardTracker.Branch) -> [DiscardedEntry]
    {
        var tracker: DiscardTracker = discards
        defer { discards = tracker }
        return tracker.discard(after: fork, of: self, for: other)
    }

    private var newestView: View? {
        for entry in chain.entries.reversed() {
            if case .view(let view) = entry.body { return view }
        }
        return replica.view
    }

    // MARK: Applying

    mutating func commit(through index: UInt64) {
        require(index > commit && index <= head, "cannot commit through \(index)")
        commit = index
    }

    /// Stops showing a lost branch once the view has committed, and returns whether it did.
    mutating func revealCommittedView() -> Bool {
        guard showsLostBranch, isViewCommitted else { return false }
        displayed = nil
        return true
    }

    /// Applies the next committed entry, if there is one.
    mutating func applyNext() -> (entry: Entry, effect: Replica.Effect)? {
        guard replica.applied.index < commit, let entry = chain[replica.applied.index + 1] else {
            if replica.estranged.isEmpty, !checkpoints.isEmpty { checkpoints.removeAll() }
            return nil
        }
        let isFork: Bool =
            if case .view(let next) = entry.body { replica.losesMembers(next) } else { false }
        if isFork { checkpoints.append(replica) }
        let effect: Replica.Effect = replica.apply(entry, within: retention) {
            verifier.isGenuine($0)
        }
        if isFork { checkpoints.trim(to: retention.checkpoints, for: replica) }
        releaseMergedBranch()
        return (entry, effect)
    }

    /// Returns the discarded first run of a command whose second run had another result.
    mutating func settle(_ command: Command, result: [UInt8]) -> DiscardedEntry? {
        discards.settle(command, result: result, machine: replica.machine)
    }

    /// Drops old entries if the log is large; `slowest` returns the last index that all followers hold.
    mutating func compact(_ limits: ConsensusConfiguration, slowest: () -> UInt64) {
        guard
            chain.entries.count > limits.compactionEntries
                || chain.byteCount > limits.compactionBytes
        else { return }
        var last: UInt64 = replica.applied.index
        if chain.byteCount < limits.laggardBytes {
            last = min(last, slowest(), servedIndex ?? .max, writer?.neededIndex ?? .max)
            var step: Int = chain.entries.count / 4
            if chain.byteCount < limits.logBytesMaximum {
                last = min(last, checkpoints.first?.applied.index ?? .max)
                last -= min(last, UInt64(limits.keptEntries))
                step = 256
            }
            // Large steps spread the cost of moving the array.
            guard last > chain.base.index &+ UInt64(step) else { return }
        }
        chain.compact(through: last)
    }

    // MARK: Storage

    var isHalted: Bool { writer?.isFailing == true }
    var isDiskFast: Bool { writer?.isFast == true }
    var isPromiseStored: Bool { writer?.storedPromise ?? promised == promised }
    var storedHead: UInt64 { writer?.storedHead(of: chain) ?? head }
    /// Whether the disk still lacks the snapshot that this log continues.
    var isStoringSnapshot: Bool { storedHead < chain.base.index }
    var writeDeadline: Instant? { writer?.deadline }

    /// Whether the view's entry is on disk, with the merge entry that may follow it.
    var isViewStored: Bool {
        guard let start = view?.start.index, writer != nil else { return true }
        if case .merge? = chain[start + 1]?.body { return storedHead > start }
        return storedHead >= start
    }

    func diskDelay(now: Instant) -> Duration { writer?.delay(now: now) ?? .zero }

    /// Returns whether the disk has just turned out to hang.
    mutating func detectHang(now: Instant) -> Bool { writer?.detectHang(now: now) == true }

    mutating func resume(now: Instant) { writer?.resume(now: now) }

    mutating func recover(_ state: RecoveredState) {
        precondition(state.kind == owner.kind, "a process recovers only its own store")
        start(genesis: state.header.genesis, policy: state.header.genesisPolicy)
        (chain, replica, checkpoints) = (state.log, state.replica, state.checkpoints)
        commit = max(state.header.commit, replica.applied.index)
        view = newestView
        promised = state.header.promised
        writer = LogWriter(state, limits: retention)
        (isStale, recoveredPromise) = (state.header.isStale, promised)
        pendingBranch = state.header.pendingBranch
        releaseMergedBranch()
    }

    /// Returns the view's epoch if it lists an earlier process with the same store, or else zero.
    func epoch(listingPredecessorOf process: ProcessID) -> Epoch {
        let isListed: Bool? = view?.members.contains {
            $0.process.voter == process.voter && $0.process != process
        }
        return isListed == true ? epoch : .zero
    }

    /// Takes a peer's word that a predecessor was in a view, which it must have promised and stored.
    mutating func recall(_ epoch: Epoch) {
        if let recoveredPromise, epoch > recoveredPromise { isStale = true }
    }

    /// Returns the write that brings the disk up to date, if one is due.
    mutating func nextWrite(now: Instant) -> StorageWrite? {
        guard let genesis, var writer = writer.take() else { return nil }
        defer { self.writer = writer }
        let header: StorageHeader = StorageHeader(
            incarnation: owner.incarnation,
            genesisPolicy: genesisPolicy,
            genesis: genesis,
            promised: promised,
            commit: commit,
            headHash: chain.headHash,
            pendingBranch: pendingBranch,
            isStale: isStale
        )
        return writer.nextWrite(
            header,
            log: chain,
            isViewCommitted: isViewCommitted,
            replicas: { checkpoints + [replica] },
            digest: digest,
            now: now
        )
    }

    /// Returns `false` if the write is not the one in flight.
    mutating func finishWrite(_ id: UInt64, _ outcome: StorageWrite.Outcome, now: Instant) -> Bool {
        writer?.finish(id, outcome, now: now) == true
    }
}
