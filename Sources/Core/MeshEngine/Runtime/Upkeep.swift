import MeshSession
import MeshWire

/// What a node does unasked: expiring who stays away, and dialing who is missing.
struct Upkeep: Sendable {
    /// Something absent whose time runs.
    struct Absence: Sendable {
        var session: SessionID
        /// The participant that is away; `nil` for a session that nobody has joined.
        var participant: ParticipantID?
        var until: Instant
    }

    /// Who is away and since when, as this node saw it; bounded by the room's state.
    private(set) var absences: [Absence] = []
    /// Nodes that consensus wants a pair with.
    private(set) var wantedNodes: [NodeID] = []
    /// The latest programs of this node whose ports have closed.
    private var exitedPrograms: [ProcessID] = []

    var deadline: Instant? { absences.lazy.map(\.until).min() }

    mutating func wanted(_ nodeID: NodeID) {
        guard !wantedNodes.contains(nodeID), wantedNodes.count < Limits.members else { return }
        wantedNodes.append(nodeID)
    }

    mutating func noteExit(of program: ProcessID) {
        guard !exitedPrograms.contains(program) else { return }
        exitedPrograms = exitedPrograms.suffix(Limits.members - 1) + [program]
    }

    /// Returns the commands that spare senders the wait for programs which cannot come back.
    func expiries(in room: RoomState) -> [Correction] {
        guard !exitedPrograms.isEmpty else { return [] }
        return room.away.filter { exitedPrograms.contains($0.participant.process) }
            .map { Correction(.expire($0.participant.id), in: $0.session) }
    }

    mutating func takeWanted() -> [NodeID] {
        defer { wantedNodes = [] }
        return wantedNodes
    }

    /// Keeps the list of absences true after a change of the room.
    mutating func note(
        _ change: RoomEvent,
        grace: Duration,
        unjoined: Duration,
        now: Instant
    ) {
        switch change {
        case .participantAway(let session, let participant):
            start(session, participant.id, until: now + grace)
        case .participantBack(let session, let participant),
            .participantLeft(let session, let participant, _):
            absences.removeAll { $0.session == session && $0.participant == participant.id }
        case .sessionStarted(let session) where session.lifetime != .stored:
            start(session.id, nil, until: now + unjoined)
        case .participantReturned(let session, let participant) where !participant.isPresent:
            start(session, participant.id, until: now + grace)
        case .participantJoined(let session, _), .participantReturned(let session, _):
            absences.removeAll { $0.session == session && $0.participant == nil }
        case .sessionEnded(let session, _):
            absences.removeAll { $0.session == session }
        default:
            break
        }
    }

    private mutating func start(
        _ session: SessionID,
        _ participant: ParticipantID?,
        until: Instant
    ) {
        absences.removeAll { $0.session == session && $0.participant == participant }
        absences.append(Absence(session: session, participant: participant, until: until))
    }

    /// The absences whose time is over; each is looked at again after `spacing`, until the log ends it.
    mutating func takeExpired(now: Instant, spacing: Duration) -> [Absence] {
        var expired: [Absence] = []
        for index in absences.indices where absences[index].until <= now {
            expired.append(absences[index])
            absences[index].until = now + spacing
        }
        return expired
    }
}
