import HuddleStorage
import MeshConsensus
import MeshEngine
import MeshMessaging
import MeshTransport
import MeshWire

/// The components that last as long as their node; it passes each of the engine's events to the one that owns it.
package final class NodeComponents {
    package let membership: Membership
    package let rooms: StoredRooms
    package let invites: InviteKeeper
    package let network: NetworkInspector
    let browser: LobbyBrowser
    let profiles: ProfileCache
    let contents: ContentStore
    let observers: NodeObservers = NodeObservers()

    private let port: DriverPort
    private let log: EventLog?
    private let answers: AnswerGate
    /// Reports the end of a write from the disk's thread.
    private let didStore: @Sendable ((id: UInt64, outcome: StorageWrite.Outcome)) -> Void

    init(_ port: DriverPort, _ configuration: NodeConfiguration, rooms: StoredRooms) {
        self.port = port
        self.rooms = rooms
        invites = InviteKeeper(port: port, storage: rooms.storage)
        answers = AnswerGate(port: port, storage: rooms.storage)
        network = NetworkInspector(port)
        browser = LobbyBrowser(port: port)
        profiles = ProfileCache(own: configuration.profile, port: port)
        contents = ContentStore(port: port, folder: configuration.places.contents)
        log = configuration.logHandler.map {
            EventLog(port: port, offlineName: configuration.offlineName, handler: $0)
        }
        didStore = port.callback { [weak port] in port?.handle(.stored($0.id, $0.outcome)) }
        membership = Membership(
            NodeServices(
                port: port,
                configuration: configuration,
                rooms: rooms,
                invites: invites,
                profiles: profiles,
                contents: contents,
                observers: observers,
                log: log
            )
        )
    }

    /// The present stay in a room, or else the next one.
    package var stay: RoomStay { membership.stay }

    /// Returns what is under way; the digest of the state takes a moment.
    package func progress(digests: Bool) -> NodeProgress {
        NodeProgress(
            requests: network.requestCounts.commands,
            messages: network.requestCounts.sends,
            isEntering: membership.entry != nil,
            epoch: stay.context.usableView?.epoch,
            state: digests ? stay.summary.digest : nil
        )
    }

    /// Handles the events that wait now; those that this causes wait for the next call.
    func deliver(_ events: EngineEvents) {
        var hasOtherEvents: Bool = false
        for _ in 0..<events.count {
            if events.isBatchNext {
                membership.stay.receive(events.removeBatch())
            } else if let event = events.next() {
                hasOtherEvents = true
                handle(event)
            }
        }
        if hasOtherEvents { stay.publishChanges() }
    }

    private func handle(_ event: Event) {
        switch event {
        case .messaging(let event): stay.handle(event)
        case .room(let event): stay.handle(event)
        case .lobby(let event): stay.handle(event)
        case .view(let view): stay.install(view)
        case .lock(let request, let event): stay.locks.handle(event, of: request)
        case .clock(let map): stay.clock.update(map)
        case .attachment(.holdersChanged(let content, let count)):
            stay.updateHolders(of: content, count: count)
        case .attachment(let event): contents.handle(event)
        case .roomPhase(let phase): membership.didReach(phase)
        case .roomRecord(let record):
            let former: Position = rooms.storage.record?.witnessedWrite ?? .zero
            membership.save(record)
            if record.witnessedWrite > former { answers.closeUntilSaved() }
        case .completed(let request, _): answers.answer(request, with: event)
        case .store(let write):
            rooms.storage.write(write) { [didStore] in didStore((write.id, $0)) }
        case .invitesChanged: invites.save()
        case .inviteUsed(let node, let slot): stay.publish(.inviteUsed(slot: Int(slot), by: node))
        case .inviteBurned(let slot, let reason):
            stay.publish(.inviteBurned(slot: Int(slot), reason: reason.explanation))
        case .merged(let report): stay.publish(.merged(MergeSummary(report)))
        case .evidence(let node): stay.publish(.equivocated(node))
        case .branchDiscarded(let writes): stay.publish(.writesDiscarded(count: writes.count))
        case .peer(let node, let change):
            if case .connected(let address) = change { port.note(address, of: node) }
            if case .migrated(let path) = change { port.note(path.remote, of: node) }
            log?.record(change, of: node, among: stay.members)
        case .audit(let event): log?.record(event, among: stay.members)
        case .versionMismatch(let mismatch): log?.record(mismatch)
        case .inviteOpened(let request, _), .inviteRefused(let request, _), .joined(let request),
            .joinFailed(let request, _), .invitedBack(let request, _), .removed(let request, _),
            .left(let request), .readReady(let request, _), .interestsSettled(let request, _):
            port.answer(request, with: event)
        }
    }
}

/// What a node lends to each of its stays in a room.
struct NodeServices {
    let port: any EnginePort
    let configuration: NodeConfiguration
    let rooms: StoredRooms
    let invites: InviteKeeper
    let profiles: ProfileCache
    let contents: ContentStore
    let observers: NodeObservers
    let log: EventLog?
}
