package import MeshWire

/// The contents of a process's disk, as opaque records.
package struct StoredState: Hashable, Sendable {
    /// The promise, the commit index and the checksums; empty in a new store.
    package var header: [UInt8] = []
    /// The bases of possible merges, and last the state that ``entries`` continue.
    package var snapshots: [[UInt8]] = []
    package var entries: [[UInt8]] = []
    /// The pages that the snapshots name, and those of earlier and unfinished ones, by identifier.
    package var pages: [Int: [UInt8]] = [:]
    /// Whether later writes may have been lost, as with a restored backup; it is not stored itself.
    package var mayBeStale: Bool = false

    package init() {}

    package mutating func apply(_ write: StorageWrite) {
        if write.replacesAll { pages = [:] }
        for id in write.droppedPages { pages[id] = nil }
        for page in write.pages { pages[page.id] = page.bytes }
        guard !write.hasOnlyPages else { return }
        header = write.header
        mayBeStale = false
        snapshots = write.snapshots ?? snapshots
        entries = entries.prefix(write.keptEntries) + write.entries
    }
}

/// A ``Page`` on a disk.
package struct StoredPage: Sendable {
    package let id: Int
    package let bytes: [UInt8]
}

/// One transaction on a ``StoredState``; it must be atomic, and synced before it is reported done.
package struct StorageWrite: Sendable {
    package enum Outcome: Sendable {
        case stored
        /// Nothing was changed, as on a full disk, so the same write can be tried again.
        case rolledBack
        /// The disk's contents are uncertain.
        case failed
    }

    /// How long a write may take before its process steps aside.
    package static var timeout: Duration { Timeout.hungWrite }

    package var id: UInt64
    package var header: [UInt8]
    /// Replaces all snapshots, unless it is `nil`.
    package var snapshots: [[UInt8]]?
    /// How many stored entries stay; ``entries`` replace the rest.
    package var keptEntries: Int
    package var entries: [[UInt8]]
    package var pages: [StoredPage] = []
    package var droppedPages: [Int] = []
    /// Whether the write depends on nothing that the disk holds, and drops all its pages.
    package var replacesAll: Bool = false
    /// Whether the promise and the view stay as they are, so that losing this write loses no vote.
    package var staysInView: Bool = false

    package var byteCount: Int {
        // order: a sum
        ((snapshots ?? []) + entries + pages.map(\.bytes)).reduce(header.count) { $0 + $1.count }
    }

    /// Whether the header, the snapshots and the entries stay as they are.
    package var hasOnlyPages: Bool { header.isEmpty }
}

extension StorageWrite {
    package init(header: [UInt8], keptEntries: Int) {
        self.init(id: 0, header: header, keptEntries: keptEntries, entries: [])
    }

    /// Creates the write that turns any store into a copy of `state`.
    package init(replacingAllWith state: StoredState) {
        self.init(id: 0, header: state.header, keptEntries: 0, entries: state.entries)
        snapshots = state.snapshots
        pages = state.pages.sorted { $0.key < $1.key }.map {
            StoredPage(id: $0.key, bytes: $0.value)
        }
        replacesAll = true
    }
}

/// The header record of a ``StoredState``.
///
/// ```
/// version u8 (1; 2 if stale) · incarnation u64 · policy · genesis 32 · promised 16 · commit u64 · head hash 32
/// digest of the snapshots 32 · pending branch blob · digest of all the above 32
/// ```
struct StorageHeader: Sendable {
    var incarnation: UInt64
    var genesisPolicy: PartitionPolicy
    var genesis: Digest
    var promised: Epoch
    var commit: UInt64
    var headHash: Digest
    var snapshots: Digest = .zero
    var pendingBranch: Message.Branch?
    /// Whether the process may have forgotten something, and has not caught up since.
    var isStale: Bool = false

    func encoded(digest: ([UInt8]) -> Digest) -> [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: 192)
        writer.put(UInt8(isStale ? 2 : 1), incarnation, genesisPolicy, genesis, promised, commit)
        writer.put(headHash, snapshots)
        let blank: MessageHeader = MessageHeader(sender: 0, receiver: 0, epoch: .zero, roomTag: 0)
        writer.writeBlob(pendingBranch.map { Message.branch($0).encoded(blank) } ?? [])
        writer.write(digest(writer.bytes))
        return writer.bytes
    }
}

