import MeshWire

/// The pages that downloads have fetched, so that an attempt which an outage has ended is not repeated.
struct PageCache: Sendable {
    private var pages: PageSet = PageSet()
    private var filledAt: Instant = .zero

    subscript(digest: Digest) -> (any Page)? { pages[digest] }

    mutating func add(_ page: any Page, now: Instant) {
        if pages.byteCount >= ConsensusLimits.pagedBytes / 4 { pages = PageSet() }
        pages.insert(page)
        filledAt = now
    }

    mutating func expire(now: Instant) {
        if !pages.isEmpty, now - filledAt > Timeout.cachedPages { pages = PageSet() }
    }
}
