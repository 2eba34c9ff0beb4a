import MeshWire

/// Keeps a durable process's disk up to date with its log and its promise.
///
/// One write is in flight at a time, and the next takes all that changed meanwhile (group commit).
/// The pages of a snapshot accompany as many writes as they need.
struct LogWriter: Sendable {
    /// The contents of the disk as of one write.
    private struct Mark: Equatable, Sendable {
        var head: UInt64 = 0
        var headHash: Digest = .zero
        var promised: Epoch = .zero
        var isViewCommitted: Bool = false
        var pendingBranch: Position?
        var isStale: Bool = false
    }

    /// The signatures that a restart may have to verify; they take about a second.
    private static let signatureLimit: Int = 8192

    private let limits: RetentionLimits
    /// When to try again; `nil` unless the last write failed.
    private var retryAt: Instant?
    /// Whether the write in flight has taken too long.
    private var isHung: Bool = false
    /// Whether this process was paused during the write in flight, which may have hung meanwhile.
    private var wasPaused: Bool = false
    /// Whether the last write took less time than a leader waits before it resends entries.
    private(set) var isFast: Bool = false
    private var synced: Mark = Mark()
    /// The commit index of the last write, and when a higher one is written if nothing else is.
    private var writtenCommit: UInt64 = 0
    private var commitDue: Instant?
    private var inFlight: (write: StorageWrite, mark: Mark, start: Instant)?
    /// The write that is tried again as it is, because it has changed nothing.
    private var rolledBack: (write: StorageWrite, mark: Mark)?
    /// The index of the stored snapshot, and the chain's hashes from there on; empty if unknown.
    private var base: UInt64 = 0
    private var hashes: [Digest] = []
    private var snapshots: Digest = .zero
    /// The bytes of the entries since the last snapshot, and the least at which the next one is due.
    private var logBytes: Int = 0
    private var logLimit: Int = 0
    private var signaturesSinceSnapshot: Int = 0
    private var snapshot: PendingSnapshot?
    /// `nil` while the disk's contents are unknown.
    private var pages: PageLedger?
    /// The end of the last pending branch whose pages went into a snapshot.
    private var pagedBranch: Position?
    private var latency: WriteLatency = WriteLatency()

    var isFailing: Bool { isHung || retryAt != nil }
    var storedPromise: Epoch { synced.promised }

    /// The entry after which the log must keep all, because the disk will need them.
    var neededIndex: UInt64 {
        min(snapshot?.index ?? .max, hashes.isEmpty ? .max : base + UInt64(hashes.count - 1))
    }

    init(limits: RetentionLimits) { self.limits = limits }

    init(_ state: RecoveredState, limits: RetentionLimits) {
        self.limits = limits
        pages = state.storedPages
        pagedBranch = state.header.pendingBranch?.head
        let promised: Epoch = state.header.promised
        synced = Mark(head: state.log.head, headHash: state.log.headHash, promised: promised)
        writtenCommit = state.header.commit
        base = state.log.base.index
        hashes = [state.log.baseHash] + state.log.entries.map(\.hash)
        snapshots = state.header.snapshots
        logBytes = state.log.byteCount
        logLimit = max(limits.snapshotSpacing, state.snapshotBytes)
        signaturesSinceSnapshot = state.log.entries.count(where: \.startsBatch)
    }

    /// The index up to which `log` is known to be on disk.
    func storedHead(of log: Log) -> UInt64 {
        log.holds(synced.head, synced.headHash) ? synced.head : 0
    }

    /// How long a write has recently taken; zero for a fast disk.
    func delay(now: Instant) -> Duration {
        let pending: Duration = inFlight.map { now - $0.start } ?? .zero
        let delay: Duration = max(latency.estimate(now: now), pending)
        return delay < Timeout.slowWrite ? .zero : min(delay, Timeout.slowestWrite)
    }

