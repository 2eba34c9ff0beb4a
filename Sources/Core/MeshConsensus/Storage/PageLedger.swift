import MeshWire

/// Knows which pages a disk holds, and which of them no snapshot needs any more.
struct PageLedger: Sendable {
    private var ids: [Digest: Int] = [:]
    private var garbage: [Int] = []
    /// The pages that were added for a snapshot that is not complete.
    private var unfinished: [Digest] = []
    private var nextID: Int = 0

    var hasGarbage: Bool { !garbage.isEmpty }

    /// Notes a record that was read from the disk; `page` is `nil` if it is damaged.
    mutating func recover(_ page: (any Page)?, id: Int) {
        nextID = max(nextID, id &+ 1)
        if let page, ids[page.digest] == nil { ids[page.digest] = id } else { garbage.append(id) }
    }

    /// Returns the record to write for a page, or `nil` if the disk has it.
    mutating func add(_ page: any Page) -> StoredPage? {
        guard ids[page.digest] == nil else { return nil }
        ids[page.digest] = nextID
        unfinished.append(page.digest)
        defer { nextID &+= 1 }
        return StoredPage(id: nextID, bytes: page.bytes)
    }

    /// Turns all other pages into garbage.
    mutating func keep(only pages: PageSet) {
        // order: the identifiers are sorted below
        for (digest, id) in ids where pages[digest] == nil {
            ids[digest] = nil
            garbage.append(id)
        }
        garbage.sort(by: >)
        unfinished = []
    }

    /// Turns the pages that were added since the last complete snapshot into garbage.
    mutating func discardUnfinished() {
        garbage += exchange(&unfinished, with: []).compactMap { ids.removeValue(forKey: $0) }
    }

    mutating func takeGarbage(limit: Int) -> [Int] {
        defer { garbage.removeLast(min(limit, garbage.count)) }
        return garbage.suffix(limit)
    }
}
