import MeshEngine
import MeshSession
import MeshWire

/// Tells the application who takes part in a session, and what happens to this node's own part in it.
final class ParticipantTracker {
    /// A ``SessionUpdate`` without its handle, which would keep the node alive.
    struct Info {
        let slot: String
        var activity: SessionActivity
        let initiator: NodeID
        let isLocallyInitiated: Bool
    }

    /// The session as the application last saw it; `nil` before its start and after its end.
    private(set) var info: Info?
    /// A leave or an end that the room could not take, and that is retried with each view.
    var owedCommand: RoomCommand?

    private let session: SessionContext
    private var events: Broadcast<SessionEvent> = Broadcast(capacity: 4096)
    private let changes: Broadcast<ParticipantChange> = Broadcast(capacity: 4096)
    private let lists: Broadcast<[Participant]> = Broadcast(capacity: 1)
    private let turnover: Broadcast<Turnover> = Broadcast(capacity: 256)
    private var isListChanged: Bool = false
    private var drawnNonce: UInt64?

    init(_ session: SessionContext) { self.session = session }

    /// The random part of the next join, drawn early so that the participant's ID is known before it.
    var nonce: UInt64 {
        if let drawnNonce { return drawnNonce }
        let random: SessionID = session.port.newIdentifier()
        let nonce: UInt64 = random.bytes.prefix(8).reduce(0) { $0 << 8 | UInt64($1) }
        drawnNonce = nonce
        return nonce
    }

    /// The identifier that this node's participant has, or will have after the join.
    var localID: ParticipantID? {
        session.localParticipant?.participantID
            ?? session.room.state?.participantID(
                session: session.id,
                process: session.port.process,
                nonce: nonce
            )
    }

    /// This node's participant as it is, or as it will be after the join.
    var localToBe: Participant? {
        if let participant = session.localParticipant { return participant }
        return localID.map {
            Participant(
                participantID: $0,
                node: session.port.process.nodeID,
                profile: session.profiles.own,
                person: session.port.person.map(PersonKey.init),
                number: 0,
                isPresent: true,
                isNearbyWithLocalParticipant: true
            )
        }
    }

    /// Makes the next join draw another ``nonce``.
    func discardNonce() { drawnNonce = nil }

    // MARK: Readers

    func subscribeToEvents() -> MailboxSequence<SessionEvent> {
        guard info != nil else {
            let end: SessionEvent = .invalidated(session.end ?? .joinRefused(.unknownSession))
            return Broadcast(capacity: 1).subscribe(startingWith: [end])
        }
        return events.subscribe(startingWith: session.local.map { [.joined($0)] } ?? [])
    }

    func subscribeToChanges() -> MailboxSequence<ParticipantChange> { changes.subscribe() }

    func subscribeToLists() -> MailboxSequence<[Participant]> {
        lists.subscribe(startingWith: session.isOver ? [] : [session.participants])
    }

    func subscribeToTurnover() -> MailboxSequence<Turnover> { turnover.subscribe() }

    // MARK: Events

    func didStart(_ state: RoomSession) {
        assert(state.id == session.id && !session.isOver)
        info = Info(
            slot: state.slot,
            activity: SessionActivity(state.activity),
            initiator: state.initiator.nodeID,
            isLocallyInitiated: state.initiator == session.port.process
        )
    }

    func didJoin(as local: Participant) {
        drawnNonce = nil
        events.send(.joined(local))
    }

    func didChange(_ activity: SessionActivity) {
        info?.activity = activity
        events.send(.activityChanged(activity))
    }

    func didChange(_ options: SessionOptions) {
        events.send(
            .optionsChanged(Session.Options(options, session.state?.lifetime ?? .untilEmpty))
        )
    }

    func didMissMessages() {
        events.send(.away)
        if session.room.view?.isRecovering != true { events.send(.back) }
    }

    func setRecovering(_ isRecovering: Bool) {
        if session.local != nil { events.send(isRecovering ? .away : .back) }
    }

    func publish(_ change: @autoclosure () -> ParticipantChange) {
        changes.send(change())
        isListChanged = true
    }

    func publish(_ change: Turnover) { turnover.send(change) }

    /// Publishes one list for a run of changes.
    func publishList() {
        if exchange(&isListChanged, with: false) { lists.send(session.participants) }
    }

    func endParticipation(_ reason: GroupSessionError) {
        events.send(.invalidated(reason))
        session.renew(&events)
        drawnNonce = nil
        owedCommand = nil
    }

    func finish() {
        info = nil
        changes.finish()
        lists.finish()
        turnover.finish()
    }
}
