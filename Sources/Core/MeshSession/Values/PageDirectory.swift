import MeshWire

/// The pages of a table in the order of their keys.
///
/// It has two levels, because observers hold earlier copies of the table, and a write would
/// otherwise copy a reference to every page.
struct PageDirectory: RandomAccessCollection, Sendable {
    private struct Section: Sendable {
        /// The number of pages in earlier sections.
        var start: Int
        /// Never empty.
        var pages: [StampedPage]
        var ephemeralCount: Int

        init(start: Int, pages: [StampedPage]) {
            self.start = start
            self.pages = pages
            ephemeralCount = pages.reduce(0) { $0 + $1.page.totals.ephemeralCount }
        }
    }

    /// A section with more pages is split in two.
    private static let sectionLimit: Int = 96

    private var sections: [Section] = []
    private(set) var totals: ValueTotals = .zero

    var startIndex: Int { 0 }
    var endIndex: Int { sections.last.map { $0.start + $0.pages.count } ?? 0 }

    var withEphemeralValues: [StampedPage] {
        guard totals.ephemeralCount > 0 else { return [] }
        return sections.filter { $0.ephemeralCount > 0 }.flatMap(\.pages).filter {
            $0.page.totals.ephemeralCount > 0
        }
    }

    subscript(index: Int) -> StampedPage {
        get {
            let section: Int = section(of: index)
            return sections[section].pages[index - sections[section].start]
        }
        set {
            let section: Int = section(of: index)
            let old: StampedPage = exchange(
                &sections[section].pages[index - sections[section].start],
                with: newValue
            )
            add(newValue.page.totals - old.page.totals, to: section)
        }
    }

    /// Returns the index of the page in which a key is or would be; zero if there is none.
    func index(forKey key: ArraySlice<UInt8>) -> Int {
        let next: Int = sections.partitionPoint {
            key.lexicographicallyPrecedes($0.pages[0].page.key(at: 0))
        }
        guard next > 0 else { return 0 }
        let section: Section = sections[next - 1]
        return section.start
            + section.pages.partitionPoint { key.lexicographicallyPrecedes($0.page.key(at: 0)) } - 1
    }

    mutating func replace(_ range: Range<Int>, with pages: [StampedPage]) {
        for (index, page) in zip(range, pages) { self[index] = page }
        for index in range.dropFirst(pages.count).reversed() { remove(at: index) }
        for offset in pages.indices.dropFirst(range.count) {
            insert(pages[offset], at: range.lowerBound + offset)
        }
    }

    private mutating func insert(_ page: StampedPage, at index: Int) {
        if sections.isEmpty { sections = [Section(start: 0, pages: [])] }
        let section: Int = section(of: index)
        sections[section].pages.insert(page, at: index - sections[section].start)
        add(page.page.totals, to: section)
        for later in sections.indices.dropFirst(section + 1) { sections[later].start += 1 }
        guard sections[section].pages.count > Self.sectionLimit else { return }
        let full: Section = sections[section]
        let half: Int = full.pages.count / 2
        sections[section] = Section(start: full.start, pages: Array(full.pages[..<half]))
        sections.insert(
            Section(start: full.start + half, pages: Array(full.pages[half...])),
            at: section + 1
        )
    }

    private mutating func remove(at index: Int) {
        let section: Int = section(of: index)
        let removed: StampedPage = sections[section].pages.remove(
            at: index - sections[section].start
        )
        add(.zero - removed.page.totals, to: section)
        for later in sections.indices.dropFirst(section + 1) { sections[later].start -= 1 }
        if sections[section].pages.isEmpty { sections.remove(at: section) }
    }

    private mutating func add(_ growth: ValueTotals, to section: Int) {
        totals += growth
        sections[section].ephemeralCount += growth.ephemeralCount
    }

    private func section(of index: Int) -> Int { sections.partitionPoint { $0.start > index } - 1 }
}
