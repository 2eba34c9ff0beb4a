package import MeshConsensus
package import MeshCrypto
import MeshNet
import MeshStore
import MeshWire
import Synchronization

/// The disk of a simulated machine, which outlives its nodes.
///
/// It holds the identity and the room's record. A durable one also holds the room's state, and
/// takes 2 ms of virtual time to sync each write.
package final class MemoryDisk: Sendable {
    private struct Operation {
        let isWrite: Bool
        let run: @Sendable () -> Void
    }

    private struct State {
        var identity: Identity?
        /// The newest first.
        var records: [RoomRecord] = []
        var databases: [String: StoredState] = [:]
        var pending: [Operation] = []
    }

    private static let syncTime: Duration = .milliseconds(2)

    package let isDurable: Bool
    private let state: Mutex<State> = Mutex(State())

    package init(isDurable: Bool) { self.isDurable = isDurable }

    /// The key of the machine's first node.
    package var identity: Identity? {
        get { state.withLock { $0.identity } }
        set { state.withLock { $0.identity = newValue } }
    }

    /// Runs an operation after the earlier ones, once the sync time has passed.
    func enqueue(isWrite: Bool, on loop: EventLoop, _ run: @escaping @Sendable () -> Void) {
        guard isDurable else { return run() }
        state.withLock { $0.pending.append(Operation(isWrite: isWrite, run: run)) }
        Task {
            await loop.sleep(for: Self.syncTime)
            state.withLock { $0.pending.isEmpty ? nil : $0.pending.removeFirst() }?.run()
        }
    }

    /// Ends the pending operations; after a power cut, the writes among them are lost.
    package func settle(losingWrites: Bool) {
        for operation in state.withLock({ exchange(&$0.pending, with: []) })
        where !losingWrites || !operation.isWrite {
            operation.run()
        }
    }
}

extension MemoryDisk: RoomFiles {
    var path: String { "the simulated disk" }

    func load() -> RoomStore.Contents {
        var contents: RoomStore.Contents = RoomStore.Contents()
        contents.records = state.withLock { $0.records }
        return contents
    }

    func save(_ record: RoomRecord) {
        state.withLock { $0.records = [record] + $0.records.filter { $0.room != record.room } }
    }

    func delete(_ room: RoomID) -> Bool {
        state.withLock { state in
            defer { state.records.removeAll { $0.room == room } }
            state.databases[databasePath(room)] = nil
            return state.records.contains { $0.room == room }
        }
    }

    func databasePath(_ room: RoomID) -> String { "\(room.bytes)" }

    func hasRecord(_ room: RoomID) -> Bool {
        state.withLock { $0.records.contains { $0.room == room } }
    }

    func hasDatabase(_ room: RoomID) -> Bool {
        state.withLock { $0.databases[databasePath(room)] != nil }
    }
}

extension MemoryDisk: StateDatabase {
    package func load(from path: String) -> (state: StoredState, doubt: DatabaseDoubt?) {
        (state.withLock { $0.databases[path] ?? StoredState() }, nil)
    }

    package func write(_ write: StorageWrite, to path: String) {
        state.withLock { $0.databases[path, default: StoredState()].apply(write) }
    }

    /// Nothing deletes a simulated file.
    package func restoreIfDeleted() -> Bool { false }

    package func setAside(_ path: String) -> String {
        state.withLock { $0.databases[path + ".damaged"] = $0.databases.removeValue(forKey: path) }
        return path + ".damaged"
    }

    /// There is no file to close.
    package func close() {}
}
