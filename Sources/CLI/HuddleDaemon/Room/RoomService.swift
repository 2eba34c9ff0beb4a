import FoundationEssentials
import Huddle
import HuddleClient
import HuddleStorage
import MeshCrypto
import MeshEngine
import MeshNet
import MeshWire

/// Takes the node into rooms and out of them, and tells the subscribers.
actor RoomService: LoopActor {
    nonisolated let loop: EventLoop
    /// The public identifier of the room that a client has made the node leave.
    private(set) var leftRoom: String?

    private let node: Node
    private let names: NameService
    private let invites: InviteService
    private let events: EventBus
    private let leftRooms: LeftRooms?
    private let log: @Sendable (String) -> Void
    /// The room that `huddle up` made because there was none, until it gives way to an invitation.
    private var unusedRoom: String?
    /// Whether a join is taking the node out of its unused room and into another one.
    private var isReplacingRoom: Bool = false

    init(
        node: Node,
        names: NameService,
        invites: InviteService,
        events: EventBus,
        leftRooms: LeftRooms?,
        log: @escaping @Sendable (String) -> Void
    ) {
        self.leftRooms = leftRooms
        self.log = log
        (self.node, self.names, self.invites, self.events) = (node, names, invites, events)
        loop = node.loop
    }

    // MARK: Entering

    /// Returns to the stored room of this name, or creates it.
    func create(_ name: String) async throws -> EnteredRoom {
        if let room = try await node.resumeRoom(named: name, at: []) {
            if await node.read(\.membership.hasLeftAvailable) { log(PolicyService.upgradeNotice) }
            return await describe(room)
        }
        try await RoomName.requireUnused(name, by: node, left: leftRooms)
        return EnteredRoom(room: try await node.createRoom(named: name).name)
    }

    func join(
        _ text: String,
        at addresses: [String],
        for client: Client
    ) async throws -> EnteredRoom {
        let parsed: [SocketAddress] = try Self.parse(addresses)
        var invitation: Invitation = try Invitation(text)
        invitation.addresses = parsed
        let unused: String? = await client.holding(.room) { await leaveUnusedRoom() }
        let room: Room = try await replace(unused) { [node, invitation] in
            try await node.join(invitation)
        }
        return await describe(room)
    }

    func keptRooms() async -> KeptRoomList {
        KeptRoomList(
            rooms: await node.keptRooms.map { .init(id: $0.id, name: $0.name, path: $0.path) }
        )
    }

    /// Opens the kept room with this ID, or the latest with this name.
    func recover(_ text: String) async throws -> EnteredRoom {
        let all: [KeptRoom] = await node.keptRooms
        guard
            let kept = all.first(where: { $0.id == text }) ?? all.first(where: { $0.name == text })
        else {
            throw ControlFailure(
                "noRoom",
                "no kept room has the ID or name '\(text)'",
                hint: "run 'huddle recover' to list the kept rooms",
                exit: 2
            )
        }
        let unused: String? = await leaveUnusedRoom()
        if let current = await node.room {
            throw ControlFailure(
                HuddleError.Kind.alreadyInRoom.code,
                "this node is already in room '\(current.name)'",
                hint:
                    "run 'huddle down' and 'huddle up --detach --no-room' first; that room stays stored"
            )
        }
        let room: Room = try await replace(unused) { [node] in try await node.recover(kept) }
        _ = try await PrimaryAdoption(node: node).run()
        return await describe(room)
    }

    /// Waits until a member answers at one of the addresses and is in this node's view.
    func dial(_ texts: [String]) async throws -> EnteredRoom {
        let addresses: [SocketAddress] = try Self.parse(texts)
        let room: Room = try await node.requireRoom()
        await node.read { $0.network.dial(addresses) }
        for _ in 0..<200 {
            let found: [NodeID] = await node.read { $0.network.peers(at: addresses) }
            if await room.view?.members.contains(where: found.contains) == true {
                return await describe(room)
            }
            try await node.pause(for: .milliseconds(50))
        }
        throw addresses.first.map(JoinError.unreachable) ?? .notFound
    }

    private static func parse(_ addresses: [String]) throws(ControlFailure) -> [SocketAddress] {
        try addresses.prefix(64).map { text throws(ControlFailure) in
            if let address = SocketAddress(text), address.relayed == nil { return address }
            throw ControlFailure(
                "mistyped",
                "'\(text)' is not a valid address; use the form 192.168.1.20:41002 "
                    + "or [fe80::1%2]:41002",
                exit: 2
            )
        }
    }

    private func describe(_ room: Room) async -> EnteredRoom {
        let others: [Member] = await room.members.filter { !$0.isLocal && $0.isPresent }
        await node.perform { await $0.rooms.finishSaving() }
        return await EnteredRoom(
            room: room.name,
            members: others.map { $0.node.displayName($0.name) },
            storeFailure: node.read(\.rooms.storage.failure)
        )
    }

    // MARK: The unused room

    func noteUnused(_ room: String) { unusedRoom = room }

    /// A room is in use if another machine has entered it, an invitation is open, or it holds anything.
    ///
    /// This machine's programs follow the node into its next room, so they count only once they are in a session.
    func isRoomUnused() async -> Bool {
        guard let room = await node.room, room.name == unusedRoom else { return false }
        let isIdle: Bool = await node.read { node in
            let members: MemberList = node.stay.members
            let hasOnlyPrograms: Bool =
                !members.admitsAnyKey && members.departedKeys.isEmpty
                && members.all.allSatisfy { $0.isLocal || $0.isProgram && $0.owner == room.node.id }
            return (node.rooms.wasAlwaysAlone || hasOnlyPrograms) && members.admittedKeys.count == 1
                && node.network.status.openInvites == 0 && !node.stay.summary.holdsData
        }
        guard isIdle else { return false }
        for session in await room.sessions where session.id != room.shared.id {
            if await session.participants.contains(where: { $0.node != node.id }) { return false }
        }
        return await !hasValues(room)
    }

    /// Waits for the room that takes the place of an unused one; `nil` if no such change is under way.
    func replacement() async -> Room? {
        guard isReplacingRoom else { return nil }
        while isReplacingRoom {
            guard (try? await node.pause(for: .milliseconds(20))) != nil else { return nil }
        }
        return await node.room
    }

    /// Leaves the room that nobody has used, so that a guest need not, and returns its name.
    private func leaveUnusedRoom() async -> String? {
        guard await isRoomUnused(), !isReplacingRoom else { return nil }
        isReplacingRoom = true
        // A failure to leave shows at once, as `alreadyInRoom`.
        let name: String? = (try? await node.room?.leave()) == nil ? nil : unusedRoom.take()
        isReplacingRoom = name != nil
        return name
    }

    /// Enters a room; if that fails, the node gets a new room in place of the unused one that it has left.
    private func replace(
        _ unused: String?,
        by enter: @Sendable () async throws -> Room
    ) async throws -> Room {
        defer { if unused != nil { isReplacingRoom = false } }
        do {
            return try await enter()
        } catch {
            guard let unused else { throw error }
            // A user who has stopped the attempt with 'huddle leave' wants no room at all.
            let isCancelled: Bool =
                error as? JoinError == .cancelled || (error as? HuddleError)?.kind == .cancelled
            if !isCancelled { unusedRoom = try? await node.createRoom(named: unused).name }
            if await node.room == nil { await announceDeparture(isReplaced: false) }
            throw error
        }
    }

    // MARK: Leaving

    func leave() async throws -> LeftRoom {
        let entry: RoomEntry? = await node.read(\.membership.entry)
        if entry == nil, await node.room == nil { throw HuddleError.noRoom }
        let name: String = await node.read(\.stay.name)
        let isAlone: Bool = await holdsValuesAlone(isLeaving: true)
        let isShared: Bool = await node.read(\.stay.members.admittedKeys).count > 1
        if let leftRooms, isShared {
            do { try await Task.detached { try leftRooms.add(name) }.value } catch {
                log("cannot remember that this node has left the room: \(error)")
            }
        }
        leftRoom = await node.publicRoomID()
        let kept: KeptRoom? = try await node.leaveRoom()
        return LeftRoom(
            room: entry == .joining ? nil : name,
            stopped: entry?.rawValue,
            losesValues: isAlone && kept == nil ? true : nil,
            keptDatabase: kept?.path,
            keptRoom: kept?.id,
            hasOtherMembers: isShared ? true : nil
        )
    }

    /// Removes the member with this name, fingerprint or start of a fingerprint.
    func remove(_ text: String) async throws -> MemberKey {
        let room: Room = try await node.requireRoom()
        var directory: MemberDirectory = await names.directory()
        // Removing a member that has left still replaces the secret that it knew.
        if (try? directory.resolve(text, in: .members)) == nil {
            directory = await names.directory(adding: node.read(\.stay.members.departedKeys))
        }
        let key: NodeID = try directory.resolve(text, in: .members)
        try await room.remove(key)
        return directory.describe(key)
    }

    /// Stores the room, and says what a stop means for it.
    func prepareShutdown() async -> Shutdown {
        await node.perform { await $0.rooms.finishSaving() }
        // The room that the next 'up' goes back to, which need not be one that this node is in.
        let room: String? = await node.perform { await $0.rooms.roomToResume() }
        let isStored: Bool =
            await node.read(\.rooms.storage.failure) == nil
            && node.configuration.makeDatabase != nil
        return Shutdown(
            pid: ProcessInfo.processInfo.processIdentifier,
            resumes: room,
            losesValues: await holdsValuesAlone(isLeaving: false) && !isStored,
            wasTemporary: await node.isTemporaryMember ? true : nil
        )
    }

    /// Whether the room holds data, and has nobody else who is there to keep them.
    ///
    /// A node that leaves takes its programs along.
    private func holdsValuesAlone(isLeaving: Bool) async -> Bool {
        guard let room = await node.room,
            await !room.members.contains(where: { [id = node.id] in
                !$0.isLocal && $0.isPresent && !(isLeaving && $0.owner == id)
            })
        else { return false }
        return await node.read(\.stay.summary.holdsData)
    }

    private func hasValues(_ room: Room) async -> Bool {
        for session in await room.sessions where await !session.values.isEmpty { return true }
        return false
    }

    // MARK: Events

    func announce(_ view: RoomView) async {
        var event: ViewEvent = ViewEvent(
            epoch: view.epoch.description,
            size: view.members.count,
            isUsable: view.isUsable
        )
        if let leader = view.leader { event.leader = await names.directory().name(of: leader) }
        await events.publish(.view, event, on: .room)
    }

    /// Tells the subscribers that the node's room is gone, unless the node itself is stopping.
    func announceDeparture(isReplaced: Bool? = nil) async {
        guard await !node.isStopped else { return }
        let event: DepartureEvent = DepartureEvent(
            reason: await node.departureFailure.message,
            isReplaced: isReplaced ?? isReplacingRoom
        )
        await invites.noteDeparture(event.reason)
        await events.publish(.roomLeft, event, on: .room)
    }
}
