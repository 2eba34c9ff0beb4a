package import Huddle
import HuddleMeasurement
import HuddleStorage
package import MeshNet
import MeshWire

/// Runs a node's services for any number of clients: requests go in, responses and events come out.
///
/// It has no socket, and waits only on the node's clock, so a simulation can run it.
package actor Daemon: LoopActor {
    package struct Configuration: Sendable {
        /// The program's version, as `status` reports it.
        package var version: String
        package var accept: AcceptPolicy
        /// Whether requests that need the room wait for ``Daemon/didEnterRoom()``.
        package var isEnteringRoom: Bool = false
        /// Writes a line to the node's log.
        package var log: @Sendable (String) -> Void = { _ in }
        /// Called for each notice from a member.
        package var onNotice: @Sendable (NoticeInfo) -> Void = { _ in }
        /// Called after a change with the offers that have arrived, and all that await a decision.
        package var onOffers: @Sendable ([OfferSummary], [OfferSummary]) -> Void = { _, _ in }
        /// Describes the interfaces and hosts that the node was told to use, and that are not there yet.
        package var missingNetwork: @Sendable () -> [String] = { [] }
        /// The options with which the node was started, for a later `huddle up --resume` to compare.
        package var options: [String: [String]]?
        /// Whether the node is still on its way into the room that its options name.
        package var isStarting: @Sendable () -> Bool = { false }
        /// The group whose members may use the control socket.
        package var group: LocalGroup?
        /// Remembers the rooms that go on without the node; `nil` for a node without files.
        package var leftRooms: LeftRooms?
        /// Called when a client asks the node to stop.
        package var onDown: @Sendable () -> Void = {}

        package init(version: String, accept: AcceptPolicy) {
            (self.version, self.accept) = (version, accept)
        }
    }

    package nonisolated let loop: EventLoop
    private nonisolated let services: Services
    private nonisolated let configuration: Configuration
    /// The storage problems that have been logged and still hold.
    private var loggedProblems: [String] = []

    private var node: Node { services.node }

    package init(node: Node, configuration: Configuration) {
        (loop, self.configuration) = (node.loop, configuration)
        services = Services(node: node, configuration: configuration)
    }

    /// `onTick` runs on the node's thread once a second, so that its caller needs no timer of its own.
    package func start(onTick: @escaping @Sendable () -> Void = {}) async {
        for message in services.names.damage + [services.files.damage].compactMap(\.self) {
            await node.read { $0.rooms.storage.note(message) }
        }
        let updates: MailboxSequence<RoomUpdate> = await node.updates()
        let tasks: BackgroundTasks = services.tasks
        await tasks.run { for await update in updates { await self.handle(update) } }
        await tasks.run { await self.services.notices.run() }
        await tasks.run { await self.services.probes.run() }
        await tasks.run { await self.services.files.run() }
        await tasks.run { await self.services.names.run() }
        await tasks.run { [loop] in
            await withTaskExecutorPreference(loop) { await self.maintain(onTick: onTick) }
        }
    }

    /// Stores what is not stored yet, and ends the services; each client is closed by its owner.
    package func stop() async {
        await services.names.save()
        await services.files.flush()
        await services.tasks.cancelAll()
    }

    /// Adds a client, whose responses and events go to `link`.
    ///
    /// Only a client that `isOwner` may name the node's files.
    package nonisolated func connect(_ link: any ClientLink, isOwner: Bool = true) -> Client {
        let router: RequestRouter = RequestRouter(
            services,
            isOwner: isOwner,
            onDown: configuration.onDown
        )
        return Client(link: link, router: router, node: services.node, gate: services.gate)
    }

    /// Returns what the operation `status` does.
    package func status() async -> Status { await services.status.status() }

    /// Reports that the node has entered its room at startup, or has given that up.
    package func didEnterRoom() async {
        await services.tasks.run { [node, gate = services.gate] in
            // After a restart, a node looks for the others before it forms a view.
            while let room = await node.room,
                await room.view?.isUsable != true,
                await node.read(\.rooms.storage.failure) == nil,
                (try? await node.pause(for: .milliseconds(20))) != nil
            {}
            await gate.open()
        }
    }

    /// Notes that the node's room was just made and is nobody's yet.
    package func noteUnused(room: String) async { await services.rooms.noteUnused(room) }

    /// Shows the members which browser guests this node acts for.
    package func setGuests(_ names: [String]) async throws {
        try await services.chat.setGuests(names)
    }

    /// Returns the offer with an ID, and the session through which it can be fetched.
    package func offer(_ id: String) async throws -> (JournalAttachment, FileSharing) {
        try await services.files.offer(id)
    }

    /// Passes a change of the room to the services and the subscribers that it concerns.
    private func handle(_ update: RoomUpdate) async {
        let events: EventBus = services.events
        switch update {
        case .inviteUsed(let slot, let guest): await services.invites.noteUse(of: slot, by: guest)
        case .inviteBurned(let slot, let reason): await services.invites.noteEnd(of: slot, reason)
        case .view(let view): await services.rooms.announce(view)
        case .merged(let summary): await events.publish(.merged, MergeEvent(summary), on: .room)
        case .conflictFound(let conflict):
            await events.publish(.conflict, services.conflicts.describe(conflict), on: .room)
        case .conflictSettled(let session, let subject, let key):
            await events.publish(.settled, SettledConflict(session, subject, key: key), on: .room)
        case .left:
            await services.chat.forgetRoom()
            await services.notices.forgetRoom()
            await services.leases.forgetRoom()
            await services.rooms.announceDeparture()
        default: break
        }
        await followRoom()
    }

    /// Does what the room's present state asks of the services; nothing here waits for the room.
    private func followRoom() async {
        await services.channels.update()
        await services.gaps.update()
        await services.leases.relieve()
        await services.chat.enterIfStarted()
    }

    /// The daemon's only periodic work; a timer of the loop wakes one thread, where a sleeping task wakes five.
    private func maintain(onTick: () -> Void) async {
        let trigger: Trigger = Trigger()
        let timer: LoopTimer = loop.makeTimer { trigger.fire() }
        defer { loop.remove(timer) }
        while true {
            loop.arm(timer, at: loop.now + .seconds(1))
            guard await trigger.wait() else { return }
            onTick()
            await services.files.tick()
            await repairStorage()
            await followRoom()
            await services.calls.expire()
            await services.names.tick()
            await services.invites.announceClosed()
            if let (arrived, waiting) = await services.files.takeArrivals() {
                configuration.onOffers(arrived, waiting)
            }
        }
    }

    /// Restores the room's deleted files, and logs what is wrong with them.
    private func repairStorage() async {
        await node.read {
            $0.rooms.storage.repair()
            $0.invites.repair()
        }
        var problems: [String] = await node.read(\.rooms.notes)
        if await node.read(\.rooms.storage.failure) != nil {
            problems.append("the room cannot be stored; see 'huddle status'")
        }
        if await node.read(\.stay.primary.isStale) { problems.append(StoredRooms.staleWarning) }
        problems += StateUsage(await node.read(\.stay.summary.usage)).warnings
        for line in problems where !loggedProblems.contains(line) { configuration.log(line) }
        loggedProblems = problems
    }
}
