import MeshWire

/// Cuts a merged table where one of its sources is cut, so that a replica with the source already has those pages.
struct PageReuse: Sendable {
    private let pages: PageDirectory
    private var next: Int = 0

    init(of source: ValueTable) { pages = source.directory }

    /// Returns whether all pages were tried; the table's pages in `known` need no transfer, and stay.
    mutating func advance(
        in table: inout ValueTable,
        keeping known: Set<Digest>,
        budget: inout MergeBudget,
        _ paging: Paging
    ) -> Bool {
        while next < pages.count, !budget.isSpent {
            table.reuse(pages[next], keeping: known, paging)
            budget.spend(bytes: pages[next].page.bytes.count)
            next += 1
        }
        return next == pages.count
    }
}