    /// Returns `true` once for a write that does not end.
    mutating func detectHang(now: Instant) -> Bool {
        guard !isHung, let start = inFlight?.start, now - start >= Timeout.hungWrite else {
            return false
        }
        isHung = true
        return true
    }

    /// Keeps a pause of this process from counting as the disk's delay.
    mutating func resume(now: Instant) {
        inFlight?.start = now
        wasPaused = inFlight != nil
    }

    /// Returns the next write, if one is due; `replicas` ends with the applied state.
    mutating func nextWrite(
        _ header: StorageHeader,
        log: Log,
        isViewCommitted: Bool,
        replicas: () -> [Replica],
        digest: ([UInt8]) -> Digest,
        now: Instant
    ) -> StorageWrite? {
        let mark: Mark = Mark(
            head: log.head,
            headHash: log.headHash,
            promised: header.promised,
            isViewCommitted: isViewCommitted,
            pendingBranch: header.pendingBranch?.head,
            isStale: header.isStale
        )
        // Safety needs no commit index on disk, but a node that restarts alone shows only what it covers.
        if header.commit != writtenCommit, commitDue == nil {
            commitDue = now + Timeout.commitWrite
        }
        let isDue: Bool =
            mark != synced || commitDue ?? .distantFuture <= now || snapshot != nil
            || pages?.hasGarbage == true
        guard inFlight == nil, retryAt.map({ $0 <= now }) ?? isDue else { return nil }
        if let (write, mark) = rolledBack.take() {
            inFlight = (write, mark, now)
            return write
        }
        forgetOutdated(in: log, pendingBranch: header.pendingBranch)
        // The entries before a view that has not committed may be many, and would be written again.
        if snapshot == nil, hashes.isEmpty || isViewCommitted && isLong(beside: replicas) {
            snapshot = PendingSnapshot(
                of: replicas(),
                pendingBranch: header.pendingBranch,
                genesis: header.genesis
            )
        }
        var write: StorageWrite = continueSnapshot(digest: digest)
        if hashes.isEmpty {
            assert(!write.pages.isEmpty && !write.replacesAll)
            write.id = SipHash.hash(write.pages[0].bytes)
            inFlight = (write, synced, now)
            return write
        }
        writtenCommit = header.commit
        commitDue = nil
        write.keptEntries = hashes.count - 1
        write.staysInView =
            mark.promised == synced.promised && mark.isViewCommitted == synced.isViewCommitted
        while let entry = log[base + UInt64(hashes.count)] {
            if case .view = entry.body { write.staysInView = false }
            write.entries.append(entry.bytes)
            hashes.append(entry.hash)
            guard write.snapshots == nil else { continue }
            logBytes += entry.bytes.count
            if entry.startsBatch { signaturesSinceSnapshot += 1 }
        }
        var header: StorageHeader = header
        header.snapshots = snapshots
        write.header = header.encoded(digest: digest)
        write.id = SipHash.hash(write.header.suffix(32))
        inFlight = (write, mark, now)
        return write
    }

    /// Returns whether the log is worth replacing with a snapshot.
    private mutating func isLong(beside replicas: () -> [Replica]) -> Bool {
        guard signaturesSinceSnapshot <= Self.signatureLimit else { return true }
        guard logBytes > logLimit else { return false }
        // While the state grows as fast as the log, as in an import, a snapshot would only write it all again.
        logLimit = max(logLimit, replicas().last?.machine.transferBytes ?? 0)
        return logBytes > logLimit
    }

    /// Forgets the stored entries and the pending snapshot, as far as the log has left them behind.
    private mutating func forgetOutdated(in log: Log, pendingBranch: Message.Branch?) {
        if storedHead(of: log) == 0 {
            synced.head = 0
            synced.headHash = .zero
        }
        while let last = hashes.last, !log.holds(base + UInt64(hashes.count - 1), last) {
            hashes.removeLast()
        }
        if let pending = snapshot, !log.holds(pending.index, pending.hash) { snapshot = nil }
        // A header must not name a branch before the branch's pages are on the disk.
        let branch: Position? = pendingBranch?.pages.isEmpty == false ? pendingBranch?.head : nil
        if exchange(&pagedBranch, with: branch) != branch, branch != nil {
            hashes = []
            snapshot = nil
        }
    }

