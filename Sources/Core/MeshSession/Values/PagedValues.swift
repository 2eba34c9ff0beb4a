import MeshConsensus
import MeshWire

/// The part of a room's state that a snapshot holds by reference.
///
/// ```
/// digests of all pages below, in their order: 32 …
/// staged pages: count (· epoch 16, unless there are none)
/// hasImport u8 (· import, see ValueImport)
/// tables, by session: session 16 · table by reference …
/// ```
struct PagedValues {
    let staged: StagedPages
    let pendingImport: ValueImport?
    let tables: [PagedTable]

    var isEmpty: Bool { staged.pages.isEmpty && pendingImport == nil && tables.isEmpty }

    var pages: [any Page] {
        let imported: [ValueTable] = pendingImport.map { [$0.base, $0.table] } ?? []
        return staged.pages + (imported + tables.map(\.values)).flatMap(\.pages)
    }

    func encode(into writer: inout ByteWriter) {
        let pages: [any Page] = pages
        writer.writeCount(pages.count)
        for page in pages { writer.write(page.digest) }
        writer.writeCount(staged.pages.count)
        if !staged.pages.isEmpty { writer.write(staged.epoch) }
        writer.write(flag: pendingImport != nil)
        pendingImport?.encode(into: &writer)
        PagedTable.encode(tables, into: &writer)
    }
}

extension PagedValues {
    @_lifetime(reader: copy reader)
    init(reading reader: inout ByteReader, pages lookUp: PageLookup) throws(WireError) {
        var digests: [Digest] = []
        for _ in 0..<(try reader.readCount(limit: reader.remaining / 32)) {
            digests.append(try reader.read())
        }
        guard var pages = lookUp(digests)?.compactMap({ $0 as? ValuePage })[...] else {
            throw .truncated(at: reader.offset)
        }
        var staged: StagedPages = StagedPages()
        let count: Int = try reader.readCount(limit: pages.count)
        let epoch: Epoch = count > 0 ? try reader.readEpoch() : .zero
        for _ in 0..<count { staged.add(pages.removeFirst(), in: epoch) }
        self.staged = staged
        pendingImport = try reader.readFlag() ? ValueImport(reading: &reader, pages: &pages) : nil
        tables = try PagedTable.readList(&reader, pages: &pages)
        guard pages.isEmpty, !isEmpty, tables.allSatisfy({ $0.values.directory.count > 1 }) else {
            throw .invalid(at: reader.offset)
        }
    }
}

/// A session's values, which a snapshot or a patch holds by reference.
struct PagedTable: Hashable, Sendable {
    let session: SessionID
    let values: ValueTable

    static func encode(_ tables: [PagedTable], into writer: inout ByteWriter) {
        writer.writeCount(tables.count)
        for table in tables {
            writer.write(table.session)
            table.values.encodeReferences(into: &writer)
        }
    }

    /// Reads tables in the order of their sessions.
    @_lifetime(reader: copy reader)
    static func readList(
        _ reader: inout ByteReader,
        pages: inout ArraySlice<ValuePage>
    ) throws(WireError) -> [PagedTable] {
        var tables: [PagedTable] = []
        for _ in 0..<(try reader.readCount(limit: Limits.sessions)) {
            let session: SessionID = try reader.read()
            if let last = tables.last, last.session >= session { throw .invalid(at: reader.offset) }
            tables.append(
                PagedTable(
                    session: session,
                    values: try ValueTable(readingReferences: &reader, to: &pages)
                )
            )
        }
        return tables
    }
}

/// The pages that the log has before a merge entry.
struct StagedPages: Sendable {
    private(set) var epoch: Epoch = .zero
    private(set) var pages: [ValuePage] = []

    /// Adds a page; those of an earlier view belong to a merge that was abandoned.
    mutating func add(_ page: ValuePage, in view: Epoch) {
        if exchange(&epoch, with: view) != view { pages = [] }
        pages.append(page)
    }
}
