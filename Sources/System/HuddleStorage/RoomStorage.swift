package import MeshConsensus
import MeshCrypto
package import MeshEngine
package import MeshNet
import MeshSession
package import MeshStore
package import MeshWire
import Synchronization

/// Keeps the room's record and state on disk, so that the node can resume it.
///
/// Confined to the node's thread. The disk is used on another, in the order of the calls.
package final class RoomStorage {
    /// A continuation that the first of two callers resumes.
    private final class Waiter: Sendable {
        let continuation: Mutex<CheckedContinuation<Void, Never>?> = Mutex(nil)

        func resume() { continuation.withLock { $0.take() }?.resume() }
    }

    /// The record of the current room.
    package var record: MeshEngine.RoomRecord?
    private var lock: InstanceLock?
    /// What was saved last.
    private var saved: MeshStore.RoomRecord?
    /// Why the record or the state could not be written last time.
    package var failure: String? { health.failure }
    /// Whether the node keeps a room's state in a database, rather than in memory only.
    package var storesState: Bool { database != nil }
    /// The folder of the rooms' files.
    package var path: String { store?.path ?? "" }
    /// Whether the disk does not finish an operation.
    package var isHung: Bool { health.hang != nil }
    /// The damage that was found, apart from ``damagedPath``.
    package var notes: [String] { health.notes }
    /// The path of a damaged database that was set aside.
    package private(set) var damagedPath: String?
    /// Why the room that was stored last cannot be resumed, until the node is in another one.
    package private(set) var rejection: Rejection?

    /// `nil` unless the node has real files.
    package let invites: InviteStore?
    /// Whether the loaded room may be an older copy than the one that this node last ran with.
    package private(set) var mayBeRestored: Bool = false

    /// Whether the loaded room's record was from before policies could be changed.
    package private(set) var isOutdated: Bool = false
    /// `nil` for a node without files.
    private let store: (any RoomFiles)?
    private let database: (any StateDatabase)?
    /// Runs an operation after the earlier ones; the flag says whether it changes the disk.
    private let schedule: (Bool, @escaping @Sendable () -> Void) -> Void
    private let health: DiskHealth = DiskHealth()
    /// Spares most writes the search for deleted files; `nil` for a simulated disk.
    private let folder: FolderWatch?
    /// Whether the disk is real, and so can hang.
    private let isReal: Bool
    /// The room whose database was loaded or written.
    private var openRoom: RoomID?
    /// The loaded room, if its record says that it has a database.
    private var durableRoom: RoomID?
    private var lastPath: (room: RoomID, path: String)?

    package init(_ store: RoomStore?, database: (any StateDatabase)?) {
        self.store = store
        invites = store.map { InviteStore(folder: $0.path) }
        folder = store.map { FolderWatch($0.path) }
        self.database = store == nil ? nil : database
        // A thread of its own keeps the syncs off the node's thread and those that tasks share.
        let thread: EventLoop? = store == nil ? nil : try? EventLoop(name: "huddle-disk")
        isReal = thread != nil
        schedule = { [health] _, operation in
            if let thread { thread.execute { health.watch(operation) } } else { operation() }
        }
    }

    /// Keeps other nodes from using this identity and its files, until ``unlock()``.
    package func hold(_ lock: InstanceLock?) { self.lock = lock }

    package func unlock() { lock = nil }

    package init(_ disk: MemoryDisk, on loop: EventLoop) {
        (store, folder, isReal) = (disk, nil, false)
        invites = nil
        database = disk.isDurable ? disk : nil
        schedule = { disk.enqueue(isWrite: $0, on: loop, $1) }
    }

    /// Adds a message to ``notes``.
    package func note(_ damage: String) { health.note(damage) }

    /// Runs an operation on the disk's thread, after the earlier ones.
    package func enqueue(_ operation: @escaping @Sendable () -> Void) { schedule(true, operation) }

    /// Waits for the operations so far, unless the disk hangs.
    package func flush() async {
        guard health.hang == nil else { return }
        let waiter: Waiter = Waiter()
        var watchdog: Task<Void, any Error>?
        await withCheckedContinuation { continuation in
            waiter.continuation.withLock { $0 = continuation }
            schedule(false) { waiter.resume() }
            guard isReal else { return }
            watchdog = Task.detached { [health] in
                repeat { try await Task.sleep(for: .milliseconds(250)) } while health.hang == nil
                waiter.resume()
            }
        }
        watchdog?.cancel()
    }

    /// A room that this node was removed from is resumed only by a new invitation, with its values.
    package func save(_ room: StoredRoom, name: String) {
        record = room.record
        rejection = room.standing == .removed ? .removed : nil
        guard !room.record.isTemporary else { return }
        let stored: MeshStore.RoomRecord = encode(room, name: name)
        if let saved,
            (saved.name, saved.addresses, saved.state) == (name, stored.addresses, stored.state)
        {
            return
        }
        save(stored)
    }

    private func encode(_ room: StoredRoom, name: String) -> MeshStore.RoomRecord {
        MeshStore.RoomRecord(
            secret: room.record.secret,
            name: name,
            addresses: room.record.addresses,
            state: RecordState(room, isDurable: database != nil).encoded,
            savedSeconds: SystemClock.unixSeconds()
        )
    }

    private func save(_ stored: MeshStore.RoomRecord) {
        guard let store else { return }
        saved = stored
        enqueue { [health] in Self.save(stored, in: store, health: health) }
    }

    private static func save(
        _ record: MeshStore.RoomRecord,
        in store: any RoomFiles,
        health: DiskHealth
    ) {
        do {
            // The room saved last is resumed, even within one second or after the clock was set back.
            var latest: MeshStore.RoomRecord = record
            if let other = try? store.load().records.first(where: { $0.room != record.room }) {
                latest.savedSeconds = max(record.savedSeconds, other.savedSeconds &+ 1)
            }
            try store.save(latest)
            health.retract(orphanNote(store.databasePath(record.room)))
            health[.record] = nil
        } catch {
            health[.record] = "\(error)"
        }
    }

    private static func orphanNote(_ database: String) -> String {
        "the '.room' file of '\(database)' is missing; join that room again, or delete its files"
    }

    /// Saves the record again if that failed, and restores the files that were deleted.
    package func repair() {
        guard health.hang == nil, saved != nil else { return }
        schedule(health[.record] != nil) { [database, repair = makeRepair()] in
            repair()
            database?.refreshMark()
        }
    }

    private func makeRepair() -> @Sendable () -> Void {
        { [store, database, saved, health] in
            guard let store, let saved else { return }
            var wasDeleted: Bool = health[.record] == nil && !store.hasRecord(saved.room)
            if wasDeleted || health[.record] != nil { Self.save(saved, in: store, health: health) }
            do throws(DatabaseError) {
                if try database?.restoreIfDeleted() == true { wasDeleted = true }
            } catch {
                health[.state] = error.description
            }
            if wasDeleted {
                health.note(
                    "files in '\(store.path)' were deleted while in use, and were written again"
                )
            }
        }
    }

    /// Calls `completion` when the write and the record that it depends on are on disk, or have failed.
    package func write(
        _ write: StorageWrite,
        completion: @escaping @Sendable (StorageWrite.Outcome) -> Void
    ) {
        guard let store, let database, let room = record?.secret.room,
            let path = databasePath(of: room)
        else { return completion(.failed) }
        // A database that was not loaded has lost its record, and may hold the only copy of a write.
        if exchange(&openRoom, with: room) != room, store.hasDatabase(room) {
            enqueue { database.setAside(path) }
        }
        enqueue { [health, folder, repair = makeRepair()] in
            let hadFailed: Bool = health[.state] != nil
            if hadFailed || health[.record] != nil || folder?.mayHaveChanged() != false { repair() }
            // After a failure other than a full disk, only a write of the whole state may follow.
            guard health[.state] == nil || hadFailed && (write.replacesAll || health.isFull) else {
                return completion(.failed)
            }
            guard health[.record] == nil else { return completion(.rolledBack) }
            do throws(DatabaseError) {
                try database.write(write, to: path)
                health[.state] = nil
                completion(.stored)
            } catch {
                if case .damaged = error {
                    health.note("\(error), and is now '\(database.setAside(path))'")
                }
                health[.state] = error.description
                if case .full = error { health.isFull = true }
                completion(health.isFull ? .rolledBack : .failed)
            }
        }
        // The kernel often queues the disk's thread behind this one, which goes on to verify and apply
        // earlier entries. That work can wait until the disk is busy.
        if isReal { yieldProcessor() }
    }

    package func closeDatabase() { if let database { enqueue { database.close() } } }

    /// When the open database was created, in Unix milliseconds.
    package var databaseCreated: Int64? {
        guard isReal, let path = openRoom.flatMap(databasePath(of:)) else { return nil }
        return FilePath(path).createdMilliseconds
    }

    func databasePath(of room: RoomID) -> String? {
        if lastPath?.room != room { lastPath = store.map { (room, $0.databasePath(room)) } }
        return lastPath?.path
    }

    /// Overwrites a room's record, and keeps its state for a later invitation or recovery.
    package func forgetSecrets(of room: StoredRoom, name: String) {
        var random: SystemSecrets = SystemSecrets()
        closeDatabase()
        save(encode(room.afterLeaving(overwritingWith: &random), name: name))
    }

    /// Deletes a room's files; ``failure`` says why if some remain.
    package func delete(_ room: RoomID) {
        guard let store else { return }
        (saved, openRoom) = (nil, nil)
        closeDatabase()
        enqueue { [health] in
            health[.state] = nil
            do {
                try store.delete(room)
                health[.record] = nil
            } catch {
                health[.record] = "\(error)"
            }
        }
    }

    /// The rooms whose state this node can go on from.
    package var roomsWithState: [RoomID] {
        guard let store, database != nil, let records = try? store.load().records else { return [] }
        return records.map(\.room).filter(store.hasDatabase)
    }

    /// Saves a record of an earlier format again, so that its version never opens what this one writes.
    private func upgradeRecord(of room: RoomID) {
        guard var file = try? store?.load().records.first(where: { $0.room == room }),
            let state = try? RecordState(decoding: file.state), state.isOutdated
        else { return }
        file.state = state.encoded
        save(file)
    }

    /// Reads a room's state; a damaged one is set aside for the other members to replace.
    package func loadState(of room: RoomID) throws(StorageError) -> RecoveredState? {
        guard let database, let path = store?.databasePath(room) else { return nil }
        openRoom = room
        upgradeRecord(of: room)
        do {
            var (state, doubt): (StoredState, DatabaseDoubt?) = try database.load(from: path)
            if state == StoredState(), durableRoom == room {
                throw DatabaseError.missing(path: path)
            }
            state.mayBeStale = doubt != nil
            mayBeRestored = doubt != nil
            let recovered: RecoveredState? = try RecoveredState(room: state)
            if let doubt {
                health.note(
                    "the room's database \(doubt.rawValue); anything that it lacks comes from the other members"
                )
            }
            return recovered
        } catch DatabaseError.missing {
            database.setAside(path)
            health.note(
                "the room's database '\(path)' was missing; its state comes from the other members"
            )
            return nil
        } catch DatabaseError.damaged, DatabaseError.unreadable, is WireError {
            damagedPath = database.setAside(path)
            return nil
        } catch {
            throw StorageError("\(error)")
        }
    }

    /// Returns the room that was stored last, unless that room has rejected the node with this key.
    package func load(
        for key: NodeID,
        named name: String? = nil
    ) throws(StorageError) -> MeshEngine.RoomRecord? {
        guard let room = try load(nil, named: name) else { return nil }
        rejection = room.standing == .removed ? .removed : room.rejects(key) ? .unknownKey : nil
        return rejection == nil ? room.record : nil
    }

    /// The rooms that the node has left without deleting their state, the latest first.
    package var keptRooms: [(room: RoomID, name: String, path: String)] {
        guard let store, let records = try? store.load().records else { return [] }
        return records.filter { file in
            (try? RecordState(decoding: file.state))?.room(in: file).standing == .left
                && store.hasDatabase(file.room)
        }
        .map { ($0.room, $0.name, store.databasePath($0.room)) }
    }

    package func hasDatabase(of room: RoomID) -> Bool { store?.hasDatabase(room) == true }

    /// Returns the given room, or else the last one that the node has not left of its own will.
    package func load(_ id: RoomID?, named name: String? = nil) throws(StorageError) -> StoredRoom?
    {
        guard let store else { return nil }
        do {
            let contents = try store.load()
            // Resuming an older room in place of the current one would hide the damage.
            if id == nil, let failure = contents.latestFailure { throw failure }
            for failure in contents.failures { health.note("\(failure)") }
            for path in contents.orphans { health.note(Self.orphanNote(path)) }
            for file in contents.records
            where id ?? file.room == file.room && name ?? file.name == file.name {
                let state: RecordState = try RecordState(decoding: file.state)
                let room: StoredRoom = state.room(in: file)
                guard id != nil || room.standing != .left else { continue }
                durableRoom = state.isDurable ? file.room : nil
                isOutdated = state.predatesChosenPolicy
                return room
            }
            // The room of that name may be one that cannot be read, and must not get a twin.
            if name != nil, let failure = contents.failures.first { throw failure }
            if name != nil, let path = contents.orphans.first {
                throw StorageError(Self.orphanNote(path))
            }
            return nil
        } catch is WireError {
            throw StorageError(
                "the saved room has a format that this version does not support",
                hint: "upgrade Huddle, or remove \(store.path) to discard the room"
            )
        } catch {
            throw StorageError("\(error)")
        }
    }
}
