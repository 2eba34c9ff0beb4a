import MeshSession
package import MeshWire

/// A participant's arrival or departure, with what it says about that participant's messages.
package struct Turnover: Sendable {
    package enum Kind: Sendable {
        case arrived
        /// It has left the session; its node reports what it could not deliver.
        case left
        /// Its process has ended or left the room, or it was removed.
        case ended
        /// It was out of reach for too long, and may go on sending in another partition.
        case dropped
    }

    package let participant: ParticipantID
    package let node: NodeID
    package let kind: Kind

    init(arriving who: MeshSession.Participant) {
        (participant, node, kind) = (who.id, who.process.nodeID, .arrived)
    }

    init(_ who: MeshSession.Participant, leavingBecause reason: ParticipantLeaveReason) {
        (participant, node) = (who.id, who.process.nodeID)
        kind =
            switch reason {
            case .left: .left
            case .processLeft, .removed: .ended
            case .expired, .unobserved: .dropped
            }
    }
}

extension Session {
    /// The arrivals and departures from now on, in the order of the room's log.
    package func turnover() async -> MailboxSequence<Turnover> {
        await handle.read { $0.participants.subscribeToTurnover() }
    }
}
