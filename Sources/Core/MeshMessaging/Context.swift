import MeshSession
import MeshTransport
import MeshWire

/// The inputs and outputs that the parts of ``Messaging`` share.
final class Context {
    var now: Instant = .zero
    /// The longest round-trip timeout to a peer; timers that wait for peers add it.
    var roundTrip: Duration = .zero
    let roster: Roster
    let retention: MessagingRetention
    /// The log position of the room's state here, and of its last change.
    var applied: Position = .zero
    var lastChange: Position = .zero
    /// Whether the local view is primary.
    var isPrimary: Bool = false
    /// Whether the state may show final writes that the primary side has not confirmed.
    var awaitsPrimary: Bool = false
    /// When the first message stops waiting for the room's state; `nil` if none waits.
    var stateDeadline: Instant?
    /// When idle transport channels must be closed; `nil` while no connection is short of them.
    var reclaimDeadline: Instant?
    let events: any MessagingEventSink
    var submissions: [Messaging.Submission] = []
    /// The allowance of the posted sends that were accepted since the driver last asked.
    var allowance: Int = 0
    /// The peers with acknowledgments to send.
    var unflushed: [Peer] = []
    var statistics: MessagingStatistics = MessagingStatistics()

    init(events: any MessagingEventSink, retention: MessagingRetention) {
        (self.events, self.retention) = (events, retention)
        roster = Roster(departureLimit: retention.departedSenders)
    }
}

/// Who is in each session, and who left within the grace period.
final class Roster {
    private struct Departure {
        let session: SessionID
        let participant: Participant
        let wasRemoved: Bool
        /// Whether it went without a leave of its own, which would have waited for its messages.
        let wasDropped: Bool
        let expiry: Instant
    }

    private(set) var room: RoomState?
    /// Grows with every update.
    private(set) var version: Int = 0
    /// The participants of each session, and the local one; a send need not copy the room for them.
    private var sessions:
        InPlaceArray<(id: SessionID, participants: [Participant], local: Participant?)> = []
    private var departures: Ring<Departure> = Ring()
    private let departureLimit: Int

    init(departureLimit: Int) { self.departureLimit = departureLimit }

    var deadline: Instant? { departures.isEmpty ? nil : departures[0].expiry }

    func participants(of session: SessionID) -> [Participant] {
        index(of: session).map { sessions[$0].participants } ?? []
    }

    func local(in session: SessionID) -> Participant? {
        index(of: session).flatMap { sessions[$0].local }
    }

    func localID(in session: SessionID) -> ParticipantID? {
        index(of: session).flatMap { sessions[$0].local?.id }
    }

    func contains(_ id: ParticipantID, in session: SessionID) -> Bool {
        participants(of: session).contains { $0.id == id }
    }

    /// Returns the participant if its messages may be admitted.
    ///
    /// A leave can overtake earlier messages, so a participant remains a valid sender for the grace
    /// period, unless it was kicked or banned. If it was dropped, that ends when its process joins
    /// again, because its remaining messages would follow newer ones.
    func sender(_ id: ParticipantID, in session: SessionID) -> Participant? {
        if let current = participants(of: session).first(where: { $0.id == id }) { return current }
        guard let gone = departure(of: id, from: session), !gone.wasRemoved else { return nil }
        let hasSuccessor: Bool = participants(of: session).contains {
            $0.process == gone.participant.process
        }
        return gone.wasDropped && hasSuccessor ? nil : gone.participant
    }

    func hasLeft(_ id: ParticipantID, _ session: SessionID) -> Bool {
        departure(of: id, from: session) != nil
    }

    func update(_ new: RoomState?, changes: [RoomEvent], process: ProcessID, now: Instant) {
        for change in changes {
            switch change {
            case .participantLeft(let session, let participant, let reason):
                let state: RoomSession? = new?.session(session)
                let wasRemoved: Bool =
                    state?.kicked.contains(participant.id) == true
                    || state?.bans.contains(participant.process.nodeID) == true
                record(
                    participant,
                    session,
                    wasRemoved: wasRemoved,
                    wasDropped: reason != .left,
                    now: now
                )
            case .sessionEnded(let session, _):
                if let own = local(in: session) { record(own, session, wasRemoved: true, now: now) }
            default: break
            }
        }
        (room, version) = (new, version + 1)
        sessions = InPlaceArray(
            (new?.sessions ?? []).map { ($0.id, $0.participants, $0.participant(of: process)) }
        )
    }

    func expire(now: Instant) {
        while let deadline, deadline <= now { departures.dropFirst() }
    }

    private func record(
        _ participant: Participant,
        _ session: SessionID,
        wasRemoved: Bool,
        wasDropped: Bool = false,
        now: Instant
    ) {
        departures.append(
            Departure(
                session: session,
                participant: participant,
                wasRemoved: wasRemoved,
                wasDropped: wasDropped,
                expiry: now + Limits.grace
            )
        )
        if departures.count > departureLimit { departures.dropFirst() }
    }

    private func index(of session: SessionID) -> Int? {
        sessions.indices.first { sessions[$0].id == session }
    }

    private func departure(of id: ParticipantID, from session: SessionID) -> Departure? {
        departures.elements.last { $0.participant.id == id && $0.session == session }
    }
}
