import MeshCrypto
import MeshSession
import MeshWire

// What the module of Apple's names needs beside the public interface.

extension SessionUpdate {
    /// The slot that SharePlay's API uses, so that a room has one activity at a time.
    package static let activitySlot: String = "activity"
}

extension Session {
    /// Returns who is in the session now, and each change from then on.
    package func presence() async -> (
        present: Set<Participant>, changes: MailboxSequence<ParticipantChange>
    ) {
        await handle.read { hub in
            let changes: MailboxSequence<ParticipantChange> = hub.participants.subscribeToChanges()
            return (Set(hub.context.participants), changes)
        }
    }

    /// This node's participant as it is, or as it will be after the join; `nil` without a room.
    package var localParticipantToBe: Participant? {
        get async { await handle.read(\.participants.localToBe) }
    }
}

extension Node {
    /// Starts an activity in SharePlay's slot, in place of the one that this node knows there.
    ///
    /// If somebody else has started the same activity meanwhile, that session is returned and `isNew` is
    /// `false`. Nobody joins by this. Throws `noRoom`, `tooLarge`, `refused`, and `timedOut` after 5 s.
    package func activate(
        identifier: String,
        payload: [UInt8],
        metadata: [UInt8],
        options: Session.Options = Session.Options(),
        expected: SessionID? = nil
    ) async throws(HuddleError) -> (session: Session, isNew: Bool) {
        let activity: Activity = Activity(
            identifier: identifier,
            payload: payload,
            metadata: metadata
        )
        let stay: StayHandle = currentStay
        let (id, isNew): (SessionID, Bool) = try await stay.run { stay throws(HuddleError) in
            try await stay.sessions.activate(activity, options: options, expected: expected)
        }
        return (Session(SessionHandle(id, in: stay)), isNew)
    }

    /// Returns a handle for a session of the room that the node is in now.
    package func session(_ id: SessionID) -> Session { Session(SessionHandle(id, in: currentStay)) }
}

/// The hash that tells the names of message types apart.
package enum MessageHash {
    /// BLAKE2b-256.
    package static func blake2b256(_ bytes: RawSpan) -> [UInt8] {
        Hash.plain(bytes, outputBytes: 32)
    }
}
