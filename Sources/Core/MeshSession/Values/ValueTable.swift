import MeshConsensus
package import MeshWire

/// The values of a session, sorted by the bytes of their keys.
///
/// Keys are compared as bytes: Unicode's tables grow from version to version and may not decide
/// what is replicated. The values are kept in immutable pages, which copies of a table share.
/// Equal histories give equal pages, so replicas and branches share them too.
package struct ValueTable: Hashable, Sendable {
    /// One key and its value.
    package struct Entry: Hashable, Sendable {
        package let key: String
        package internal(set) var value: StoredValue
    }

    /// A key's new value, or `nil` to remove it.
    typealias Update = (key: String, value: StoredValue?)

    package typealias Visitor = (
        _ key: RawSpan, _ bytes: RawSpan, _ version: Position, _ ordinal: UInt8, _ isEphemeral: Bool
    ) -> Void

    /// Some consecutive entries, which are decoded only on demand.
    package struct Slice: Sendable {
        fileprivate let page: StampedPage
        fileprivate let indices: Range<Int>

        /// The memory that it keeps alive.
        package var byteCount: Int { page.page.bytes.count }
        package var entries: [Entry] { indices.map { page[$0].entry } }

        /// Visits the values that are bytes, without copying them.
        package func forEachValue(_ visitor: Visitor) {
            for index in indices { page[index].visit(visitor) }
        }
    }

    private(set) var directory: PageDirectory = PageDirectory()

    package init() {}

    package var totals: ValueTotals { directory.totals }
    package var count: Int { totals.count }
    /// The bytes of all keys and values and what keeping them costs.
    package var byteCount: Int { totals.byteCount }

    /// A copy of every key and its value, sorted.
    package var entries: [Entry] { slices(withPrefix: "").flatMap(\.entries) }

    package var ephemeralEntries: [Entry] {
        directory.withEphemeralValues.flatMap(\.records).filter(\.isEphemeral).map(\.entry)
    }

    /// The value under a key.
    package subscript(key: String) -> StoredValue? { record(for: key)?.entry.value }

    /// Returns the totals of one key, without decoding its value.
    func totals(of key: String) -> ValueTotals { record(for: key)?.totals ?? .zero }

    /// Returns the first `limit` entries whose keys begin with a prefix, in order.
    package func slices(withPrefix prefix: String, limit: Int = .max) -> [Slice] {
        guard !directory.isEmpty else { return [] }
        let start: ArraySlice<UInt8> = ArraySlice(prefix.utf8)
        // No byte of UTF-8 is as high as this one.
        let end: ArraySlice<UInt8> = start + [0xff]
        let indices: ClosedRange<Int> =
            directory.index(forKey: start)...directory.index(forKey: end)
        var slices: [Slice] = []
        var remaining: Int = limit
        for index in indices {
            guard remaining > 0 else { break }
            let page: StampedPage = directory[index]
            let first: Int = index == indices.lowerBound ? page.page.lowerBound(of: start) : 0
            let last: Int =
                index == indices.upperBound ? page.page.lowerBound(of: end) : page.page.count
            guard first < last else { continue }
            slices.append(Slice(page: page, indices: (first..<last).prefix(remaining)))
            remaining -= last - first
        }
        return slices
    }

    /// Returns the keys that follow `last` in order, and decodes no value.
    func keys(after last: String?) -> some Sequence<String> {
        let start: ArraySlice<UInt8>? = last.map { ArraySlice($0.utf8) }
        return directory[directory.index(forKey: start ?? [])...].lazy.flatMap(\.records)
            .filter { start?.lexicographicallyPrecedes($0.key) ?? true }
            .map { String(decoding: $0.key, as: UTF8.self) }
    }

    /// Equal tables can be split into different pages.
    package static func == (one: ValueTable, other: ValueTable) -> Bool {
        one.totals == other.totals && ValueDifference(from: one, to: other).isEmpty
    }

    package func hash(into hasher: inout Hasher) { hasher.combine(totals) }

    /// What `content` costs under `key`, in bytes.
    static func cost(_ key: String, _ content: ValueContent) -> Int {
        key.utf8.count + content.byteCount + SessionLimits.valueOverheadBytes
    }

    private func record(for key: String) -> ValueRecord? {
        guard !directory.isEmpty else { return nil }
        let key: ArraySlice<UInt8> = ArraySlice(key.utf8)
        let page: StampedPage = directory[directory.index(forKey: key)]
        return page.page.indices(of: key).first.map { page[$0] }
    }

    // MARK: Changing

    init(_ entries: [Entry], _ paging: Paging) { apply(entries.map { ($0.key, $0.value) }, paging) }

    /// Writes each page that the updates touch once; of two updates of a key, the later one counts.
    mutating func apply(_ updates: [Update], _ paging: Paging) {
        if updates.count == 1, let value = updates[0].value,
            splice(ValueRecord(updates[0].key, value), paging)
        {
            return
        }
        var changes: [(key: ArraySlice<UInt8>, record: ValueRecord?)] = updates.map { key, value in
            let record: ValueRecord? = value.map { ValueRecord(key, $0) }
            return (record?.key ?? ArraySlice(key.utf8), record)
        }
        changes.sort { $0.key.lexicographicallyPrecedes($1.key) }
        var rest: ArraySlice<(key: ArraySlice<UInt8>, record: ValueRecord?)> = changes[...]
        while let first = rest.first?.key {
            let index: Int = directory.index(forKey: first)
            let limit: ArraySlice<UInt8>? =
                index + 1 < directory.count ? directory[index + 1].page.key(at: 0) : nil
            var old: ArraySlice<ValueRecord> =
                directory.isEmpty ? [] : directory[index].records[...]
            var records: [ValueRecord] = []
            records.reserveCapacity(old.count + 1)
            while let (key, record) = rest.first, limit.map(key.lexicographicallyPrecedes) ?? true {
                rest.removeFirst()
                guard rest.first?.key != key else { continue }
                while old.first?.key.lexicographicallyPrecedes(key) == true {
                    records.append(old.removeFirst())
                }
                if old.first?.key == key { old.removeFirst() }
                if let record { records.append(record) }
            }
            records += old
            replace(index..<min(index + 1, directory.count), with: records, paging)
        }
        resolveSinglePage(paging)
    }

    /// Gives the pending values their version, without rewriting their pages.
    mutating func commit(at position: Position, _ paging: Paging) {
        for index in directory.indices {
            let page: StampedPage = directory[index]
            guard page.stamp == .zero, page.page.hasPendingVersions else { continue }
            directory[index] = StampedPage(page: page.page, stamp: position)
        }
        resolveSinglePage(paging)
    }

    /// Makes another table's page part of this one, if this one has the same records in pages outside `known`.
    mutating func reuse(_ page: StampedPage, keeping known: Set<Digest>, _ paging: Paging) {
        // Small pages would multiply from merge to merge.
        guard !directory.isEmpty, page.page.bytes.count >= paging.pageBytes / 4 else { return }
        let first: ArraySlice<UInt8> = page.page.key(at: 0)
        let last: Int = directory.index(forKey: page.page.key(at: page.page.count - 1))
        let range: Range<Int> = directory.index(forKey: first)..<last + 1
        guard range.count <= page.page.count + 1, !directory[last].isSame(as: page),
            directory[range].contains(where: { !known.contains($0.page.digest) })
        else { return }
        let records: [ValueRecord] = directory[range].flatMap(\.records)
        let start: Int = records.partitionPoint { !$0.key.lexicographicallyPrecedes(first) }
        let same: ArraySlice<ValueRecord> = records[start...].prefix(page.page.count)
        guard same.elementsEqual(page.records, by: { $0.isSame(as: $1) }) else { return }
        func pages(of part: ArraySlice<ValueRecord>) -> [StampedPage] {
            paging.pages(of: Array(part)).map { StampedPage(page: $0) }
        }
        directory.replace(
            range,
            with: pages(of: records[..<start]) + [page] + pages(of: records[same.endIndex...])
        )
        resolveSinglePage(paging)
    }

    /// Writes one record without taking its page apart, unless that page needs a split, a join or its stamp.
    private mutating func splice(_ record: ValueRecord, _ paging: Paging) -> Bool {
        guard !directory.isEmpty else { return false }
        let key: ArraySlice<UInt8> = record.key
        let index: Int = directory.index(forKey: key)
        let page: ValuePage = directory[index].page
        let range: Range<Int> = page.indices(of: key)
        let growth: Int = record.byteCount - page.offsets(of: range).count
        let size: Int = page.bytes.count + growth
        guard !page.hasPendingVersions, size <= paging.pageBytes, growth >= 0 || !paging.joins(size)
        else { return false }
        directory[index] = StampedPage(
            page: ValuePage(page, replacing: range, with: record, digest: paging.digest)
        )
        return true
    }

    private mutating func replace(
        _ range: Range<Int>,
        with records: consuming [ValueRecord],
        _ paging: Paging
    ) {
        var range: Range<Int> = range
        var size: Int = records.reduce(0) { $0 + $1.byteCount }
        if range.upperBound < directory.count, case let next = directory[range.upperBound],
            paging.joins(size + next.page.bytes.count)
        {
            records += next.records
            size += next.page.bytes.count
            range = range.lowerBound..<range.upperBound + 1
        }
        if range.lowerBound > 0, case let previous = directory[range.lowerBound - 1],
            paging.joins(size + previous.page.bytes.count)
        {
            records = previous.records + records
            range = range.lowerBound - 1..<range.upperBound
        }
        directory.replace(range, with: paging.pages(of: records).map { StampedPage(page: $0) })
    }

    /// A snapshot has the values of a single page inline, so a replica that restores it has no stamp.
    private mutating func resolveSinglePage(_ paging: Paging) {
        guard directory.count == 1, directory[0].stamp != .zero else { return }
        replace(0..<1, with: directory[0].records, paging)
    }
}

// A table by reference is a count and, for each page: hasStamp u8 (· stamp position). Its pages are
// the next ones of a list that travels beside it.
extension ValueTable {
    var pages: [any Page] { directory.map(\.page) }

    func encodeReferences(into writer: inout ByteWriter) {
        writer.writeCount(directory.count)
        for page in directory {
            writer.write(flag: page.stamp != .zero)
            if page.stamp != .zero { writer.write(page.stamp) }
        }
    }

    @_lifetime(reader: copy reader)
    init(
        readingReferences reader: inout ByteReader,
        to pages: inout ArraySlice<ValuePage>
    ) throws(WireError) {
        var last: ArraySlice<UInt8>?
        for index in 0..<(try reader.readCount(limit: pages.count)) {
            let page: ValuePage = pages.removeFirst()
            let hasStamp: Bool = try reader.readFlag()
            let stamp: Position = hasStamp ? try reader.readPosition() : .zero
            guard hasStamp == (stamp != .zero),
                last?.lexicographicallyPrecedes(page.key(at: 0)) ?? true
            else { throw .invalid(at: reader.offset) }
            last = page.key(at: page.count - 1)
            directory.replace(index..<index, with: [StampedPage(page: page, stamp: stamp)])
        }
    }
}
