import Foundation
public import Huddle
import HuddleStorage
import MeshConsensus
import MeshStore
import Synchronization

extension NodeConfiguration {
    /// Stores the room's state in SQLite, so that acknowledged writes survive a restart of all nodes.
    ///
    /// The database is in the folder `places.rooms`, and `Node.resumeRoom()` reads it.
    public mutating func useSQLite() { makeDatabase = { SQLiteDatabase() } }
}

/// Opens a room's ``StateFile`` on demand, and decides what its failures mean.
final class SQLiteDatabase: StateDatabase {
    private let file: Mutex<StateFile?> = Mutex(nil)
    /// The number of writes that the file had when a write last failed.
    private let countAtFailure: Mutex<UInt64?> = Mutex(nil)

    func load(
        from path: String
    ) throws(DatabaseError) -> (state: StoredState, doubt: DatabaseDoubt?) {
        close()
        let mark: WriteMark.Reading = WriteMark(ofDatabase: path).read()
        guard let size = try? FileManager.default.attributesOfItem(atPath: path)[.size] as? Int
        else {
            guard mark == .missing else { throw .missing(path: path) }
            return (StoredState(), nil)
        }
        // SQLite would delete the journal of an empty file.
        guard size > 0 else { throw .damaged(path: path) }
        let (state, count): (StoredState, UInt64?) = try StateFile.read(path)
        guard !state.header.isEmpty else { throw .damaged(path: path) }
        switch (mark, count) {
        // Earlier versions count no writes.
        case (.missing, nil): return (state, nil)
        case (.count(let marked), let count?): return (state, count < marked ? .lostWrites : nil)
        case (.count, nil), (.copied, _): return (state, .copied)
        case (.missing, _?), (.damaged, _): return (state, .unmarked)
        }
    }

    func write(_ write: StorageWrite, to path: String) throws(DatabaseError) {
        try file.withLock { file throws(DatabaseError) in
            // After an error the database stays closed, which rolls its transaction back.
            var current: StateFile? = file.take()
            if current?.path != path {
                // Only a write of the whole state can start a file.
                guard write.replacesAll || inode(of: path) != nil else {
                    throw .missing(path: path)
                }
                current = try StateFile(path)
                // Somebody who has made space may have deleted the journal, and the last writes with it.
                guard
                    write.replacesAll
                        || countAtFailure.withLock({ $0 }) ?? current?.writeCount
                            == current?.writeCount
                else { throw .system(path: path, message: "it has changed since a write failed") }
            }
            let count: UInt64? = current?.writeCount
            countAtFailure.withLock { $0 = count }
            try current?.write(write)
            countAtFailure.withLock { $0 = nil }
            file = current
        }
    }

    func restoreIfDeleted() throws(DatabaseError) -> Bool {
        try file.withLock { file throws(DatabaseError) in
            guard let path = file?.path, file?.isInPlace == false,
                let state = try file.take()?.contents()
            else { return false }
            Self.moveAside(path)
            let fresh: StateFile = try StateFile(path)
            try fresh.write(StorageWrite(replacingAllWith: state))
            file = fresh
            return true
        }
    }

    func refreshMark() { file.withLock { if $0?.isInPlace == true { $0?.refreshMark() } } }

    func setAside(_ path: String) -> String {
        close()
        return Self.moveAside(path)
    }

    func close() {
        file.withLock { $0.take()?.close() }
        countAtFailure.withLock { $0 = nil }
    }

    /// Renames a database and its journals without replacing an earlier one, and returns the new path.
    @discardableResult
    private static func moveAside(_ path: String) -> String {
        let manager: FileManager = .default
        var (target, number): (String, Int) = (path + ".damaged", 1)
        let suffixes: [String] = ["", "-wal", RedoLog.suffix]
        while suffixes.contains(where: { manager.fileExists(atPath: target + $0) }) {
            number += 1
            target = path + ".damaged\(number)"
        }
        // If a file stays, the next write reports it.
        for suffix in suffixes {
            try? manager.moveItem(atPath: path + suffix, toPath: target + suffix)
        }
        for other in [path + "-shm", WriteMark(ofDatabase: path).path] {
            try? manager.removeItem(atPath: other)
        }
        return target
    }
}
