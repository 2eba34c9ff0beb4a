import MeshCrypto
import MeshSession
package import MeshWire

/// Answers questions about the whole of the room's state, as this node has it.
package struct RoomSummary {
    private let port: any EnginePort

    init(port: any EnginePort) { self.port = port }

    private var sessions: [RoomSession] { port.room?.sessions ?? [] }

    /// Two members have the same digest only if they have the same state.
    package var digest: Digest? {
        port.room.flatMap { Digest(Hash.plain($0.snapshot().raw, outputBytes: 32)) }
    }

    /// Whether the room has lasting values, log entries, a state machine, or the losing values of a merge.
    package var holdsData: Bool {
        port.room?.conflicts.isEmpty == false
            || sessions.contains {
                $0.values.count > $0.values.totals.ephemeralCount || !$0.log.isUnused
            }
    }

    /// The participants of all sessions, with their nodes' keys.
    package var participantKeys: [(id: ParticipantID, key: NodeID)] {
        sessions.flatMap(\.participants).map { ($0.id, $0.process.nodeID) }
    }

    package var usage: RoomUsage { RoomUsage(sessions) }

    /// The locks of all sessions, in the order of their oldest requests.
    package var lockQueues: [LockQueue] { LockQueue.queues(of: port.room?.locks.requests ?? []) }

    /// The sessions that have values, oldest first, all from one state of the room.
    package var listings: [SessionListing] { SessionListing.listings(of: sessions) }

    /// The activity in SharePlay's slot, and whether this process has started it.
    package var slotActivity: (activity: SessionActivity, isLocallyInitiated: Bool)? {
        port.room?.session(inSlot: SessionUpdate.activitySlot).map {
            (SessionActivity($0.activity), $0.initiator == port.process)
        }
    }

    /// Returns a session's kind of activity, or `nil` if there is no such session.
    package func activity(of session: SessionID) -> String? {
        port.room?.session(session)?.activity.identifier
    }
}
