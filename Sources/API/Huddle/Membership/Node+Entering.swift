import HuddleStorage
import MeshConsensus
import MeshCrypto
import MeshEngine
import MeshMessaging
import MeshTransport
import MeshWire

/// A way into a room.
package enum RoomEntry: String, Sendable {
    case creating, resuming, joining
}

// The three ways into a room, of which a node takes one at a time.
extension Node {
    /// The room that this node is a member of, if any.
    public var room: Room? {
        guard case .joined = lifeCycle.phase, isCurrent(membership) else { return nil }
        return Room(node: self, name: currentRoomName, membership: membership)
    }

    /// How this node is entering a room, if it is.
    package var entry: RoomEntry? { lifeCycle.entry?.pending?.kind }

    /// Creates a room that follows `policy`, with this node as its first member.
    ///
    /// Throws `alreadyInRoom` if the node is in a room or is entering one.
    public func createRoom(
        named name: String,
        policy: PartitionPolicy = .majority
    ) async throws(HuddleError) -> Room {
        await waitForCleanup()
        try requireNoRoom()
        let membership: MembershipID = membership
        stay.roomName = name
        switch await enter(.creating, { .createRoom($0, name: name, policy: policy.inner) }) {
        case .joined?: return Room(node: self, name: name, membership: membership)
        case .joinFailed(_, let failure)?: throw HuddleError(failure)
        default: throw abandoned
        }
    }

    /// Returns to the room that was stored last; returns `nil` if there is none, or it has rejected this node.
    ///
    /// If no member is in reach, the node continues alone and merges with the others later; its writes
    /// wait for the primary side as the policy says. Cancelling ends the attempt and keeps the stored
    /// room. Throws `roomFile` if the stored room cannot be read.
    public func resumeRoom() async throws(HuddleError) -> Room? {
        try await resumeRoom(at: [])
    }

    /// Resumes the last stored room, or the last with this name, and also looks for members at these addresses.
    ///
    /// `policy` becomes the room's policy if nobody has ever chosen one.
    package func resumeRoom(
        named name: String? = nil,
        at addresses: [SocketAddress],
        choosing policy: PartitionPolicy? = nil
    ) async throws(HuddleError) -> Room? {
        await waitForCleanup()
        try requireNoRoom()
        guard
            var record = try reading({ () throws(StorageError) in
                try storage.load(for: id, named: name)
            })
        else { return nil }
        record.policy = record.policy ?? policy?.inner
        stay.hasLeftAvailable = storage.isOutdated && record.policy == nil
        if !addresses.isEmpty { dial(addresses) }
        return try await resume(record)
    }

    /// Joins the room that `invitation` opens.
    ///
    /// Cancelling ends the attempt, and the node can begin another at once. A single-use
    /// invitation may have been spent by then.
    public func join(_ invitation: Invitation) async throws(JoinError) -> Room {
        await waitForCleanup()
        guard !isStopped else { throw .cancelled }
        guard !lifeCycle.isInOrEnteringRoom else { throw .busy }
        let membership: MembershipID = membership
        // The name arrives with the room's state.
        stay.roomName = ""
        let search: Task<Void, Never> = Task { await probeNeighbors() }
        defer { search.cancel() }
        let stored: [RoomID] = storage.roomsWithState
        switch await enter(
            .joining,
            { .join($0, invitation.target, at: invitation.addresses, stored: stored) }
        ) {
        case .invitedBack(_, let granted)?: return try await resume(invited: granted)
        case .joined?: return Room(node: self, name: currentRoomName, membership: membership)
        case .joinFailed(_, .notFound)?:
            guard let address = invitation.addresses.first else { throw .notFound }
            throw .unreachable(address: address)
        case .joinFailed(_, let failure)?: throw JoinError(failure)
        default: throw .cancelled
        }
    }

