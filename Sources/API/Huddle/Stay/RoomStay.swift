import HuddleStorage
import MeshCrypto
import MeshEngine
import MeshMessaging
import MeshSession
import MeshTransport
import MeshWire

/// One stay of a node in a room, from the attempt to enter it until the node is out again.
///
/// It owns the components of that stay, and routes the room's events to them. Handles refer to it, and
/// find it inert once it is over.
package final class RoomStay {
    package let members: MemberList
    package let primary: PrimarySide
    package let commands: CommandRunner
    package let sessions: SessionKeeper
    package let summary: RoomSummary
    package let publisher: PublicationService
    let context: RoomContext
    let hubs: SessionRegistry
    let invites: InviteKeeper
    let lobby: LobbyKeeper
    let locks: LockService
    let notices: NoticeService
    let clock: ClockService
    /// This node's file offers in the room that it has resumed, until they are restored.
    package internal(set) var formerOffers: FormerOffers?

    private let updates: Broadcast<RoomUpdate> = Broadcast(capacity: NodeObservers.updateCapacity)
    private let rooms: StoredRooms
    private let observers: NodeObservers
    private let log: EventLog?
    /// What has changed since ``publishChanges()``.
    private var isStateChanged: Bool = false
    private var isViewChanged: Bool = false

    init(_ services: NodeServices, number: UInt64) {
        let configuration: NodeConfiguration = services.configuration
        let profiles: ProfileCache = services.profiles
        context = RoomContext(port: services.port, number: number)
        primary = PrimarySide(context, profiles: profiles)
        commands = CommandRunner(context, primary: primary, fences: configuration.inheritedFences)
        members = MemberList(context, commands, profiles: profiles, rooms: services.rooms)
        hubs = SessionRegistry(context) { [context, commands, contents = services.contents] id in
            SessionHub(
                SessionContext(id, in: context, commands, profiles: profiles),
                contents: contents,
                servesClients: configuration.servesClients
            )
        }
        sessions = SessionKeeper(context, commands, hubs: hubs)
        summary = RoomSummary(port: services.port)
        publisher = PublicationService(context, members: members, hubs: hubs)
        invites = services.invites
        lobby = LobbyKeeper(context)
        locks = LockService(context, primary: primary)
        notices = NoticeService(
            hubs,
            sessions,
            profiles: profiles,
            forwardingTo: services.observers.notices
        )
        clock = ClockService(context)
        rooms = services.rooms
        observers = services.observers
        log = services.log
    }

    package var name: String { context.name }
    package var isJoined: Bool { context.isJoined && !context.isOver }
    var roomID: RoomID? { rooms.storage.record?.secret.room }

    func subscribe() -> MailboxSequence<RoomUpdate> { updates.subscribe() }

    /// Returns the running sessions, and then those that begin in this room or a later one.
    package func sessionUpdates() -> MailboxSequence<SessionUpdate> {
        observers.sessions.subscribe(startingWith: hubs.running.compactMap { update(for: $0) })
    }

    /// Leaves a session, and announces it as if it were new.
    func offerAgain(_ id: SessionID) async throws(HuddleError) {
        try await sessions.leave(id)
        guard let update = update(for: hubs[id], isAgain: true) else { throw .sessionEnded }
        observers.sessions.send(update)
    }

    // MARK: Events

    @inline(__always)
    func receive(_ batch: MessageBatch) { hubs[batch.session].inbox.receive(batch) }

    func handle(_ event: MessagingEvent) {
        switch event {
        case .received(let batch): receive(batch)
        case .accepted(let request), .failed(let request, _), .continued(let request),
            .finished(let request, _), .state(let request, _), .moveAnswered(let request, _):
            context.port.answer(request, with: .messaging(event))
        case .undelivered(let observer, let report, let count):
            (observer as? FailureSink)?.log.record(report, messages: count)
        case .blocked(let stream):
            hubs[stream.session].inbox.reportBackPressure(
                BackPressure(participant: stream.target, channel: stream.flow.channel.name)
            )
        case .latest(let session, let sender, let name, let value):
            hubs[session].latest.receive(value, named: name, from: sender)
            hubs[session].hosted.receive(value, named: name, from: sender.id)
        case .notice(_, let sender, let payload): notices.receive(payload, from: sender)
        case .missedMessages(let session): hubs[session].participants.didMissMessages()
        case .drainWanted(let session): hubs[session].inbox.reportUntilDrained()
        case .covered(let session, let cut): hubs[session].inbox.remove(coveredBy: cut)
        case .snapshotWanted(let session, let position): hubs[session].state.provide(at: position)
        case .moveReady(let session): hubs[session].moves.decideNext()
        }
    }

    func handle(_ event: LobbyEvent) {
        switch event {
        case .requested(let id, let applicant):
            guard let handle = observers.handle(for: self) else { return }
            lobby.receive(JoinRequest(applicant, in: handle), in: id)
        case .decided(let request, _), .found(let request, _), .answered(let request, _):
            context.port.answer(request, with: .lobby(event))
        }
    }

    func install(_ view: ViewSummary) {
        isViewChanged = true
        let wasRecovering: Bool = context.view?.isRecovering == true
        context.install(view)
        if wasRecovering != view.isRecovering {
            for hub in hubs.running { hub.participants.setRecovering(view.isRecovering) }
            for hub in hubs.running { hub.publishHost() }
        }
        publish(.view(RoomView(view)))
        if view.isUsable { sessions.didInstallUsableView() }
    }

    func handle(_ event: RoomEvent) {
        isStateChanged = true
        switch event {
        case .memberJoined(let process): publish(.memberJoined(process.nodeID))
        case .memberAway(let process): publish(.memberAway(process.nodeID))
        case .memberBack(let process): publish(.memberReturned(process.nodeID))
        case .memberLeft(let process): publish(.memberLeft(process.nodeID))
        case .profileChanged(let process, _):
            publish(.nameChanged(process.nodeID, members.name(of: process)))
            for hub in hubs.running { hub.didChangeProfile(of: process) }
        case .sessionStarted(let session):
            // A subscriber may remember the session from an earlier stay in the room.
            if let update = update(for: hubs.start(session), isAgain: true) {
                observers.sessions.send(update)
            }
            publish(.sessionStarted(session.id))
        case .sessionEnded(let id, let reason):
            hubs.end(id, GroupSessionError(reason, describe: members.participant))
            publish(.sessionEnded(id))
        case .conflictFound(let conflict): publish(.conflictFound(Conflict(conflict)))
        case .conflictSettled(let session, let subject, let key):
            publish(.conflictSettled(session, Conflict.Subject(subject), key: key))
        case .participantLeft(let id, let participant, let reason):
            hubs[id].handle(event)
            if id == .shared { sessions.didLeaveShared(participant, reason: reason) }
        case .participantJoined(let id, _), .leadChanged(let id, _, _, _),
            .participantAway(let id, _), .participantBack(let id, _),
            .participantReturned(let id, _), .valueChanged(let id, _, _, _),
            .valuesReplaced(let id, _, _), .logAppended(let id, _), .logRolledBack(let id, _),
            .attachmentAdded(let id, _), .attachmentRemoved(let id, _), .activityChanged(let id, _),
            .optionsChanged(let id, _), .logReplaced(let id):
            hubs[id].handle(event)
        case .moveRefused, .stateRequested, .leadModeChanged, .playbackChanged, .sessionChanged:
            break
        }
    }

    func updateHolders(of content: ContentID, count: Int) {
        for hub in hubs.running { hub.journal.updateHolders(of: content, count: count) }
    }

    /// Publishes the states that a run of events has changed, each once.
    func publishChanges() {
        let isStateChanged: Bool = exchange(&isStateChanged, with: false)
        guard exchange(&isViewChanged, with: false) || isStateChanged else { return }
        for hub in hubs.running { hub.machine.publish() }
        for hub in hubs.running { hub.publishHost() }
        guard isStateChanged else { return }
        for hub in hubs.running {
            hub.journal.publish()
            hub.participants.publishList()
        }
        for hub in hubs.running { hub.playback.publish() }
    }

    func publish(_ update: RoomUpdate) {
        observers.roomUpdates.send(update)
        updates.send(update)
        log?.record(update, among: members)
    }

    /// Ends everything that belongs to the room, so that its handles are inert from here on.
    func end(_ reason: GroupSessionError) {
        hubs.end(nil, reason)
        context.end()
        clock.update(nil)
        lobby.finish()
        locks.loseAll()
        updates.finish()
        notices.finish()
    }

    private func update(for hub: SessionHub, isAgain: Bool = false) -> SessionUpdate? {
        guard let info = hub.participants.info, let handle = observers.handle(for: self) else {
            return nil
        }
        return SessionUpdate(
            session: Session(SessionHandle(hub.context.id, in: handle)),
            slot: info.slot,
            activity: info.activity,
            initiator: info.initiator,
            isLocallyInitiated: info.isLocallyInitiated,
            isAgain: isAgain
        )
    }
}
