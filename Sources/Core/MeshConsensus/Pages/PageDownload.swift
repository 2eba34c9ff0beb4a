import MeshWire

/// Collects the pages that a state names, and fetches those that this process lacks.
struct PageDownload: Sendable {
    /// The pages of the state that are here.
    private var found: PageSet = PageSet()
    /// Pages that the caller has besides.
    private let spare: PageSet
    /// The pages that were not requested yet, the next one last.
    private var missing: [Digest] = []
    private var requested: [Digest] = []
    private var requestedAt: Instant = .zero
    private(set) var fetchedBytes: Int = 0

    init(reusing pages: PageSet = PageSet()) { spare = pages }

    var isWaiting: Bool { !missing.isEmpty || !requested.isEmpty }
    var hasPages: Bool { !found.isEmpty }

    /// The share of the pages that is here.
    var percent: UInt8 {
        let count: Int = found.all.count
        return UInt8(100 * count / max(count + missing.count + requested.count, 1))
    }

    /// A ``PageLookup`` that also searches the local states, and notes what has to be fetched.
    mutating func lookUp(_ digests: [Digest], _ context: Context) -> [any Page]? {
        if let pages = found.lookUp(digests) { return pages }
        let local: PageSet = PageSet(
            ([context.log.replica] + context.log.checkpoints).flatMap(\.machine.pages)
        )
        var seen: Set<Digest> = []
        for digest in digests.reversed() where found[digest] == nil && seen.insert(digest).inserted
        {
            if let page = local[digest] ?? spare[digest] ?? context.fetchedPages[digest] {
                found.insert(page)
            } else {
                missing.append(digest)
            }
        }
        return found.lookUp(digests)
    }

    /// Takes a page, and returns it if it was awaited.
    mutating func receive(_ bytes: [UInt8], _ context: inout Context) -> (any Page)? {
        guard !requested.isEmpty, found.byteCount < ConsensusLimits.pagedBytes,
            let page = try? context.log.pristine.page(decoding: bytes),
            let index = requested.firstIndex(of: page.digest)
        else { return nil }
        requested.remove(at: index)
        found.insert(page)
        context.fetchedPages.add(page, now: context.now)
        fetchedBytes += bytes.count
        return page
    }

    /// Asks for more pages when half of the window is free, or else now and then as a sign of progress.
    mutating func requestMore(from source: ProcessID, _ context: inout Context) {
        let window: Int = context.log.retention.requestedPages
        guard requested.count <= window / 2 || context.now - requestedAt > Timeout.pageProgress
        else { return }
        let more: [Digest] = missing.suffix(window - requested.count).reversed()
        missing.removeLast(more.count)
        requested += more
        request(more, from: source, &context)
    }

    /// Repeats the requests that have no answer.
    mutating func retry(from source: ProcessID, _ context: inout Context) {
        request(requested, from: source, &context)
    }

    private mutating func request(
        _ digests: [Digest],
        from source: ProcessID,
        _ context: inout Context
    ) {
        requestedAt = context.now
        for start in stride(from: 0, to: digests.count, by: ConsensusLimits.pagesPerRequest) {
            let part: [Digest] = Array(digests[start...].prefix(ConsensusLimits.pagesPerRequest))
            context.send(.pageRequest(part), to: source)
        }
    }
}
