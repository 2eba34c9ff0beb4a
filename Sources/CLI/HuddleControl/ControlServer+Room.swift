import Huddle
import MeshEngine
import MeshWire

// Into a room, its invitations, and out of it.
extension ControlServer {
    func parse(_ addresses: [String]) throws(ControlFailure) -> [SocketAddress] {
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

    /// Waits until a member answers at one of the addresses and is in this node's view.
    func dialMembers(at addresses: [SocketAddress]) async throws -> EnteredRoom {
        let room: Room = try await requireRoom()
        await node.dial(addresses)
        for _ in 0..<200 {
            let found: [NodeID] = await node.peers(at: addresses)
            if await room.view?.members.contains(where: found.contains) == true {
                return await describe(room)
            }
            try await Task.sleep(for: .milliseconds(50))
        }
        throw addresses.first.map(JoinError.unreachable) ?? .notFound
    }

    private func describe(_ room: Room) async -> EnteredRoom {
        let others = await room.members.filter { !$0.isLocal && $0.isPresent }
        await node.finishSaving()
        return await EnteredRoom(
            room: room.name,
            members: others.map { shown($0.name, $0.node) },
            storeFailure: node.storeFailure
        )
    }

    func joinRoom(
        _ text: String,
        at addresses: [SocketAddress],
        on connection: Int
    ) async throws -> EnteredRoom {
        var invitation: Invitation = try Invitation(text)
        invitation.addresses = addresses
        let unused = await holding(.room, on: connection) { await leaveUnusedRoom() }
        defer { if unused != nil { isReplacingRoom = false } }
        let room: Room
        do throws(JoinError) {
            room = try await node.join(invitation)
        } catch {
            // As after 'up': the room that was left held nothing and nobody. Who stopped the
            // attempt by 'huddle leave' wants no room at all.
            if let unused, error != .cancelled {
                unusedRoom = try? await node.createRoom(named: unused).name
            }
            if unused != nil, await node.room == nil { await announceDeparture(isReplaced: false) }
            throw error
        }
        return await describe(room)
    }

    /// Leaves the room that `huddle up` made by itself and nobody used, so that a guest need not; its name.
    ///
    /// A room that somebody ever entered, that has an open invitation, or that holds a value, is
    /// never left unasked.
    private func leaveUnusedRoom() async -> String? {
        guard await isRoomUnused(), !isReplacingRoom else { return nil }
        isReplacingRoom = true
        // A failure to leave shows at once, as `alreadyInRoom`.
        let name: String? = (try? await node.room?.leave()) == nil ? nil : unusedRoom.take()
        isReplacingRoom = name != nil
        return name
    }

    func isRoomUnused() async -> Bool {
        guard let room = await node.room, room.name == unusedRoom,
            await node.wasAlwaysAlone, await node.admittedKeys.count == 1,
            await node.status.openInvites == 0
        else { return false }
        for session in await room.sessions where await !session.values.all.isEmpty { return false }
        return true
    }

    func leaveRoom() async throws -> LeftRoom {
        // A failure is reported after leaving, so that it cannot keep the node in the room.
        let removal = Result { try LocalRoom.removeLegacyKeys(in: node.configuration.places) }
        let entry = await node.entry
        if entry == nil, await node.room == nil {
            try removal.get()
            throw HuddleError.noRoom
        }
        let (name, isAlone) = await (node.nameOfRoom, holdsValuesAlone(isLeaving: true))
        leftRoom = await roomID()
        let kept: String? = try await node.leaveRoom()
        if case .failure(var failure as ControlFailure) = removal {
            failure.message = "left the room, but \(failure.message)"
            throw failure
        }
        return LeftRoom(
            room: entry == .joining ? nil : name,
            stopped: entry?.rawValue,
            losesValues: isAlone && kept == nil ? true : nil,
            keptDatabase: kept
        )
    }

    func describe(_ invite: Invite) -> InviteInfo {
        InviteInfo(
            code: invite.code,
            link: invite.link,
            slot: invite.slot,
            secondsLeft: invite.lifetime.components.seconds,
            usesLeft: invite.uses,
            interfaces: node.configuration.interfaces?.sorted()
        )
    }
}