    /// Starts a write with the next pages, and with the snapshot itself once none is missing.
    private mutating func continueSnapshot(digest: ([UInt8]) -> Digest) -> StorageWrite {
        var write: StorageWrite = StorageWrite(id: 0, header: [], keptEntries: 0, entries: [])
        write.replacesAll = pages == nil
        var disk: PageLedger = pages.take() ?? PageLedger()
        defer { pages = disk }
        write.droppedPages = disk.takeGarbage(limit: 1 + limits.storedPageBytes / limits.pageBytes)
        guard var pending = snapshot.take() else { return write }
        // Larger parts are better while no entry can be stored anyway.
        let budget: Int =
            write.replacesAll ? .max : limits.storedPageBytes * (hashes.isEmpty ? 8 : 1)
        write.pages = pending.takePages(budget: budget, for: &disk)
        guard !pending.hasUnwrittenPages else {
            snapshot = pending
            return write
        }
        let roots: [UInt8] = pending.roots.reduce(into: []) { $0 += $1 }
        write.snapshots = pending.roots
        base = pending.index
        hashes = [pending.hash]
        snapshots = digest(roots)
        logBytes = 0
        logLimit = max(limits.snapshotSpacing, roots.count + pending.pages.byteCount)
        signaturesSinceSnapshot = 0
        disk.keep(only: pending.pages)
        return write
    }

    /// When the write in flight counts as hung, or the next one is due without a change of the log.
    var deadline: Instant? {
        guard let start = inFlight?.start else { return retryAt ?? commitDue }
        return isHung ? nil : start + Timeout.hungWrite
    }

    /// Returns `false` if the write is not the one in flight.
    mutating func finish(_ id: UInt64, _ outcome: StorageWrite.Outcome, now: Instant) -> Bool {
        guard let (write, mark, start) = inFlight, write.id == id else { return false }
        (inFlight, isFast) = (nil, now - start < Timeout.fastWrite)
        // A hang says nothing about the next write.
        if !isHung, !wasPaused { latency.record(now - start, now: now) }
        (isHung, wasPaused) = (false, false)
        // A disk that takes part of a large write must not be worn out by the attempts.
        retryAt =
            outcome == .stored
            ? nil
            : now + Timeout.writeRetry
                + min(Timeout.retriedByte * write.byteCount, Timeout.longestWriteRetry)
        switch outcome {
        case .stored: synced = mark
        case .rolledBack: rolledBack = (postponingSnapshot(write), mark)
        case .failed:
            // The retry replaces all of the disk's contents.
            hashes = []
            snapshot = nil
            pages = nil
        }
        return true
    }

    /// Returns a write without the pages of a snapshot that only shortens the log, and gives that snapshot up.
    ///
    /// A full disk may have space for many entries, but not for a second copy of the state.
    private mutating func postponingSnapshot(_ write: StorageWrite) -> StorageWrite {
        guard !write.hasOnlyPages, let pending = snapshot.take() else { return write }
        assert(write.snapshots == nil && !write.replacesAll)
        pages?.discardUnfinished()
        logBytes = 0
        logLimit = max(limits.snapshotSpacing, pending.pages.byteCount)
        signaturesSinceSnapshot = 0
        var entries: StorageWrite = write
        entries.pages = []
        return entries
    }
}

extension Entry {
    /// Whether it has a command with a signature of its own, or the first command of a batch.
    fileprivate var startsBatch: Bool { command.map { $0.proof?.isFirst ?? true } ?? false }
}
