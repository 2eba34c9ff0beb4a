import HuddleStorage
import MeshConsensus
import MeshEngine
import MeshSession
package import MeshWire

/// Lists the room's members and admitted keys, and removes them.
package struct MemberList {
    /// How long a node that leaves waits for its programs to go first.
    static let dismissalTimeout: Duration = .seconds(2)
    /// How long a removal waits for the view in which its target has no vote.
    private static let retirementTimeout: Duration = .seconds(3)

    private let room: RoomContext
    private let port: any EnginePort
    private let commands: CommandRunner
    private let profiles: ProfileCache
    private let rooms: StoredRooms

    init(_ room: RoomContext, _ commands: CommandRunner, profiles: ProfileCache, rooms: StoredRooms)
    {
        self.room = room
        self.commands = commands
        self.profiles = profiles
        self.rooms = rooms
        port = room.port
    }

    /// The members, also those that are away, sorted by name.
    package var all: [Member] {
        guard let state = port.room else { return [] }
        let roster: Roster? = port.roster
        let shared: RoomSession? = state.session(.shared)
        let listed: [RoomMember] = state.members.filter {
            roster?.revoked.contains($0.process.nodeID) != true
        }
        let members: [Member] = listed.map { member in
            let process: ProcessID = member.process
            let isLocal: Bool = isLocal(process)
            let isPresent: Bool = isPresent(member, isLocal: isLocal)
            let isTemporary: Bool = process.kind == .temporary
            return Member(
                node: process.nodeID,
                name: name(of: process),
                isPresent: isPresent,
                isLeader: process == room.view?.leader && isPresent,
                isLocal: isLocal,
                owner: roster?.owners[process.nodeID],
                isTemporary: isTemporary,
                // Only a daemon declines to host.
                isProgram: isTemporary && shared?.participant(of: process)?.declinesHosting != true
            )
        }
        return members.sorted { ($0.name, $0.node) < ($1.name, $1.node) }
    }

    /// Whether no member is away, which is much quicker to find out than ``all``.
    var areAllPresent: Bool {
        port.room?.members.allSatisfy { isPresent($0, isLocal: isLocal($0.process)) } ?? true
    }

    /// The permanent keys that may connect, whether or not ``all`` lists them.
    package var admittedKeys: [NodeID] { port.roster?.permanentMembers ?? [] }
    /// The keys that have left the room for good, sorted.
    package var departedKeys: [NodeID] { port.roster?.departed.sorted() ?? [] }
    /// The keys that were removed from the room, and their programs.
    package var revokedKeys: Set<NodeID> { port.roster?.revoked ?? [] }
    /// The node that let in each present or recent program.
    package var programOwners: [NodeID: NodeID] { port.roster?.owners ?? [:] }
    /// Whether the room's secret alone admits a key, as in a room stored in format 1.
    package var admitsAnyKey: Bool { port.roster?.isOpen == true }

    /// Returns the name that a node shows in the room, or an empty one.
    package func name(of node: NodeID) -> String { profiles.name(of: node) }

    func name(of process: ProcessID) -> String { profiles[process].profile.name }

    func participant(_ participant: MeshSession.Participant) -> Participant {
        profiles.participant(participant)
    }

    func setProfile(_ profile: Profile) async throws(HuddleError) {
        guard !port.isStopping, !Task.isCancelled else { throw port.abandoned }
        try profiles.setOwn(profile)
        let shown: MemberProfile = profiles.own.inner
        do {
            try await commands.run { .setProfile($0, shown) }
        } catch {
            // A node that is in no room shows the profile in its next one.
            if error.kind != .noRoom { throw error }
        }
    }

    /// Limits the room to the keys that this node knows; any removal does that, so this removes no key.
    package func closeRoster() async throws(HuddleError) {
        if admitsAnyKey { try await remove(.zero) }
    }

    /// Removes a member for good, and returns once this node has stored that.
    func remove(_ member: NodeID) async throws(HuddleError) {
        guard room.isJoined else { throw .noRoom }
        guard member != port.process.nodeID else {
            throw HuddleError(
                .refused,
                "a node cannot remove itself",
                hint: "leave the room instead",
                commandHint: "run 'huddle leave'"
            )
        }
        // A read shows whether this node has the majority now, rather than when it last heard the others.
        if member != .zero, port.policy?.isMajority == true {
            try? await commands.catchUp(isFinal: false)
        }
        guard !Task.isCancelled else { throw .cancelled }
        let event: Event? = await port.perform(cancellation: .ignored) { .remove($0, member) }
        guard case .removed(_, let isDone)? = event else { throw port.abandoned }
        guard isDone else { throw refusal(toRemove: member) }
        // A failure right after the removal must not leave the room waiting for the removed member.
        await wait(atMost: Self.retirementTimeout) { port.countsVote(of: member) }
        await rooms.finishSaving()
        guard let failure = rooms.storage.failure else { return }
        throw HuddleError(
            .roomFile,
            "the member was removed, but this node has not stored that: \(failure)"
        )
    }

    /// Asks this node's programs to leave the room, and waits until they have.
    func dismissPrograms() async {
        guard !port.connectedPrograms.isEmpty else { return }
        port.handle(.dismissPrograms)
        await wait(atMost: Self.dismissalTimeout) { !port.connectedPrograms.isEmpty }
    }

    private func wait(atMost limit: Duration, while isPending: () -> Bool) async {
        let deadline: Instant = port.now + limit
        while isPending(), port.now < deadline, !port.isStopping, !Task.isCancelled {
            await port.sleep(for: .milliseconds(5))
        }
    }

    /// A recovered state still lists the processes from before the restart.
    private func isLocal(_ process: ProcessID) -> Bool {
        port.isRecovering ? process.nodeID == port.process.nodeID : process == port.process
    }

    /// A node that is recovering or unable to write installs no view, so its state does not show who has gone.
    private func isPresent(_ member: RoomMember, isLocal: Bool) -> Bool {
        let node: NodeID = member.process.nodeID
        guard !port.isRecovering else { return isLocal || port.isInReach(node) }
        return member.isPresent && (isLocal || rooms.storage.failure == nil || port.isInReach(node))
    }

    private func refusal(toRemove member: NodeID) -> HuddleError {
        let problem: String = "cannot remove \(profiles.label(of: member))"
        guard port.mayBeWithMajority(member) else {
            return HuddleError(
                .refused,
                "\(problem): it is not a member, another removal is under way, or the room has "
                    + "reached its limit of removals"
            )
        }
        return HuddleError(
            .refused,
            "\(problem): this node is not with the room's majority",
            hint:
                "remove it on a member that is, or adopt this side first if the others are gone for good",
            commandHint:
                "remove it on a member that is, or run 'huddle adopt' first if the others are gone for good"
        )
    }
}
