import MeshWire

/// Brings other processes up to date, with entries if their logs allow that, and else with a snapshot.
struct SnapshotServer: Sendable {
    /// The most chunks that one request gets.
    private static let chunkLimit: UInt8 = 16
    /// The most entries that are sent unasked behind an INSTALL.
    private static let pushLimit: UInt64 = 256

    private var snapshot: (manifest: Message.Manifest, bytes: [UInt8])?
    private var pages: PageSet = PageSet()
    private var usedAt: Instant = .zero

    /// Answers a JOIN with the best of its heads that this log holds, or with a snapshot.
    mutating func offer(for join: Message.Join, to process: ProcessID, _ context: inout Context) {
        let held: [Message.Head] = join.heads.filter { context.log.chain.holds($0.index, $0.hash) }
        guard let index = held.map(\.index).max() else {
            return offerSnapshot(to: process, &context)
        }
        let genesis: Digest = context.log.genesis ?? .zero
        context.send(.offer(.delta(genesis: genesis, index: index)), to: process)
    }

    /// Answers a learner; one that names a single head gets its entries without another round trip.
    mutating func teach(_ join: Message.Join, to process: ProcessID, _ context: inout Context) {
        offer(for: join, to: process, &context)
        guard join.heads.count == 1, let head = join.heads.first else { return }
        Self.sendEntries(after: head, through: context.log.head, to: process, &context)
    }

    /// Answers a process that previews the log, and returns whether it lacks little.
    mutating func preview(
        _ join: Message.Join,
        to process: ProcessID,
        _ context: inout Context
    ) -> Bool {
        let held: [Message.Head] = join.heads.filter { context.log.chain.holds($0.index, $0.hash) }
        guard let index = held.map(\.index).max() else {
            offerSnapshot(to: process, &context)
            return false
        }
        // Staged pages are mostly the process's own, which it finds by their digests in a snapshot.
        let lacking: ArraySlice<Entry> = context.log.chain.entries(after: index)
        let staged: [Entry] = lacking.filter { $0.body == .page }
        let slack: Int = 4 * context.log.retention.bulkBytes
        if staged.byteCount > slack
            || lacking.byteCount > slack
                && lacking.byteCount > context.log.replica.machine.transferBytes
        {
            let first: UInt64 = max(index + 1, staged.last?.position.index ?? 0)
            if first <= context.log.replica.applied.index {
                offerSnapshot(to: process, from: first, &context)
                return false
            }
        }
        usedAt = context.now
        context.log.servedIndex = min(context.log.servedIndex ?? index, index)
        teach(join, to: process, &context)
        return join.heads.count == 1 && context.log.isNearHead(index)
    }

    /// Sends promisers the entries that they lack before a new view, which saves a round trip.
    func push(before view: View, promises: TagMap<Message.Promise>, _ context: inout Context) {
        let last: UInt64 = view.start.index - 1
        for (tag, promise) in zip(promises.tags, promises.values) where tag != context.me.tag {
            guard let process = view.member(tag: tag)?.process,
                last <= promise.head.index + Self.pushLimit
            else { continue }
            let head: Message.Head = Message.Head(index: promise.head.index, hash: promise.headHash)
            Self.sendEntries(after: head, through: last, to: process, &context)
        }
    }

    mutating func receiveFetch(
        after head: Message.Head,
        from process: ProcessID,
        _ context: inout Context
    ) {
        guard context.log.chain.holds(head.index, head.hash) else {
            return offerSnapshot(to: process, &context)
        }
        Self.sendEntries(after: head, through: context.log.head, to: process, &context)
    }

    mutating func receive(
        _ request: Message.ChunkRequest,
        from process: ProcessID,
        _ context: inout Context
    ) {
        guard let (manifest, bytes) = snapshot, manifest.position == request.position else {
            return offerSnapshot(to: process, &context)
        }
        usedAt = context.now
        let (size, first): (Int, Int) = (Int(manifest.chunkBytes), Int(request.first))
        for index in first..<first + Int(min(request.count, Self.chunkLimit))
        where index * size < bytes.count {
            let part: [UInt8] = Array(bytes[(index * size)...].prefix(size))
            context.send(
                .chunk(.init(position: request.position, index: UInt32(index), bytes: part)),
                to: process
            )
        }
    }

    /// Sends pages of the snapshot or of one of `branches`, and offers a snapshot if some are gone.
    mutating func receive(
        _ digests: [Digest],
        from process: ProcessID,
        branches: [Message.Branch],
        _ context: inout Context
    ) {
        usedAt = context.now
        for digest in digests {
            guard let page = pages[digest] ?? branches.compactMap({ $0.pages[digest] }).first else {
                return offerSnapshot(to: process, &context)
            }
            context.send(.page(page.bytes), to: process)
        }
    }

    /// Releases the pages and the entries that nobody has asked for lately.
    mutating func tick(_ context: inout Context) {
        guard !pages.isEmpty || context.log.servedIndex != nil,
            context.now - usedAt >= Timeout.snapshotLifetime
        else { return }
        self = SnapshotServer()
        context.log.servedIndex = nil
    }

    /// Offers the last snapshot while it is in use, is part of this log and contains `first`, or else a new one.
    private mutating func offerSnapshot(
        to process: ProcessID,
        from first: UInt64 = 0,
        _ context: inout Context
    ) {
        if let manifest = snapshot?.manifest, manifest.position.index >= first,
            context.now - usedAt < Timeout.snapshotLifetime,
            context.log.chain.holds(manifest.position.index, manifest.hash)
        {
            return context.send(.offer(.manifest(manifest)), to: process)
        }
        let genesis: Digest = context.log.genesis ?? .zero
        let bytes: [UInt8] = context.log.replica.snapshot(genesis: genesis)
        let manifest: Message.Manifest = Message.Manifest(
            genesis: genesis,
            genesisPolicy: context.log.genesisPolicy,
            position: context.log.replica.applied,
            hash: context.log.replica.appliedHash,
            byteCount: UInt32(clamping: bytes.count),
            chunkBytes: UInt32(context.configuration.chunkBytes),
            digest: context.log.digest(bytes)
        )
        (snapshot, usedAt) = ((manifest, bytes), context.now)
        pages = PageSet(context.log.replica.machine.pages)
        context.log.servedIndex = pages.isEmpty ? nil : manifest.position.index
        context.statistics.snapshotsServed += 1
        context.send(.offer(.manifest(manifest)), to: process)
    }

    private static func sendEntries(
        after head: Message.Head,
        through last: UInt64,
        to process: ProcessID,
        _ context: inout Context
    ) {
        guard head.index < last, context.log.chain.holds(head.index, head.hash) else { return }
        let (first, viewSince): (UInt64, Instant) = (head.index + 1, context.log.viewSince)
        let mayServe: Bool? = context.updateLink(process.tag) {
            $0.mayServe(from: first, viewSince: viewSince, now: $1)
        }
        guard mayServe != false,
            let batch = context.log.batch(first...last, budget: ConsensusLimits.entriesBytes)
        else { return }
        context.send(.entries(batch), to: process)
    }
}
