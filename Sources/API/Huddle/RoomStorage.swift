import MeshConsensus
import MeshCrypto
import MeshEngine
import MeshNet
import MeshStore
import MeshWire
import Synchronization

/// Keeps the room's record on disk, so that the node can resume it; confined to the node's thread.
final class RoomStorage {
    private final class Outcome: Sendable {
        let failure: Mutex<String?> = Mutex(nil)
    }

    /// The record of the current room.
    var record: MeshEngine.RoomRecord?
    /// Why the last write failed.
    var failure: String? { outcome.failure.withLock { $0 } }
    /// The last write, which waits for those before it.
    private(set) var saving: Task<Void, Never>?

    /// `nil` for a simulated node.
    private let store: RoomStore?
    private let folder: String
    private let outcome: Outcome = Outcome()

    init(_ store: RoomStore?, folder: String) {
        self.store = store
        self.folder = folder
    }

    func save(_ record: MeshEngine.RoomRecord, name: String) {
        self.record = record
        guard let store else { return }
        let stored = MeshStore.RoomRecord(
            secret: record.secret,
            name: name,
            addresses: record.addresses,
            state: record.policy.map(Self.bytes) ?? [],
            savedSeconds: SystemClock.unixSeconds()
        )
        // The disk may take its time, and this thread keeps the room alive meanwhile.
        saving = Task.detached { [store, outcome, previous = saving] in
            await previous?.value
            do {
                // The room saved last is resumed, even within one second or after the clock was set back.
                var latest: MeshStore.RoomRecord = stored
                if let other = try? store.load().records.first(where: { $0.room != stored.room }) {
                    latest.savedSeconds = max(stored.savedSeconds, other.savedSeconds &+ 1)
                }
                try store.save(latest)
                outcome.failure.withLock { $0 = nil }
            } catch {
                outcome.failure.withLock { $0 = "\(error)" }
            }
        }
    }

    func delete(_ room: RoomID) throws(HuddleError) {
        do {
            try store?.delete(room)
        } catch {
            throw HuddleError(
                .roomFile,
                "left the room, but cannot delete its file: \(error)",
                hint: "remove \(folder)"
            )
        }
    }

    /// The room's rule as the file's state holds it; files of before have none.
    static func bytes(_ policy: MeshConsensus.PartitionPolicy) -> [UInt8] {
        var writer = ByteWriter(capacity: 8)
        policy.encode(into: &writer)
        return writer.bytes
    }

    /// Throws at what this version does not know: another rule would make another room.
    static func policy(_ bytes: [UInt8]) throws(WireError) -> MeshConsensus.PartitionPolicy {
        guard !bytes.isEmpty else { return .available }
        var reader = ByteReader(bytes.raw)
        let policy = try MeshConsensus.PartitionPolicy(reading: &reader)
        try reader.finish()
        return policy
    }

    /// The room stored last, if any.
    func load() throws(HuddleError) -> MeshEngine.RoomRecord? {
        guard let store else { return nil }
        do {
            let contents = try store.load()
            if let failure = contents.failures.first, contents.records.isEmpty { throw failure }
            guard let stored = contents.records.first else { return nil }
            return MeshEngine.RoomRecord(
                secret: stored.secret,
                name: stored.name,
                addresses: stored.addresses,
                policy: try Self.policy(stored.state)
            )
        } catch let error as RoomStoreError {
            throw HuddleError(.roomFile, error.description)
        } catch is WireError {
            throw HuddleError(
                .roomFile,
                "the saved room uses a partition policy that this version does not support",
                hint: "upgrade Huddle, or remove \(folder) to discard the room"
            )
        } catch {
            preconditionFailure("unexpected error: \(error)")
        }
    }
}
