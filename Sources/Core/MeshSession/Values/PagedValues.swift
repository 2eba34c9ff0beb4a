import MeshConsensus
import MeshWire

/// The part of a room's state that a snapshot holds by reference.
///
/// ```
/// digests of all pages below, in their order: 32 …
/// staged pages: count (· epoch 16, unless there are none)
/// imports, by session (see ValueImport) …
/// tables, by session: session 16 · table by reference …
/// conflicts by reference (see ConflictList), from version 4 of the rules on
/// ```
struct PagedValues {
    let staged: StagedPages
    let imports: [ValueImport]
    let tables: [PagedTable]
    /// `nil` under earlier rules.
    let conflicts: ConflictList?

    var isEmpty: Bool {
        staged.pages.isEmpty && imports.isEmpty && tables.isEmpty && conflicts?.isEmpty != false
    }

    var pages: [any Page] {
        staged.pages + imports.flatMap { $0.base.pages + $0.table.pages } + lastingPages
    }

    /// The pages that every replica keeps until a command or a merge changes them.
    var lastingPages: [any Page] { tables.flatMap(\.values.pages) + (conflicts?.pages ?? []) }

    func encode(into writer: inout ByteWriter) {
        writer.write(digestsOf: pages)
        writer.writeCount(staged.pages.count)
        if !staged.pages.isEmpty { writer.write(staged.epoch) }
        writer.writeCount(imports.count)
        for pending in imports { pending.encode(into: &writer) }
        PagedTable.encode(tables, into: &writer)
        conflicts?.encodeReferences(into: &writer)
    }
}

extension PagedValues {
    @_lifetime(reader: copy reader)
    init(
        reading reader: inout ByteReader,
        hasConflicts: Bool,
        pages lookUp: PageLookup
    ) throws(WireError) {
        var pages: ArraySlice<ValuePage> = try reader.readPages(lookUp)
        var staged: StagedPages = StagedPages()
        let count: Int = try reader.readCount(limit: pages.count)
        let epoch: Epoch = count > 0 ? try reader.readEpoch() : .zero
        for _ in 0..<count { staged.add(pages.removeFirst(), in: epoch) }
        self.staged = staged
        var imports: [ValueImport] = []
        for _ in 0..<(try reader.readCount(limit: Limits.sessions)) {
            imports.append(try ValueImport(reading: &reader, pages: &pages))
        }
        self.imports = imports
        tables = try PagedTable.readList(&reader, pages: &pages)
        conflicts = hasConflicts ? try ConflictList(readingReferences: &reader, to: &pages) : nil
        guard pages.isEmpty, !isEmpty, tables.allSatisfy({ $0.values.directory.count > 1 }),
            zip(imports, imports.dropFirst()).allSatisfy({ $0.session < $1.session })
        else { throw .invalid(at: reader.offset) }
    }
}

extension ByteWriter {
    mutating func write(digestsOf pages: [any Page]) {
        writeCount(pages.count)
        for page in pages { write(page.digest) }
    }
}

extension ByteReader {
    /// Reads a list of digests, and returns their pages.
    @_lifetime(self: copy self)
    mutating func readPages(_ lookUp: PageLookup) throws(WireError) -> ArraySlice<ValuePage> {
        var digests: [Digest] = []
        for _ in 0..<(try readCount(limit: remaining / 32)) { digests.append(try read()) }
        guard let pages = lookUp(digests) else { throw .truncated(at: offset) }
        return pages.compactMap { $0 as? ValuePage }[...]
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

/// The pages that the log has brought for a merge entry.
struct StagedPages: Sendable {
    /// The view of the last one; a command of a later view shows that the merge was abandoned.
    private(set) var epoch: Epoch = .zero
    private(set) var pages: [ValuePage] = []

    mutating func add(_ page: ValuePage, in view: Epoch) {
        epoch = view
        pages.append(page)
    }
}
