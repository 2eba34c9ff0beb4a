package import HuddleStorage
import MeshConsensus
import MeshCrypto
package import MeshEngine
import MeshMessaging
import MeshTransport
import MeshWire

/// A way into a room.
package enum RoomEntry: String, Sendable {
    case creating, resuming, joining
}

/// Takes a node into a room and out of it, and stops it.
///
/// - At most one entry and one departure run at a time, each in a task of its own, so that cancelling a
///   caller cannot leave it half done. All callers wait for that task.
/// - There is always a ``stay``. When one ends, the next takes its place, unless the node has stopped.
package final class Membership {
    private struct Entry {
        let task: Task<Event?, Never>
        /// The request and its kind, until the engine has decided it.
        var pending: (request: RequestID, kind: RoomEntry)?
    }

    private struct Departure {
        let stay: RoomStay
        let task: Task<Result<KeptRoom?, HuddleError>, Never>
    }

    /// Earlier messages get up to ten seconds, and the room two to confirm.
    private static let leaveTimeout: Duration = .seconds(12)

    /// Members on a local network take a node back within this time, which spares its program a start offline.
    private static let launchTimeout: Duration = .milliseconds(250)

    /// The present stay in a room, or else the next one.
    private(set) var stay: RoomStay
    /// Whether this run has upgraded a stored `available` room, whose policy is now the default.
    package private(set) var hasLeftAvailable: Bool = false

    private let services: NodeServices
    private let port: any EnginePort
    private let rooms: StoredRooms
    /// What the engine has reported last.
    private var phase: RoomPhase = .none
    private var attempt: Entry?
    private var departure: Departure?
    /// `nil` after a crash too.
    private var shutdown: Task<Void, Never>?
    private var isClosed: Bool = false

    init(_ services: NodeServices) {
        self.services = services
        port = services.port
        rooms = services.rooms
        stay = RoomStay(services, number: 0)
    }

    /// How the node is entering a room, if it is.
    package var entry: RoomEntry? { attempt?.pending?.kind }

    /// Why the node's last room ended for it, until it looks for another one.
    package var exit: RoomExit? { if case .left(let exit) = phase { exit } else { nil } }

    /// Why the node is in no room, if its last one has rejected it; this outlasts a restart.
    package var rejection: Rejection? {
        isInOrEnteringRoom ? nil : exit == .evicted ? .removed : rooms.storage.rejection
    }

    private var isInOrEnteringRoom: Bool {
        attempt != nil || phase == .joined || phase == .connecting
    }

    // MARK: Events

    func didReach(_ phase: RoomPhase) {
        self.phase = phase
        stay.context.didReach(phase)
        if phase != .connecting { attempt?.pending = nil }
        switch phase {
        case .connecting: break
        case .joined:
            stay.context.rememberName()
            services.invites.save()
            stay.sessions.joinShared()
        case .left(let exit):
            if exit == .evicted, let record = rooms.storage.record {
                let removed: StoredRoom = StoredRoom(member: record).afterRemoval()
                rooms.storage.save(removed, name: stay.context.givenName)
                rooms.storage.closeDatabase()
            }
            stay.publish(.left)
            replaceStay(GroupSessionError(exit))
        case .none: replaceStay(.roomLeft)
        }
    }

    func save(_ record: RoomRecord) {
        if !record.name.isEmpty { stay.context.givenName = record.name }
        stay.context.rememberName()
        rooms.storage.save(StoredRoom(member: record), name: stay.context.givenName)
    }

    private func replaceStay(_ reason: GroupSessionError) {
        rooms.storage.record = nil
        hasLeftAvailable = false
        stay.end(reason)
        stay = RoomStay(services, number: stay.context.number + 1)
    }

    // MARK: Entering

    func create(named name: String, policy: PartitionPolicy) async throws(HuddleError) -> RoomStay {
        await waitForCleanup()
        try requireNoRoom()
        let stay: RoomStay = stay
        stay.context.givenName = name
        switch await enter(.creating, { .createRoom($0, name: name, policy: policy.inner) }) {
        case .joined?: return stay
        case .joinFailed(_, let failure)?: throw HuddleError(failure)
        default: throw port.abandoned
        }
    }

    /// Resumes the last room for an application, which shows its stored state rather than wait for absent members.
    func launch() async throws(HuddleError) -> RoomStay? {
        await waitForCleanup()
        try requireNoRoom()
        let timer: Task<Void, Never> = port.spawn { port in
            await port.sleep(for: Self.launchTimeout)
            if !Task.isCancelled, !port.isStopping { port.handle(.finishResuming) }
        }
        defer { timer.cancel() }
        return try await resume(named: nil, at: [], choosing: nil)
    }

    /// Resumes a stored room; `policy` becomes its policy if nobody has ever chosen one.
    func resume(
        named name: String?,
        at addresses: [SocketAddress],
        choosing policy: PartitionPolicy?
    ) async throws(HuddleError) -> RoomStay? {
        await waitForCleanup()
        try requireNoRoom()
        guard var record = try rooms.record(named: name) else { return nil }
        record.policy = record.policy ?? policy?.inner
        hasLeftAvailable = rooms.storage.isOutdated && record.policy == nil
        if !addresses.isEmpty { port.handle(.dial(addresses)) }
        return try await resume(record)
    }

    /// Returns `nil` if the node turns out to have been removed.
    func resume(_ record: RoomRecord) async throws(HuddleError) -> RoomStay? {
        try requireNoRoom()
        guard !Task.isCancelled else { throw .cancelled }
        let state: RecoveredState? = try rooms.state(of: record.secret.room)
        let stay: RoomStay = stay
        stay.context.givenName = record.name
        rooms.storage.record = record
        if services.configuration.remembersOffers {
            stay.formerOffers = FormerOffers(
                of: port.process.nodeID,
                in: state,
                room: record.secret.room,
                folder: services.configuration.places.state,
                warn: rooms.storage.note
            )
        }
        let invites: [LastingInvites.Entry] = services.invites.load(of: record)
        switch await enter(.resuming, { .resumeRoom($0, record, state: state, invites: invites) }) {
        case .joined?: return stay
        case .joinFailed(_, .evicted)?: return nil
        case .joinFailed(_, let failure)?: throw HuddleError(failure)
        default: throw port.abandoned
        }
    }

    func requireFreeToJoin() async throws(JoinError) {
        await waitForCleanup()
        guard !port.isStopping else { throw .cancelled }
        guard !isInOrEnteringRoom else { throw .busy }
    }

    func join(_ invitation: Invitation) async throws(JoinError) -> RoomStay {
        try await requireFreeToJoin()
        let stay: RoomStay = stay
        // The name arrives with the room's state.
        stay.context.givenName = ""
        let stored: [RoomID] = rooms.storage.roomsWithState
        let event: Event? = await enter(.joining) {
            .join($0, invitation.target, at: invitation.addresses, stored: stored)
        }
        switch event {
        case .invitedBack(_, let granted)?: return try await resume(invited: granted)
        case .joined?: return stay
        case .joinFailed(_, .notFound)?:
            guard let address = invitation.addresses.first else { throw .notFound }
            throw .unreachable(address: address)
        case .joinFailed(_, let failure)?: throw JoinError(failure)
        default: throw .cancelled
        }
    }

    func recover(_ kept: KeptRoom) async throws(HuddleError) -> RoomStay {
        await waitForCleanup()
        guard let record = try rooms.record(recovering: kept), let stay = try await resume(record)
        else { throw HuddleError(.noRoom, "the room '\(kept.name)' is no longer kept") }
        try stay.context.require()
        // The stored view may wait for members that can no longer connect.
        try stay.primary.adopt()
        return stay
    }

    /// Resumes a stored room with the secret, the roster and the address that an inviter gave.
    private func resume(invited granted: RoomRecord) async throws(JoinError) -> RoomStay {
        guard let stored = try? rooms.room(granted.secret.room),
            let record = try? stored.record(mergedWith: granted)
        else { throw .notAdmitted }
        do {
            if let stay = try await resume(record) { return stay }
        } catch {
            if error == HuddleError(AdmissionFailure.duplicateIdentity) { throw .ownInvite }
            if error.kind == .cancelled { throw .cancelled }
        }
        throw .notAdmitted
    }

    private func requireNoRoom() throws(HuddleError) {
        guard !port.isStopping else { throw .stopped }
        guard isInOrEnteringRoom else { return }
        throw HuddleError(
            .alreadyInRoom,
            "this node is already in room '\(stay.context.givenName)'",
            hint: "leave that room first",
            commandHint: "run 'huddle leave' first"
        )
    }

    /// Waits until a cancelled entry or a departure has made way for the next entry.
    private func waitForCleanup() async {
        if let task = attempt?.task, task.isCancelled { _ = await task.value }
        _ = await departure?.task.value
    }

    /// Returns the engine's answer, or `nil` if the attempt was given up.
    private func enter(_ kind: RoomEntry, _ make: (RequestID) -> MeshEngine.Command) async -> Event?
    {
        assert(!isInOrEnteringRoom)
        guard !Task.isCancelled else { return nil }
        let request: RequestID = port.takeRequest()
        let command: MeshEngine.Command = make(request)
        // A task of its own shows the cancellation to the next caller without delay.
        let task: Task<Event?, Never> = port.spawn { _ in
            defer { self.attempt = nil }
            return await self.run(command, as: request, kind: kind)
        }
        attempt = Entry(task: task, pending: (request, kind))
        return await task.valuePassingCancellation()
    }

    private func run(
        _ command: MeshEngine.Command,
        as request: RequestID,
        kind: RoomEntry
    ) async
        -> Event?
    {
        var event: Event?
        if departure == nil {
            let cancellation: Cancellation = kind == .creating ? .ignored : .endsWait
            event = await port.perform(as: request, cancellation: cancellation) { _ in command }
        }
        if event == nil, !port.isStopping, departure == nil, Task.isCancelled {
            if phase == .joined {
                event = .joined(request)
            } else if kind == .joining {
                _ = try? await leave()
            } else {
                _ = await port.perform(within: Self.leaveTimeout, cancellation: .ignored) {
                    .leaveRoom($0)
                }
                rooms.storage.record = nil
            }
        }
        if case .joined? = event, stay.context.usableView != nil {
            await stay.context.waitForJoin(of: .shared)
        }
        return event
    }

    // MARK: Leaving

    /// Leaves the room of one stay, and never a later one.
    func leave(_ stay: RoomStay) async throws(HuddleError) {
        if !stay.context.isOver || departure?.stay === stay {
            _ = try await leave()
        } else if port.isStopping || isInOrEnteringRoom {
            throw port.isStopping ? .stopped : .membershipEnded
        }
    }

    /// Leaves the room for good, or gives up entering one; returns the room if it has kept its state.
    func leave() async throws(HuddleError) -> KeptRoom? {
        if let departure { return try await departure.task.value.get() }
        guard phase != .none || entry != nil else { throw .noRoom }
        let task: Task<Result<KeptRoom?, HuddleError>, Never> = port.spawn { _ in
            defer { self.departure = nil }
            do throws(HuddleError) { return .success(try await self.depart()) } catch {
                return .failure(error)
            }
        }
        departure = Departure(stay: stay, task: task)
        return try await task.value.get()
    }

    private func depart() async throws(HuddleError) -> KeptRoom? {
        await stay.members.dismissPrograms()
        let stored: StoredRoom? = rooms.storage.record.map(StoredRoom.init(member:))
        let view: ViewSummary? = stay.context.view
        // A room with other members may need this node's vote, even if it holds nothing.
        let isDispensable: Bool =
            view != nil && !port.isRecovering && !stay.summary.holdsData
            && stay.members.admittedKeys.count <= 1
        let name: String = stay.name
        // A pending entry reports that it was cancelled, not that nothing was found.
        if let pending = attempt?.pending { port.answer(pending.request, with: nil) }
        guard case .left? = await port.perform({ .leaveRoom($0, isFinal: true) }) else {
            throw port.abandoned
        }
        rooms.storage.record = nil
        services.invites.deleteFile()
        // Any files of a temporary member's room are from an earlier membership.
        guard let stored, !stored.record.isTemporary else { return nil }
        let isConfirmed: Bool = !port.exitCause.isUnconfirmed
        let mayBeSoleCopy: Bool =
            !isDispensable && StoredRoom.holdsSoleCopy(in: view, isConfirmed: isConfirmed)
        return try await rooms.retire(stored, name: name, mayBeSoleCopy: mayBeSoleCopy)
    }

    // MARK: Stopping

    /// Tells the room that the node is going, and waits until it has stopped.
    func stop() async {
        if !port.isStopping {
            port.beginStopping()
            shutdown = port.spawn { _ in await self.shutDown() }
        }
        await shutdown?.value
    }

    /// Stops without telling the room.
    func crash() {
        guard !isClosed else { return }
        port.beginStopping()
        close()
        rooms.storage.unlock()
    }

    private func shutDown() async {
        _ = await departure?.task.value
        // The later the file's time, the smaller the step back of the clock that the next start notices.
        services.invites.save()
        if phase == .joined {
            port.flushSends()
            let timeout: Duration = port.isFlushed ? .seconds(2) : Self.leaveTimeout
            let request: RequestID = port.takeRequest()
            let _: Event? = await port.wait(for: request, cancellation: .ignored) {
                port.submit(
                    .leaveRoom(request),
                    as: request,
                    timeout: timeout,
                    waiter: .completion($0)
                )
            }
        }
        await rooms.finishSaving()
        close()
        rooms.storage.closeDatabase()
        await rooms.storage.flush()
        // Another node may run with this identity now, in this process or another.
        rooms.storage.unlock()
    }

    /// Ends every wait and every sequence.
    private func close() {
        isClosed = true
        for event in port.stop() { stay.handle(event) }
        stay.end(.roomLeft)
        services.observers.finish()
        services.log?.finish()
        services.contents.removeAll()
    }
}