extension StorageHeader {
    init(decoding bytes: [UInt8], digest: ([UInt8]) -> Digest) throws(WireError) {
        let body: [UInt8] = bytes.dropLast(32)
        guard digest(body).bytes == bytes.suffix(32) else { throw .invalid(at: body.count) }
        var reader: ByteReader = ByteReader(body.raw)
        let version: UInt8 = try reader.read()
        guard version == 1 || version == 2 else { throw .unknownType(version, at: 0) }
        isStale = version == 2
        incarnation = try reader.take()
        genesisPolicy = try reader.take()
        genesis = try reader.take()
        (promised, commit) = try (reader.take(), reader.take())
        (headHash, snapshots) = try (reader.take(), reader.take())
        let branch: [UInt8] = try reader.readBlob(limit: body.count)
        if !branch.isEmpty, case .branch(let pending) = try Message.decode(branch.raw).1 {
            pendingBranch = pending
        }
        try reader.finish()
    }
}

/// A ``StoredState`` that was decoded and found intact.
package struct RecoveredState: Sendable {
    let header: StorageHeader
    let checkpoints: [Replica]
    let replica: Replica
    let log: Log
    let snapshotBytes: Int
    let storedPages: PageLedger

    /// The kind that the recovering process must have, so that it inherits the stored vote.
    package var kind: ProcessKind { ProcessKind(incarnation: header.incarnation) }

    /// Returns the state that all entries lead to, or those known as committed; checks no signatures.
    package func machine(committedOnly: Bool) -> any StateMachine {
        var replica: Replica = replica
        for entry in log.entries where !committedOnly || entry.position.index <= header.commit {
            _ = replica.apply(entry) { _ in true }
        }
        return replica.machine
    }
}

extension RecoveredState {
    /// Throws if any record is damaged or missing; `machine` is pristine.
    package init(
        _ stored: StoredState,
        machine: any StateMachine,
        digest: ([UInt8]) -> Digest
    ) throws(WireError) {
        var header: StorageHeader = try StorageHeader(decoding: stored.header, digest: digest)
        header.isStale = header.isStale || stored.mayBeStale
        guard digest(Array(stored.snapshots.joined())) == header.snapshots else {
            throw .invalid(at: 0)
        }
        var pages: PageSet = PageSet()
        var ledger: PageLedger = PageLedger()
        for (id, bytes) in stored.pages.sorted(by: { $0.key < $1.key }) {
            let page: (any Page)? = try? machine.page(decoding: bytes)
            if let page { pages.insert(page) }
            ledger.recover(page, id: id)
        }
        if let branch = header.pendingBranch, !pages.isEmpty {
            header.pendingBranch?.pages = try HandedBranch(
                branch,
                pristine: machine,
                pages: pages.lookUp
            ).pages
        }
        var replicas: [Replica] = []
        for bytes in stored.snapshots {
            replicas.append(
                try Replica(
                    restoring: bytes,
                    machine: machine,
                    genesis: header.genesis,
                    pages: pages.lookUp
                )
            )
        }
        guard let replica = replicas.popLast() else { throw .truncated(at: 0) }
        var log: Log = Log(base: replica.applied, hash: replica.appliedHash)
        for bytes in stored.entries {
            let entry: Entry = try Entry(decoding: bytes)
            guard log.accepts(entry) else { throw .invalid(at: 0) }
            log.append(entry, digest: digest)
        }
        guard log.headHash == header.headHash, header.commit <= log.head else {
            throw .invalid(at: 0)
        }
        (self.header, checkpoints, self.replica, self.log) = (header, replicas, replica, log)
        let named: [any Page] = replica.machine.pages
        snapshotBytes =
            stored.snapshots.reduce(0) { $0 + $1.count } + named.reduce(0) { $0 + $1.bytes.count }
        storedPages = ledger
    }
}
