import MeshWire

/// The values of a session, sorted by the bytes of their keys.
///
/// Keys are compared as bytes: Unicode's tables grow from version to version and may not decide
/// what is replicated. The entries are kept in pages, because observers hold earlier copies of the
/// table, and a write would otherwise copy all of it.
package struct ValueTable: Hashable, Sendable {
    /// One key and its value.
    package struct Entry: Hashable, Sendable {
        package let key: String
        package internal(set) var value: StoredValue
    }

    /// Where a key is, or where it would be inserted.
    private struct Place {
        let page: Int
        let index: Int
        let isFound: Bool
    }

    /// A page with more entries is split in two.
    private static let pageLimit: Int = 32

    package private(set) var count: Int = 0
    /// The bytes of all keys and values and what keeping them costs.
    package private(set) var byteCount: Int = 0
    /// None is empty.
    private var pages: [[Entry]] = []

    /// A copy of every key and its value, sorted.
    package var entries: [Entry] { Array(pages.joined()) }

    package var ephemeralEntries: [Entry] { pages.joined().filter(\.value.isEphemeral) }

    var ephemeralKeys: [String] { ephemeralEntries.map(\.key) }

    /// The value under a key.
    package subscript(key: String) -> StoredValue? {
        guard let place = place(of: key), place.isFound else { return nil }
        return pages[place.page][place.index].value
    }

    /// Equal tables can be split into different pages.
    package static func == (one: ValueTable, other: ValueTable) -> Bool {
        one.pages == other.pages
            || one.count == other.count && one.pages.joined().elementsEqual(other.pages.joined())
    }

    package func hash(into hasher: inout Hasher) { hasher.combine(entries) }

    mutating func set(_ key: String, to value: StoredValue) {
        byteCount += Self.cost(key, value.content)
        guard let place = place(of: key) else {
            (pages, count) = ([[Entry(key: key, value: value)]], 1)
            return
        }
        guard !place.isFound else {
            byteCount -= Self.cost(key, pages[place.page][place.index].value.content)
            pages[place.page][place.index].value = value
            return
        }
        count += 1
        pages[place.page].insert(Entry(key: key, value: value), at: place.index)
        if pages[place.page].count > Self.pageLimit {
            pages.insert(Array(pages[place.page].suffix(Self.pageLimit / 2)), at: place.page + 1)
            pages[place.page].removeLast(Self.pageLimit / 2)
        }
    }

    mutating func remove(_ key: String) {
        guard let place = place(of: key), place.isFound else { return }
        let removed: Entry = pages[place.page].remove(at: place.index)
        (count, byteCount) = (count - 1, byteCount - Self.cost(key, removed.value.content))
        if pages[place.page].isEmpty { pages.remove(at: place.page) }
    }

    /// Appends in order, as a snapshot does; `false` unless `key` comes after every other.
    mutating func append(_ key: String, _ value: StoredValue) -> Bool {
        guard pages.last?.last?.key.utf8.lexicographicallyPrecedes(key.utf8) ?? true else {
            return false
        }
        set(key, to: value)
        return true
    }

    /// What `content` costs under `key`, in bytes.
    static func cost(_ key: String, _ content: ValueContent) -> Int {
        key.utf8.count + content.byteCount + SessionLimits.valueOverheadBytes
    }

    /// Returns `nil` if the table is empty.
    private func place(of key: String) -> Place? {
        guard !pages.isEmpty else { return nil }
        let next: Int = pages.partitionPoint { key.utf8.lexicographicallyPrecedes($0[0].key.utf8) }
        let page: Int = max(next - 1, 0)
        let index: Int = pages[page].partitionPoint {
            !$0.key.utf8.lexicographicallyPrecedes(key.utf8)
        }
        let isFound: Bool =
            index < pages[page].count && pages[page][index].key.utf8.elementsEqual(key.utf8)
        return Place(page: page, index: index, isFound: isFound)
    }
}
