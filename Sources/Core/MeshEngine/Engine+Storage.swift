package import MeshConsensus
import MeshCrypto
package import MeshSession
package import MeshWire

// Passes consensus's writes to the driver, and their outcomes back.
extension Engine {
    /// Whether the room's state is still the stored one, whose processes may all have ended.
    package var isRecovering: Bool { inspectConsensus { $0.isRecovering } ?? false }

    /// Whether the stored state may lack something that this node has acknowledged.
    package var isStale: Bool { inspectConsensus { $0.isStale } ?? false }

    /// The record to store, with the current roster.
    func completed(_ record: RoomRecord) -> RoomRecord {
        var record: RoomRecord = record
        (record.roster, record.secret) = (roster, roster?.secret ?? record.secret)
        (record.policy, record.level) = (policy, levels.required)
        return record
    }

    mutating func store(_ write: StorageWrite) {
        switch membership {
        case .entering(_, let record, _) where write.snapshots != nil:
            // The others count on this vote from now on, so the node must be able to come back.
            events.append(.roomRecord(completed(record)))
        default: break
        }
        events.append(.store(write))
    }

    mutating func finishWrite(_ id: UInt64, isStored: Bool, now: Instant) {
        consensus?.finishWrite(id, isStored: isStored, now: now)
        switch membership {
        case .entering(let request, let record, _) where !isStored,
            .resuming(let request, let record, _) where !isStored:
            waitAsMember(record, request: request, now: now)
        default: break
        }
    }

    /// Whether this node is cut off, has no disk and is about to leave, so that a write would end with it.
    var isLeavingAlone: Bool {
        deferred.isLeavingRoom && !process.isDurable && view?.members.count == 1
            && inspectConsensus { !$0.estranged.isEmpty } == true
    }

    /// Whether a command must be refused while no member has a disk.
    ///
    /// A program would otherwise acknowledge a change to a stored session and lose it by exiting.
    func needsDisk(_ command: RoomCommand, in id: SessionID) -> Bool {
        guard process.kind == .temporary, let session = observer.seen.session(id) else {
            return false
        }
        switch command {
        case .put, .compareAndSet, .delete, .add, .insert, .withdraw, .edit, .appendCommands:
            return session.lifetime == .stored
                || session.participants.contains(where: \.process.isDurable)
        case .append, .acceptMove: return session.lifetime == .stored && observer.seen.level >= .one
        default: return false
        }
    }
}

extension RecoveredState {
    /// Decodes a room's state; returns `nil` for a store that was never written.
    package init?(
        room stored: StoredState,
        retention: RetentionLimits = .standard,
        features: FeatureSet = .current
    ) throws(WireError) {
        guard stored != StoredState() else { return nil }
        try self.init(
            stored,
            machine: RoomState.empty(retention, features: features),
            digest: { Hash.digest(.entry, $0) }
        )
    }
}
