import Foundation
import Huddle
import HuddleStorage
import MeshConsensus
import MeshStore

/// Keeps a room's `StoredState` in tables of blobs, and its latest entries in a `RedoLog`.
///
/// A write is either one record of that log, or one synced WAL transaction that also takes over the log's
/// records. The second row of the `header` table counts the writes up to that transaction, and the file's
/// `WriteMark` counts all of them. The table `page` is added for the first page.
final class StateFile {
    /// The writes that only the log has, and the number of all writes.
    private typealias Tail = (logged: LoggedWrite?, writeCount: UInt64?)

    /// The `user_version` of the files that this version writes.
    private static let format: Int = 1
    /// The time for which a mark may be unsynced; syncing it with each write would double the latency.
    private static let markDelay: DispatchTimeInterval = .milliseconds(50)
    private static let pageBytes: Int = 4096
    /// The space that a snapshot leaves free, because writes stop unless the journal's 4 MiB fit into the database.
    private static let reservedBytes: Int = 6 << 20

    let path: String
    private let database: SQLiteConnection
    private let mark: WriteMark
    private let log: RedoLog
    /// The sum of the log's records.
    private var logged: LoggedWrite?
    private(set) var writeCount: UInt64
    private var hasPages: Bool
    private var nextMarkSync: DispatchTime = DispatchTime(uptimeNanoseconds: 1)
    /// The inodes of the database, its journal and its mark after the first write.
    private var inodes: [UInt64?]?

    /// Opens a database for writing, and creates it if necessary.
    init(_ path: String) throws(DatabaseError) {
        // SQLite gives the WAL and its index the mode of this file.
        if !FileManager.default.fileExists(atPath: path) {
            _ = FileManager.default.createFile(
                atPath: path,
                contents: nil,
                attributes: [.posixPermissions: 0o600]
            )
        }
        self.path = path
        mark = WriteMark(ofDatabase: path)
        log = RedoLog(ofDatabase: path)
        database = try SQLiteConnection(path: path)
        let isNew: Bool = try Self.version(of: database) < Self.format
        // Smaller pages double the processor time of a batch, and do not speed up a single write.
        // Debian's SQLite overwrites freed pages, so dropping a long log would need as much space again.
        for pragma in [
            "page_size = \(Self.pageBytes)", "journal_mode = WAL", "synchronous = FULL",
            "journal_size_limit = 4194304", "secure_delete = FAST",
        ] {
            try database.run("PRAGMA \(pragma)")
        }
        if isNew {
            try database.run("BEGIN IMMEDIATE")
            for table in ["header", "snapshot", "entry"] { try Self.create(table, in: database) }
            try database.run("PRAGMA user_version = \(Self.format)")
            try database.run("COMMIT")
        }
        let tail: Tail = try Self.tail(of: database)
        logged = tail.logged
        writeCount = tail.writeCount ?? 0
        hasPages = try Self.hasPages(database)
    }

    /// Whether the files on the disk are still those that are open.
    var isInPlace: Bool { inodes == currentInodes && log.isInPlace }

    /// Reads a database and its number of writes, also on a full disk.
    static func read(
        _ path: String
    ) throws(DatabaseError) -> (state: StoredState, writeCount: UInt64?) {
        do {
            return try contents(of: SQLiteConnection(reading: path))
        } catch {
            switch error {
            case .system, .full: break
            default: throw error
            }
            // In this mode, the journal's index is kept in memory instead of in a file.
            let database: SQLiteConnection = try SQLiteConnection(reading: path)
            try database.run("PRAGMA locking_mode = EXCLUSIVE")
            return try contents(of: database)
        }
    }

    /// Returns the state, even if the files have been deleted.
    func contents() throws(DatabaseError) -> StoredState {
        try Self.state(of: database, adding: logged)
    }

    func write(_ write: StorageWrite) throws(DatabaseError) {
        // These pages are for a snapshot that can wait; the write then comes again without them.
        if !write.pages.isEmpty, !write.hasOnlyPages, write.snapshots == nil,
            try freeBytes() < Self.reservedBytes
        {
            throw .full(path: path, message: "the disk has no space for a snapshot")
        }
        writeCount &+= 1
        if try !appendToLog(write) { try commit(logged?.followed(by: write) ?? write) }
        do {
            try mark.write(writeCount)
        } catch {
            throw .system(path: mark.path, message: "\(error)")
        }
        inodes = inodes ?? currentInodes
        let now: DispatchTime = .now()
        guard now >= nextMarkSync else { return }
        // After a pause, the mark on the disk is old enough to pass for a copy if the power fails now.
        nextMarkSync = now >= nextMarkSync + Self.markDelay ? now : now + Self.markDelay
        DispatchQueue.global().asyncAfter(deadline: nextMarkSync, execute: mark.sync)
    }

    /// Keeps the database from passing for a copy after a backup has touched its mark.
    func refreshMark() {
        // After a failure the node only has to catch up before it votes again.
        try? mark.refresh(writeCount)
    }

    /// Moves the log's records into the database, so that its file is complete by itself.
    func close() {
        // After a failure, the log still has them.
        if let logged, isInPlace { try? commit(logged.write) }
    }

    private func appendToLog(_ write: StorageWrite) throws(DatabaseError) -> Bool {
        guard let record = LoggedWrite(write) else { return false }
        do {
            guard try log.append(record.encoded) else { return false }
        } catch {
            throw .system(path: error.path, message: error.reason)
        }
        if logged?.append(write) == nil { logged = record }
        return true
    }

