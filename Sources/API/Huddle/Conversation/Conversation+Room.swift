import MeshNet
package import MeshWire

extension Conversation {
    /// The room of the conversation's node, if there is one: its members, notices and invitations.
    public var room: Room? {
        get async { await currentNode?.room }
    }

    /// The room of the conversation's node; if it is in none, a new one of this name.
    ///
    /// A process without a node goes into the room of the node that `huddle up` runs for this user, or gets a
    /// node of its own. Throws ``HuddleError`` if neither can be had.
    package func room(orNew name: String) async throws(HuddleError) -> Room {
        if let node = currentNode { return try await room(of: node, orNew: name) }
        let membership: ProgramMembership? =
            self === Self.process ? try? await LocalRoom.enter() : nil
        let node: Node = if let membership { membership.node } else { try await LocalRoom.start() }
        if let other = currentNode {
            await node.stop()
            return try await room(of: other, orNew: name)
        }
        let room = try await room(of: node, orNew: name)
        if self === Self.process { node.stopAtExit() }
        await use(node)
        if let membership { Task { await follow(membership) } }
        return room
    }

    /// The clock of the conversation's node: the machine's, unless it is virtual in a simulation.
    package var instant: Instant { currentNode?.instant ?? SystemClock.now() }

    /// Ends `duration` later by the clock of the conversation's node, or when the task is cancelled.
    package func sleep(for duration: Duration) async {
        if let node = currentNode {
            await node.sleep(for: duration)
        } else {
            try? await Task.sleep(for: duration)
        }
    }

    private func room(of node: Node, orNew name: String) async throws(HuddleError) -> Room {
        if let room = await node.room { return room }
        return try await node.createRoom(named: name)
    }
}

extension Room {
    /// Returns the room of the node that `huddle up` runs for this user, or that `HUDDLE_SOCKET` names.
    ///
    /// The first call enters that room. In a simulation, it is the room of the running participant.
    public static func current() async throws(EligibilityDiagnosis) -> Room {
        let conversation: Conversation = .current
        do {
            _ = try await conversation.node()
        } catch {
            // A room that lacks its majority is still the program's room.
            guard error == .viewNotInstalled else { throw error }
        }
        guard let room = await conversation.room else { throw .noRoom }
        return room
    }
}
