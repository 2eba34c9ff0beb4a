import Huddle
import MeshEngine
import MeshWire

// Into a room, its invitations, and out of it.
extension ControlServer {
    func joinRoom(_ text: String, at address: String?) async throws -> EnteredRoom {
        var near: SocketAddress?
        if let address {
            near = SocketAddress(address)
            guard near != nil else {
                throw ControlFailure(
                    "mistyped",
                    "'\(address)' is not a valid address; use the form 192.168.1.20:41002 "
                        + "or [fe80::1%2]:41002",
                    exit: 2
                )
            }
        }
        let invitation = try Invitation(text, near: near)
        let unused = await leaveUnusedRoom()
        let room: Room
        do throws(JoinError) {
            room = try await node.join(invitation)
        } catch {
            // As after 'up': the room that was left held nothing and nobody. Who stopped the
            // attempt by 'huddle leave' wants no room at all.
            if let unused, error != .cancelled {
                unusedRoom = try? await node.createRoom(named: unused).name
            }
            throw error
        }
        let others = await room.members.filter { !$0.isLocal && $0.isPresent }
        return EnteredRoom(room: room.name, members: others.map { shown($0.name, $0.node) })
    }

    /// Leaves the room that `huddle up` made by itself and nobody used, so that a guest need not; its name.
    ///
    /// A room that somebody ever entered, that has an open invitation, or that holds a value, is
    /// never left unasked.
    private func leaveUnusedRoom() async -> String? {
        guard let made = unusedRoom, let room = await node.room, room.name == made,
            await room.view?.epoch.counter == 1, await node.status.openInvites == 0
        else { return nil }
        for session in await room.sessions where await !session.values.all.isEmpty { return nil }
        // A failure to leave shows at once, as `alreadyInRoom`.
        guard (try? await room.leave()) != nil else { return nil }
        unusedRoom = nil
        return made
    }

    func adoptPrimary() async throws -> Adoption {
        let room = try await requireRoom()
        let wasPrimary = await room.view?.isPrimary ?? false
        try await room.adoptPrimary()
        return Adoption(wasPrimary: wasPrimary)
    }

    func leaveRoom() async throws -> LeftRoom {
        // A failure is reported after leaving, so that it cannot keep the node in the room.
        let removal = Result { try LocalRoom.removeLegacyKeys(in: node.configuration.places) }
        let entry = await node.entry
        if entry == nil, await node.room == nil {
            try removal.get()
            throw HuddleError.noRoom
        }
        let name = await node.nameOfRoom
        try await node.leaveRoom()
        if case .failure(var failure as ControlFailure) = removal {
            failure.message = "left the room, but \(failure.message)"
            throw failure
        }
        return LeftRoom(room: entry == .joining ? nil : name, stopped: entry?.rawValue)
    }

    func openInvite() async throws -> InviteInfo {
        let invite = try await requireRoom().invite()
        return InviteInfo(
            code: invite.code,
            link: invite.link,
            slot: invite.slot,
            secondsLeft: invite.lifetime.components.seconds
        )
    }
}
