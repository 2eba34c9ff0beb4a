import MeshConsensus
package import MeshWire

/// The conflicts of a room that nobody has acknowledged, however many they are.
///
/// They are kept in tables under their plain keys. A table of losing values can therefore share pages with the
/// table that they came from, and is stored and transferred page by page like any other.
package struct ConflictList: Hashable, Sendable {
    /// The conflicts of one session about one subject.
    struct Group: Hashable, Sendable {
        let session: SessionID
        let subject: Conflict.Subject
        /// The bases, the kept sides, and then each conflict's first losing side, its second, and so on.
        var tables: [ValueTable] = [ValueTable(), ValueTable()]

        static let firstLost: Int = 2

        var kept: ValueTable { tables[1] }
        var lost: ArraySlice<ValueTable> { tables[Self.firstLost...] }
        fileprivate var start: Conflict.ID { Conflict.ID(session, subject, "") }

        fileprivate func conflict(_ key: String) -> Conflict? {
            guard let kept = kept[key] else { return nil }
            var conflict: Conflict = Conflict(
                about: subject,
                of: session,
                key: key,
                kept: Conflict.Side(kept),
                lost: lost.prefix(lostCount(of: key)).map { Conflict.Side($0[key]) }
            )
            conflict.ancestor = tables[0][key].map(Conflict.Side.init)
            return conflict
        }

        fileprivate func lostCount(of key: String) -> Int {
            lost.prefix { $0.totals(of: key).count > 0 }.count
        }
    }

    /// Sorted, and none is empty.
    var groups: [Group] = []
    /// The losing values that Huddle 1.x had no space for.
    package internal(set) var unlisted: UInt32 = 0

    package init() {}

    package var isEmpty: Bool { groups.isEmpty }
    package var count: Int { groups.reduce(0) { $0 + $1.kept.count } }
    /// What the losing sides cost, counted as values are.
    package var lostBytes: Int { groups.flatMap(\.lost).reduce(0) { $0 + $1.byteCount } }
    /// A copy of every conflict, in the order of their IDs.
    package var conflicts: [Conflict] { page(after: nil, limit: .max) }

    /// The sessions that have conflicts, ascending.
    package var sessions: [SessionID] { Set(groups.map(\.session)).sorted() }

    package subscript(id: Conflict.ID) -> Conflict? {
        groupIndex(of: id).flatMap { groups[$0].conflict(id.key) }
    }

    package func count(in session: SessionID) -> Int {
        groups.reduce(0) { $0 + ($1.session == session ? $1.kept.count : 0) }
    }

    /// Returns up to `limit` conflicts that follow `cursor`, and stops early once they cost `byteLimit`.
    package func page(
        after cursor: Conflict.ID?,
        in session: SessionID? = nil,
        limit: Int,
        byteLimit: Int = .max
    ) -> [Conflict] {
        var page: [Conflict] = []
        var byteCount: Int = 0
        for group in groups where session ?? group.session == group.session {
            let last: Conflict.ID? = cursor.flatMap { $0 >= group.start ? $0 : nil }
            guard last.map({ $0.session == group.session && $0.subject == group.subject }) ?? true
            else { continue }
            for key in group.kept.keys(after: last?.key) {
                guard page.count < limit, byteCount < byteLimit else { return page }
                guard let conflict = group.conflict(key) else { continue }
                page.append(conflict)
                byteCount += conflict.byteCount
            }
        }
        return page
    }

    /// Lists conflicts after the earlier losses of their keys.
    mutating func add(_ conflicts: [Conflict], _ paging: Paging) {
        var lostCounts: [Conflict.ID: Int] = [:]
        update(conflicts, id: \.id, paging) { conflict, group, write in
            let earlier: Int = lostCounts[conflict.id] ?? group.lostCount(of: conflict.key)
            lostCounts[conflict.id] = earlier + conflict.lost.count
            if let ancestor = conflict.ancestor, group.tables[0][conflict.key] == nil {
                write(0, ancestor.stored)
            }
            write(1, conflict.kept.stored)
            for (offset, side) in conflict.lost.enumerated() {
                write(Group.firstLost + earlier + offset, side.stored)
            }
        }
    }

    mutating func remove(_ ids: [Conflict.ID], _ paging: Paging) {
        update(ids, id: \.self, paging) { id, group, write in
            for table in 0..<Group.firstLost + group.lostCount(of: id.key) { write(table, nil) }
        }
    }

    func lostCount(of id: Conflict.ID) -> Int {
        groupIndex(of: id).map { groups[$0].lostCount(of: id.key) } ?? 0
    }

    func groupIndex(of id: Conflict.ID) -> Int? {
        groups.firstIndex { $0.session == id.session && $0.subject == id.subject }
    }

    /// Collects what `plan` writes for each item to the tables of its group, and rewrites each page once.
    private mutating func update<Item>(
        _ items: [Item],
        id: (Item) -> Conflict.ID,
        _ paging: Paging,
        plan: (Item, Group, _ write: (_ table: Int, StoredValue?) -> Void) -> Void
    ) {
        let batches: [Conflict.ID: [Item]] = Dictionary(grouping: items) {
            Conflict.ID(id($0).session, id($0).subject, "")
        }
        for (start, batch) in batches.sorted(by: { $0.key < $1.key }) {
            let index: Int = groups.partitionPoint { $0.start >= start }
            var group: Group =
                groupIndex(of: start).map { groups.remove(at: $0) }
                ?? Group(session: start.session, subject: start.subject)
            var updates: [[ValueTable.Update]] = []
            for item in batch {
                let key: String = id(item).key
                plan(item, group) { table, value in
                    while updates.count <= table { updates.append([]) }
                    updates[table].append((key, value))
                }
            }
            while group.tables.count < updates.count { group.tables.append(ValueTable()) }
            for table in updates.indices { group.tables[table].apply(updates[table], paging) }
            while group.lost.last?.count == 0 { group.tables.removeLast() }
            if group.kept.count > 0 { groups.insert(group, at: index) }
        }
    }
}

