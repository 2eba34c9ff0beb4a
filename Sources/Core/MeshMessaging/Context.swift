import MeshSession
import MeshTransport
import MeshWire

/// The inputs and outputs that the parts of ``Messaging`` share.
final class Context {
    var now: Instant = .zero
    /// The longest round-trip timeout to a peer; timers that wait for peers add it.
    var roundTrip: Duration = .zero
    var roster: Roster = Roster()
    var events: [MessagingEvent] = []
    var submissions: [Messaging.Submission] = []
    var statistics: MessagingStatistics = MessagingStatistics()
}

/// Who is in each session, and who left within the grace period.
struct Roster {
    private struct Departure {
        let session: SessionID
        let participant: Participant
        let wasRemoved: Bool
        let expiry: Instant
    }

    private(set) var room: RoomState?
    private var process: ProcessID?
    private var departures: Queue<Departure> = Queue()
    private static let departureLimit: Int = 1024

    var deadline: Instant? { departures.first?.expiry }

    func participants(of session: SessionID) -> [Participant] {
        room?.participants(of: session) ?? []
    }

    func local(in session: SessionID) -> Participant? {
        participants(of: session).first { $0.process == process }
    }

    func contains(_ id: ParticipantID, in session: SessionID) -> Bool {
        participants(of: session).contains { $0.id == id }
    }

    /// Returns the participant if its messages may be admitted.
    ///
    /// A leave can overtake earlier messages, so a participant remains a valid sender for the grace
    /// period, unless it was kicked or banned.
    func sender(_ id: ParticipantID, in session: SessionID) -> Participant? {
        if let current = participants(of: session).first(where: { $0.id == id }) { return current }
        return departure(of: id, from: session).flatMap { $0.wasRemoved ? nil : $0.participant }
    }

    func hasLeft(_ id: ParticipantID, _ session: SessionID) -> Bool {
        departure(of: id, from: session) != nil
    }

    mutating func update(_ new: RoomState?, changes: [RoomEvent], process: ProcessID, now: Instant)
    {
        for change in changes {
            switch change {
            case .participantLeft(let session, let participant, _):
                let state: RoomSession? = new?.session(session)
                let wasRemoved: Bool =
                    state?.kicked.contains(participant.id) == true
                    || state?.bans.contains(participant.process.nodeID) == true
                record(participant, session, wasRemoved: wasRemoved, now: now)
            case .sessionEnded(let session, _):
                if let own = local(in: session) { record(own, session, wasRemoved: true, now: now) }
            default: break
            }
        }
        room = new
        self.process = process
    }

    mutating func expire(now: Instant) {
        while let deadline, deadline <= now { departures.popFirst() }
    }

    private mutating func record(
        _ participant: Participant,
        _ session: SessionID,
        wasRemoved: Bool,
        now: Instant
    ) {
        departures.append(
            Departure(
                session: session,
                participant: participant,
                wasRemoved: wasRemoved,
                expiry: now + Limits.grace
            )
        )
        if departures.count > Self.departureLimit { departures.popFirst() }
    }

    private func departure(of id: ParticipantID, from session: SessionID) -> Departure? {
        (0..<departures.count).reversed().lazy.compactMap { departures[$0] }
            .first { $0.participant.id == id && $0.session == session }
    }
}
