import Foundation
public import Huddle
import MeshConsensus
import Synchronization

extension NodeConfiguration {
    /// Stores the room's state in SQLite, so that acknowledged writes survive a restart of all nodes.
    ///
    /// The database is in the folder `places.rooms`, and `Node.resumeRoom()` reads it.
    public mutating func useSQLite() { makeDatabase = { SQLiteDatabase() } }
}

/// Keeps a room's `StoredState` in three tables of blobs; each write is one synced WAL transaction.
final class SQLiteDatabase: StateDatabase {
    /// The `user_version` of the files that this version writes.
    private static let format: Int = 1
    private static let tables: [String] = ["header", "snapshot", "entry"]

    private let connection: Mutex<SQLiteConnection?> = Mutex(nil)

    func load(from path: String) throws(DatabaseError) -> StoredState {
        var state: StoredState = StoredState()
        guard FileManager.default.fileExists(atPath: path) else { return state }
        try use(path) { database throws(DatabaseError) in
            state.header = try database.run("SELECT bytes FROM header").first ?? []
            state.snapshots = try database.run("SELECT bytes FROM snapshot ORDER BY id")
            state.entries = try database.run("SELECT bytes FROM entry ORDER BY id")
        }
        return state
    }

    func write(_ write: StorageWrite, to path: String) throws(DatabaseError) {
        try use(path) { database throws(DatabaseError) in
            func replace(
                _ table: String,
                from first: Int,
                with rows: [[UInt8]]
            ) throws(DatabaseError) {
                try database.run("DELETE FROM \(table) WHERE id >= ?1", first)
                for (offset, row) in rows.enumerated() {
                    try database.run("INSERT INTO \(table) VALUES (?1, ?2)", first + offset, row)
                }
            }
            try database.run("BEGIN IMMEDIATE")
            try replace("header", from: 0, with: [write.header])
            if let snapshots = write.snapshots { try replace("snapshot", from: 0, with: snapshots) }
            try replace("entry", from: write.keptEntries, with: write.entries)
            try database.run("COMMIT")
        }
    }

    func setAside(_ path: String) {
        close()
        // If the file stays, the next write reports it.
        for suffix in [".damaged", "-wal", "-shm"] {
            try? FileManager.default.removeItem(atPath: path + suffix)
        }
        try? FileManager.default.moveItem(atPath: path, toPath: path + ".damaged")
    }

    func close() { connection.withLock { $0 = nil } }

    /// After an error the database is closed, which rolls its transaction back.
    private func use(
        _ path: String,
        _ body: (SQLiteConnection) throws(DatabaseError) -> Void
    ) throws(DatabaseError) {
        try connection.withLock { connection throws(DatabaseError) in
            do throws(DatabaseError) {
                if connection?.path != path { connection = try Self.open(path) }
                if let connection { try body(connection) }
            } catch {
                connection = nil
                throw error
            }
        }
    }

    private static func open(_ path: String) throws(DatabaseError) -> sending SQLiteConnection {
        // SQLite gives the WAL and its index the mode of this file.
        if !FileManager.default.fileExists(atPath: path) {
            _ = FileManager.default.createFile(
                atPath: path,
                contents: nil,
                attributes: [.posixPermissions: 0o600]
            )
        }
        let database: SQLiteConnection = try SQLiteConnection(path: path)
        let text: [UInt8] = try database.run("PRAGMA user_version").first ?? []
        let version: Int = Int(String(decoding: text, as: UTF8.self)) ?? 0
        guard version <= format else { throw .newerFormat(path: path, version: version) }
        // A write changes a few hundred bytes in each of two pages.
        for pragma in [
            "page_size = 1024", "journal_mode = WAL", "synchronous = FULL",
            "journal_size_limit = 4194304",
        ] {
            try database.run("PRAGMA \(pragma)")
        }
        guard version < format else { return database }
        try database.run("BEGIN IMMEDIATE")
        for table in tables {
            try database.run("CREATE TABLE \(table) (id INTEGER PRIMARY KEY, bytes BLOB NOT NULL)")
        }
        try database.run("PRAGMA user_version = \(format)")
        try database.run("COMMIT")
        return database
    }
}