/// The IDs of the conflicts whose losing sides differ between two lists; pages that both have are skipped.
struct ConflictDifference: Sequence, IteratorProtocol, Sendable {
    /// The next one last.
    private var walks: [(group: Conflict.ID, keys: ValueDifference)] = []
    private var visited: Set<Conflict.ID> = []

    init(from old: ConflictList, to new: ConflictList) {
        for start in Set((old.groups + new.groups).map(\.start)).sorted(by: >) {
            let before: [ValueTable] =
                old.groupIndex(of: start).map { Array(old.groups[$0].lost) } ?? []
            let after: [ValueTable] =
                new.groupIndex(of: start).map { Array(new.groups[$0].lost) } ?? []
            for depth in (0..<Swift.max(before.count, after.count)).reversed() {
                let keys: ValueDifference = ValueDifference(
                    from: depth < before.count ? before[depth] : ValueTable(),
                    to: depth < after.count ? after[depth] : ValueTable()
                )
                walks.append((start, keys))
            }
        }
    }

    mutating func next() -> Conflict.ID? {
        while let group = walks.last?.group {
            guard let change = walks[walks.count - 1].keys.next() else {
                walks.removeLast()
                continue
            }
            let id: Conflict.ID = Conflict.ID(group.session, group.subject, change.key)
            if visited.insert(id).inserted { return id }
        }
        return nil
    }
}

// A list by reference is a count and, for each group: session 16 · subject u8 · count · tables by reference.
extension ConflictList {
    var pages: [any Page] { groups.flatMap(\.tables).flatMap(\.pages) }

    func encodeReferences(into writer: inout ByteWriter) {
        writer.writeCount(groups.count)
        for group in groups {
            writer.write(group.session)
            writer.write(group.subject.rawValue)
            writer.writeCount(group.tables.count)
            for table in group.tables { table.encodeReferences(into: &writer) }
        }
    }

    @_lifetime(reader: copy reader)
    init(
        readingReferences reader: inout ByteReader,
        to pages: inout ArraySlice<ValuePage>
    ) throws(WireError) {
        for _ in 0..<(try reader.readCount(limit: pages.count)) {
            var group: Group = Group(
                session: try reader.read(),
                subject: try reader.readCase(),
                tables: []
            )
            for _ in 0..<(try reader.readCount(limit: pages.count + 1)) {
                group.tables.append(try ValueTable(readingReferences: &reader, to: &pages))
            }
            guard group.tables.count > Group.firstLost,
                group.tables.dropFirst().allSatisfy({ $0.count > 0 }),
                groups.last.map({ $0.start < group.start }) ?? true
            else { throw .invalid(at: reader.offset) }
            groups.append(group)
        }
    }
}