    private func commit(_ write: StorageWrite) throws(DatabaseError) {
        try database.run("BEGIN IMMEDIATE")
        let count: [UInt8] = Array("\(writeCount)".utf8)
        if write.hasOnlyPages {
            try replace("header", from: 1, with: [count])
        } else {
            try replace("header", from: 0, with: [write.header, count])
            if let snapshots = write.snapshots { try replace("snapshot", from: 0, with: snapshots) }
            try replace("entry", from: write.keptEntries, with: write.entries)
        }
        try writePages(of: write)
        let base: [UInt8] = try Self.base(of: database)
        try database.run("COMMIT")
        log.restart(after: base)
        logged = nil
    }

    private var currentInodes: [UInt64?] { [path, path + "-wal", mark.path].map(inode) }

    /// Returns the space on the disk and inside the database.
    private func freeBytes() throws(DatabaseError) -> Int {
        let disk: Int? =
            try? FileManager.default.attributesOfFileSystem(forPath: path)[.systemFreeSize] as? Int
        guard let disk else { return .max }
        let text: [UInt8] = try database.run("PRAGMA freelist_count").first ?? []
        return disk + (Int(String(decoding: text, as: UTF8.self)) ?? 0) * Self.pageBytes
    }

    private func writePages(of write: StorageWrite) throws(DatabaseError) {
        if !hasPages {
            guard !write.pages.isEmpty else { return }
            try Self.create("page", in: database)
            hasPages = true
        }
        if write.replacesAll { try database.run("DELETE FROM page") }
        for id in write.droppedPages { try database.run("DELETE FROM page WHERE id = ?1", id) }
        for page in write.pages {
            try database.run("INSERT INTO page VALUES (?1, ?2)", page.id, page.bytes)
        }
    }

    private static func create(_ table: String, in database: SQLiteConnection) throws(DatabaseError)
    {
        try database.run("CREATE TABLE \(table) (id INTEGER PRIMARY KEY, bytes BLOB NOT NULL)")
    }

    private static func hasPages(_ database: SQLiteConnection) throws(DatabaseError) -> Bool {
        try !database.run("SELECT name FROM sqlite_master WHERE name = 'page'").isEmpty
    }

    private func replace(
        _ table: String,
        from first: Int,
        with rows: [[UInt8]]
    ) throws(DatabaseError) {
        try database.run("DELETE FROM \(table) WHERE id >= ?1", first)
        for (offset, row) in rows.enumerated() {
            try database.run("INSERT INTO \(table) VALUES (?1, ?2)", first + offset, row)
        }
    }

    private static func contents(
        of database: SQLiteConnection
    ) throws(DatabaseError) -> (state: StoredState, writeCount: UInt64?) {
        _ = try version(of: database)
        let tail: Tail = try tail(of: database)
        return (try state(of: database, adding: tail.logged), tail.writeCount)
    }

    private static func state(
        of database: SQLiteConnection,
        adding logged: LoggedWrite?
    ) throws(DatabaseError) -> StoredState {
        var state: StoredState = StoredState()
        state.header = try database.run("SELECT bytes FROM header WHERE id = 0").first ?? []
        state.snapshots = try database.run("SELECT bytes FROM snapshot ORDER BY id")
        state.entries = try database.run("SELECT bytes FROM entry ORDER BY id")
        if try hasPages(database) {
            let ids: [[UInt8]] = try database.run("SELECT id FROM page ORDER BY id")
            for (id, bytes) in zip(ids, try database.run("SELECT bytes FROM page ORDER BY id")) {
                state.pages[Int(String(decoding: id, as: UTF8.self)) ?? 0] = bytes
            }
        }
        if let logged { state.apply(logged.write) }
        return state
    }

    /// Returns the bytes that tell the database's present state from any other.
    private static func base(of database: SQLiteConnection) throws(DatabaseError) -> [UInt8] {
        Array(try database.run("SELECT bytes FROM header ORDER BY id").joined())
    }

    private static func tail(of database: SQLiteConnection) throws(DatabaseError) -> Tail {
        let text: [UInt8] = try database.run("SELECT bytes FROM header WHERE id = 1").first ?? []
        guard let count = UInt64(String(decoding: text, as: UTF8.self)) else { return (nil, nil) }
        let base: [UInt8] = try base(of: database)
        let records: [[UInt8]]
        do {
            records = try RedoLog(ofDatabase: database.path).read(after: base)
        } catch {
            throw .unreadable(path: error.path, message: error.reason)
        }
        var logged: LoggedWrite?
        for record in records {
            guard let next = try? LoggedWrite(decoding: record) else {
                throw .damaged(path: database.path)
            }
            if logged?.append(next.write) == nil { logged = next }
        }
        return (logged, count &+ UInt64(records.count))
    }

    /// Returns the format of a database, and throws if only a newer version can open it.
    private static func version(of database: SQLiteConnection) throws(DatabaseError) -> Int {
        let text: [UInt8] = try database.run("PRAGMA user_version").first ?? []
        let version: Int = Int(String(decoding: text, as: UTF8.self)) ?? 0
        guard version <= format else { throw .newerFormat(path: database.path, version: version) }
        return version
    }
}
