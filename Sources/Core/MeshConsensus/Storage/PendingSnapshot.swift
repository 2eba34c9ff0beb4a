import MeshWire

/// A snapshot on its way to the disk, which keeps the previous one until all pages of this one are there.
struct PendingSnapshot: Sendable {
    /// The last entry that it contains, and the chain's hash there.
    let index: UInt64
    let hash: Digest
    /// The checkpoints, and last the applied state.
    let roots: [[UInt8]]
    /// The pages of all of them, and those of a branch that waits for its merge.
    let pages: PageSet
    private var nextPage: Int = 0

    /// `replicas` ends with the applied state.
    init(of replicas: [Replica], pendingBranch: Message.Branch?, genesis: Digest) {
        guard let last = replicas.last else { preconditionFailure("there is an applied state") }
        index = last.applied.index
        hash = last.appliedHash
        roots = replicas.map { $0.snapshot(genesis: genesis) }
        pages = PageSet(replicas.flatMap(\.machine.pages) + (pendingBranch?.pages.all ?? []))
    }

    var hasUnwrittenPages: Bool { nextPage < pages.all.count }

    /// Returns the next pages that the disk lacks, until they have `budget` bytes.
    mutating func takePages(budget: Int, for disk: inout PageLedger) -> [StoredPage] {
        var taken: [StoredPage] = []
        var byteCount: Int = 0
        while hasUnwrittenPages, byteCount < budget {
            if let page = disk.add(pages.all[nextPage]) {
                taken.append(page)
                byteCount += page.bytes.count
            }
            nextPage += 1
        }
        return taken
    }
}
