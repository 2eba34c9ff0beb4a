import CSQLite
import Foundation
import Huddle
import HuddleStorage

/// One open SQLite database, whose pointers never leave it and end with it.
@safe
final class SQLiteConnection {
    /// How long a statement waits for a lock that another program holds, such as a backup tool.
    private static let busyMilliseconds: Int32 = 10_000

    let path: String
    private var handle: OpaquePointer?
    private var statements: [String: OpaquePointer] = unsafe [:]

    /// Opens an existing file.
    init(path: String) throws(DatabaseError) {
        self.path = path
        try check(unsafe sqlite3_open_v2(path, &handle, SQLITE_OPEN_READWRITE, nil))
        try check(unsafe sqlite3_busy_timeout(handle, Self.busyMilliseconds))
    }

    deinit {
        while let statement = unsafe statements.popFirst()?.value {
            unsafe sqlite3_finalize(statement)
        }
        unsafe sqlite3_close(handle)
    }

    /// Opens an existing file, and leaves a journal that it finds in place.
    ///
    /// The next writer then overwrites that journal's blocks, which syncs faster than growing a new one.
    convenience init(reading path: String) throws(DatabaseError) {
        let hasJournal: Bool = FileManager.default.fileExists(atPath: path + "-wal")
        try self.init(path: path)
        if hasJournal { try check(unsafe huddle_skip_checkpoint_on_close(handle)) }
    }

    /// Runs one statement with `number` as ?1 and `blob` as ?2, and returns the first column.
    @discardableResult
    func run(
        _ sql: String,
        _ number: Int? = nil,
        _ blob: [UInt8]? = nil
    ) throws(DatabaseError) -> [[UInt8]] {
        var statement: OpaquePointer? = unsafe statements[sql]
        if unsafe statement == nil {
            try check(unsafe sqlite3_prepare_v2(handle, sql, -1, &statement, nil))
            unsafe statements[sql] = statement
        }
        defer {
            unsafe sqlite3_reset(statement)
            unsafe sqlite3_clear_bindings(statement)
        }
        if let number { try check(unsafe sqlite3_bind_int64(statement, 1, Int64(number))) }
        if let blob { try check(unsafe huddle_bind_blob(statement, 2, blob, Int32(blob.count))) }
        var rows: [[UInt8]] = []
        while true {
            let code: Int32 = unsafe sqlite3_step(statement)
            guard code == SQLITE_ROW else {
                try check(code == SQLITE_DONE ? SQLITE_OK : code)
                return rows
            }
            let start: UnsafeRawPointer? = unsafe sqlite3_column_blob(statement, 0)
            let count: Int = Int(unsafe sqlite3_column_bytes(statement, 0))
            rows.append(unsafe Array(UnsafeRawBufferPointer(start: start, count: count)))
        }
    }

    /// `SQLITE_IOERR_FSYNC`, which Swift cannot import.
    private static let failedSync: Int32 = SQLITE_IOERR | 4 << 8

    private func check(_ code: Int32) throws(DatabaseError) {
        switch code {
        case SQLITE_OK: return
        // The statements are fixed, so they fail to compile only if a table is missing.
        case SQLITE_CORRUPT, SQLITE_NOTADB, SQLITE_ERROR: throw .damaged(path: path)
        default:
            var message: String = unsafe String(cString: sqlite3_errstr(code))
            let number: Int32 = unsafe sqlite3_system_errno(handle)
            if code == SQLITE_IOERR || code == SQLITE_CANTOPEN, number != 0 {
                message += " (\(unsafe String(cString: strerror(number))))"
            }
            if [EACCES, EIO, EISDIR, ELOOP].contains(number) {
                throw .unreadable(path: path, message: message)
            }
            // A sync that fails leaves the contents uncertain, whatever the reason.
            let detail: Int32 = unsafe sqlite3_extended_errcode(handle)
            let lacksSpace: Bool = [ENOSPC, EDQUOT].contains(number) && detail != Self.failedSync
            guard code == SQLITE_FULL || lacksSpace else {
                throw .system(path: path, message: message)
            }
            throw .full(path: path, message: message)
        }
    }
}
