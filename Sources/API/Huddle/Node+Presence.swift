import MeshCrypto
import MeshEngine
import MeshNet
import MeshSession
package import MeshWire

// What the module of Apple's names needs beside the public interface.
extension Node {
    /// Who is in a session now, and each change of it from then on.
    package func presence(
        of session: Session
    ) -> (present: Set<Participant>, changes: MailboxSequence<ParticipantChange>) {
        let changes: MailboxSequence<ParticipantChange> = registry[session.key].observers
            .participants.subscribe()
        return (Set(participants(of: session.key)), changes)
    }

    /// What runs in the slot of which the room has one, and whether this process started it.
    package func slotActivity() -> (activity: SessionActivity, isLocallyInitiated: Bool)? {
        driver.engine.room?.session(inSlot: Self.activitySlot).map { session in
            (SessionActivity(session.activity), session.initiator == driver.engine.process)
        }
    }

    /// This node's participant of a session, as it is or will be called once it has joined; `nil` if there
    /// is no such session.
    package func localParticipantToBe(of session: Session) -> Participant? {
        if let participant = localParticipant(of: session.key) { return participant }
        guard let id = localParticipantID(of: session.key) else { return nil }
        return Participant(
            participantID: id,
            node: self.id,
            profile: profile,
            person: driver.engine.person.map(PersonKey.init),
            number: 0,
            isPresent: true,
            isNearbyWithLocalParticipant: true
        )
    }
}

// The node's clock, by which everything waits that waits for the node: virtual in a simulation.
extension Node {
    /// The clock of now, from anywhere.
    package nonisolated var instant: Instant { loop.now }

    /// Ends `duration` later by the node's clock, or when the task is cancelled.
    package nonisolated func sleep(for duration: Duration) async {
        await loop.sleep(for: duration)
    }
}

/// The hash that names of message types are told by.
package enum MessageHash {
    /// BLAKE2b-256.
    package static func blake2b256(_ bytes: RawSpan) -> [UInt8] {
        Hash.plain(bytes, outputBytes: 32)
    }
}
