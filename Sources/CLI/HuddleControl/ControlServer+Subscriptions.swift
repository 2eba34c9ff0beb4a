import Huddle
import MeshEngine
import MeshWire

// Subscriptions, and what becomes of them when the node changes rooms.
extension ControlServer {
    func subscribe(_ id: Int, to topic: String, session: String?, key: String?) async throws {
        switch topic {
        case "chat":
            _ = try await holding(.room, on: id) { try await enterChat() }
            let connection: ControlConnection? = connection(id)
            connection?.topics.insert(topic)
            connection?.owed += chat.history.map { Line.event(.chat, $0) }
        case "room", "invites", "notices":
            _ = try await requireRoom()
            connection(id)?.topics.insert(topic)
        case "values":
            try await subscribeValues(id, session: session, key: key)
        default:
            throw ControlFailure.request(
                "unknown topic '\(topic)'; use chat, invites, notices, room or values"
            )
        }
    }

    // MARK: Values

    private func subscribeValues(_ id: Int, session: String?, key: String?) async throws {
        let changes: MailboxSequence<ValueChange> = try await readValues(session, true).changes()
        guard let connection = connection(id) else { return }
        guard connection.watches.count < ControlMessage.pendingMaximum else {
            throw ControlFailure(
                "tooMany",
                "too many subscriptions to values: the limit is \(ControlMessage.pendingMaximum)",
                hint: "subscribe without a key to receive all of them"
            )
        }
        let number: Int = (connection.watches.keys.max() ?? 0) + 1
        connection.watches[number] = Task {
            var next: MailboxSequence<ValueChange>? = changes
            while let changes = next {
                for await change in changes where key == nil || change.key == key {
                    publish(.value, ValueInfo(change.key, change.value), to: id)
                }
                next =
                    session ?? "room" == "room" ? await replacement()?.shared.values.replay() : nil
            }
            self.connection(id)?.watches[number] = nil
            guard await !node.isStopped else { return }
            let failure: ControlFailure = await endOfSession()
            publish(
                .ended,
                EndEvent(topic: "values", session: session, key: key, error: failure),
                to: id
            )
        }
    }

    /// Waits for the room that takes the place of an unused one; `nil` if no such change is under way.
    private func replacement() async -> Room? {
        guard isReplacingRoom else { return nil }
        while isReplacingRoom {
            guard (try? await Task.sleep(for: .milliseconds(20))) != nil else { return nil }
        }
        return await node.room
    }

    // MARK: Leaving

    /// The error for a request or subscription whose room is gone.
    func departure() async -> ControlFailure {
        guard await !node.isStopped else {
            return ControlFailure(
                "closed",
                "the node has stopped",
                hint: "restart it with 'huddle up --detach'",
                exit: 4
            )
        }
        return ControlFailure(
            "noRoom",
            await node.roomExit.flatMap(Self.words) ?? "this node has left the room",
            hint: "run this command again once the node is in a room"
        )
    }

    /// The error for a subscription whose session is over.
    func endOfSession() async -> ControlFailure {
        guard await node.room != nil else { return await departure() }
        return ControlFailure(
            "noSession",
            "the session has ended, or this node has left it",
            hint: "run 'huddle sessions' to list the active sessions"
        )
    }

    /// Tells the subscribers that the node's room is gone, unless the node itself is stopping.
    func announceDeparture(isReplaced: Bool) async {
        guard await !node.isStopped else { return }
        let reason: String = await departure().message
        for slot in invites.removeAll() {
            announceEnd(ofInvite: slot, "the invitation was closed: \(reason)")
        }
        publish("room", .roomLeft, DepartureEvent(reason: reason, isReplaced: isReplaced))
    }

    /// Runs a long request, and ends it with an error if the node leaves its room first.
    func whileInRoom(
        _ body: @escaping @Sendable (isolated ControlServer) async throws -> Void
    ) async throws {
        let updates: MailboxSequence<RoomUpdate> = await node.updates()
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await body(self) }
            group.addTask {
                for await update in updates where update == .left { break }
                throw await self.departure()
            }
            defer { group.cancelAll() }
            try await group.next()
        }
    }

    // MARK: Invitations

    /// Announces the invitations that were revoked, or closed by the removal of a member.
    func announceClosedInvites() async {
        let open: [Int] = await node.openSlots.map(Int.init)
        guard await !node.isStopped else { return }
        for slot in invites.removeClosed(open: open) {
            announceEnd(ofInvite: slot, "the invitation was revoked, or a member was removed")
        }
    }

    func announceEnd(ofInvite slot: Int, _ reason: String) {
        invites.noteEnded(slot)
        publish("invites", .inviteBurned, InviteEvent(slot: slot, reason: reason))
    }
}
