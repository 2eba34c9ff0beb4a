/// The keys whose values differ between two tables, in order; pages that both have are skipped.
package struct ValueDifference: Sequence, IteratorProtocol, Sendable {
    package struct Change: Sendable {
        package let key: String
        package let old: StoredValue?
        package let new: StoredValue?

        var byteCount: Int { (old?.content.byteCount ?? 0) + (new?.content.byteCount ?? 0) }
    }

    private struct Cursor: Sendable {
        private let directory: PageDirectory
        private let prefix: ArraySlice<UInt8>
        private var pageIndex: Int
        /// `nil` at the end of the table or of the prefix.
        private(set) var page: StampedPage?
        private(set) var index: Int = 0

        init(_ table: ValueTable, prefix: ArraySlice<UInt8>) {
            directory = table.directory
            self.prefix = prefix
            pageIndex = directory.index(forKey: prefix)
            page = directory.isEmpty ? nil : directory[pageIndex]
            advance(by: page?.page.lowerBound(of: prefix) ?? 0)
        }

        var record: ValueRecord? { page?[index] }

        /// Moves within the page, or to the start of the next one.
        mutating func advance(by count: Int) {
            index += count
            if index == page?.page.count {
                pageIndex += 1
                index = 0
                page = pageIndex < directory.count ? directory[pageIndex] : nil
            }
            if !prefix.isEmpty, page?.page.key(at: index).starts(with: prefix) == false {
                page = nil
            }
        }
    }

    private var old: Cursor
    private var new: Cursor

    package init(from old: ValueTable, to new: ValueTable, prefix: String = "") {
        self.old = Cursor(old, prefix: ArraySlice(prefix.utf8))
        self.new = Cursor(new, prefix: ArraySlice(prefix.utf8))
    }

    var isEmpty: Bool { !contains { _ in true } }

    package mutating func next() -> Change? {
        while let left = old.page, let right = new.page {
            if old.index == new.index, left.isSame(as: right) {
                let rest: Int = left.page.count - old.index
                old.advance(by: rest)
                new.advance(by: rest)
                continue
            }
            let before: ValueRecord = left[old.index]
            let after: ValueRecord = right[new.index]
            if before.key != after.key {
                let isRemoved: Bool = before.key.lexicographicallyPrecedes(after.key)
                return take(isRemoved ? before : nil, isRemoved ? nil : after)
            }
            guard before.isSame(as: after) else { return take(before, after) }
            old.advance(by: 1)
            new.advance(by: 1)
        }
        return take(old.record, new.record)
    }

    private mutating func take(_ before: ValueRecord?, _ after: ValueRecord?) -> Change? {
        let left: ValueTable.Entry? = before?.entry
        let right: ValueTable.Entry? = after?.entry
        if left != nil { old.advance(by: 1) }
        if right != nil { new.advance(by: 1) }
        return (left ?? right).map { Change(key: $0.key, old: left?.value, new: right?.value) }
    }
}
