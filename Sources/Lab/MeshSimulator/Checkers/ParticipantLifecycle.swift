package import MeshWire

/// A participant joins once, leaves at most once, and its join precedes its messages.
///
/// Seen with the eyes of one process; a process that was off the log may see a participant's join
/// again when a merge or a snapshot replaced its state, which counts as a return.
package struct ParticipantLifecycle: Sendable {
    package static let invariant =
        "a participant has one join and at most one leave event, and nothing is heard from it after"

    private struct Sight: Hashable, Sendable {
        var observer: Life
        var participant: ParticipantID
    }

    private enum Phase: Sendable { case present, left, ended }

    private var phases: [Sight: Phase] = [:]
    private var sessions: [ParticipantID: SessionID] = [:]
    private var replaced: Set<Life> = []

    package init() {}

    /// The observer's state was replaced by a snapshot or an earlier checkpoint.
    package mutating func replaceState(of observer: Life) {
        replaced.insert(observer)
    }

    package mutating func join(
        _ participant: ParticipantID,
        in session: SessionID,
        seenBy observer: Life
    ) throws(Violation) {
        sessions[participant] = session
        let sight = Sight(observer: observer, participant: participant)
        switch phases[sight] {
        // A session starts again only when a merge undoes its end, which is announced later.
        case nil, .ended: break
        case .left where replaced.contains(observer): break
        case .left, .present:
            throw Violation(Self.invariant, "\(observer) saw \(participant) join twice")
        }
        phases[sight] = .present
    }

    package mutating func leave(
        _ participant: ParticipantID,
        seenBy observer: Life
    ) throws(Violation) {
        let sight = Sight(observer: observer, participant: participant)
        guard phases[sight] == .present else {
            throw Violation(
                Self.invariant,
                "\(observer) saw \(participant) leave while not in the session"
            )
        }
        phases[sight] = .left
    }

    /// The session ended with all its participants, none of which gets an event of its own.
    package mutating func endSession(_ session: SessionID, seenBy observer: Life) {
        // order: each is set alike
        for sight in phases.keys
        where sight.observer == observer && sessions[sight.participant] == session {
            if phases[sight] == .present { phases[sight] = .ended }
        }
    }

    /// The observer left the room and starts from nothing if it comes back.
    package mutating func forget(_ observer: Life) {
        // order: a filter keeps none
        phases = phases.filter { $0.key.observer != observer }
    }

    package func receive(
        from participant: ParticipantID,
        at observer: Life
    ) throws(Violation) {
        let sight = Sight(observer: observer, participant: participant)
        guard phases[sight] != nil else {
            throw Violation(
                Self.invariant,
                "\(observer) received a message from \(participant) before its join"
            )
        }
    }
}