    /// Returns `nil` if the node turns out to have been removed.
    func resume(_ record: MeshEngine.RoomRecord) async throws(HuddleError) -> Room? {
        try requireNoRoom()
        guard !Task.isCancelled else { throw .cancelled }
        let state: RecoveredState? = try reading { () throws(StorageError) in
            try storage.loadState(of: record.secret.room)
        }
        let membership: MembershipID = membership
        stay.roomName = record.name
        storage.record = record
        if configuration.remembersOffers {
            stay.formerOffers = FormerOffers(
                of: id,
                in: state,
                room: record.secret.room,
                membership,
                folder: configuration.places.state,
                warn: storage.note
            )
        }
        let invites: [LastingInvites.Entry] = loadInvites(of: record)
        switch await enter(.resuming, { .resumeRoom($0, record, state: state, invites: invites) }) {
        case .joined?: return Room(node: self, name: stay.roomName, membership: membership)
        case .joinFailed(_, .evicted)?: return nil
        case .joinFailed(_, let failure)?: throw HuddleError(failure)
        default: throw abandoned
        }
    }

    /// Resumes a stored room with the secret, the roster and the address that an inviter gave.
    private func resume(invited granted: MeshEngine.RoomRecord) async throws(JoinError) -> Room {
        guard let stored = try? storage.load(granted.secret.room) else { throw .notAdmitted }
        guard let record = try? stored.record(mergedWith: granted) else { throw .notAdmitted }
        do {
            if let room = try await resume(record) { return room }
        } catch {
            if error == HuddleError(AdmissionFailure.duplicateIdentity) { throw .ownInvite }
            if error.kind == .cancelled { throw .cancelled }
        }
        throw .notAdmitted
    }

    private func requireNoRoom() throws(HuddleError) {
        guard !isStopped else { throw .stopped }
        guard lifeCycle.isInOrEnteringRoom else { return }
        throw HuddleError(
            .alreadyInRoom,
            "this node is already in room '\(stay.roomName)'",
            hint: "leave that room first",
            commandHint: "run 'huddle leave' first"
        )
    }

    /// Waits until a cancelled entry or a departure has made way for the next entry.
    func waitForCleanup() async {
        if let task = lifeCycle.entry?.task, task.isCancelled { _ = await task.value }
        _ = await lifeCycle.departure?.task.value
    }

    /// Returns the engine's answer, or `nil` if the attempt was given up.
    private func enter(
        _ kind: RoomEntry,
        _ make: (RequestID) -> MeshEngine.Command
    ) async -> Event? {
        guard !Task.isCancelled else { return nil }
        let request: RequestID = takeRequest()
        let command: MeshEngine.Command = make(request)
        // A task of its own shows the cancellation to the next caller without delay.
        let task: Task<Event?, Never> = Task {
            defer { lifeCycle.endEntry() }
            return await attempt(command, as: request, kind: kind)
        }
        lifeCycle.begin(LifeCycle.Entry(task: task, pending: (request, kind)))
        return await withTaskCancellationHandler {
            await task.value
        } onCancel: {
            task.cancel()
        }
    }

    private func attempt(
        _ command: MeshEngine.Command,
        as request: RequestID,
        kind: RoomEntry
    ) async -> Event? {
        var event: Event?
        if lifeCycle.departure == nil {
            let cancellation: Cancellation = kind == .creating ? .ignored : .endsWait
            event = await perform(as: request, cancellation: cancellation) { _ in command }
        }
        if event == nil, !isStopped, lifeCycle.departure == nil, Task.isCancelled {
            if lifeCycle.phase == .joined {
                event = .joined(request)
            } else if kind == .joining {
                _ = try? await leaveRoom()
            } else {
                _ = await perform(within: Self.leaveTimeout, cancellation: .ignored) {
                    .leaveRoom($0)
                }
                storage.record = nil
            }
        }
        if case .joined? = event, stay.view?.isUsable == true { await waitForSharedSession() }
        return event
    }
}
