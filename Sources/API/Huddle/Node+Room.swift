import HuddleStorage
import MeshConsensus
import MeshCrypto
import MeshEngine
import MeshNet
import MeshSession
import MeshTransport
package import MeshWire

// The room as the application sees it, read from the engine's own state.

extension Node {
    /// The room's name: what its founder wrote into the shared session, or what was stored.
    var currentRoomName: String {
        let shared = driver.engine.room?.session(.shared)
        let text = shared.flatMap { String(validating: $0.activity.payload, as: UTF8.self) }
        return text ?? stay.roomName
    }

    package var members: [Member] {
        let leader = stay.view?.leader
        let revoked: Set<NodeID> = driver.engine.roster?.revoked ?? []
        let listed = (driver.engine.room?.members ?? []).filter {
            !revoked.contains($0.process.nodeID)
        }
        // Only a daemon declines to host.
        let shared: RoomSession? = driver.engine.room?.session(.shared)
        let members = listed.map { member in
            let node: NodeID = member.process.nodeID
            // A recovered state still lists the processes from before the restart.
            let isLocal: Bool =
                driver.engine.isRecovering ? node == id : member.process == driver.engine.process
            let isPresent: Bool = countsAsPresent(member, isLocal: isLocal)
            let isTemporary: Bool = member.process.kind == .temporary
            return Member(
                node: node,
                name: shown(member.process).profile.name,
                isPresent: isPresent,
                isLeader: member.process == leader && isPresent,
                isLocal: isLocal,
                owner: driver.engine.roster?.owners[node],
                isTemporary: isTemporary,
                isProgram: isTemporary
                    && shared?.participant(of: member.process)?.declinesHosting != true
            )
        }
        return members.sorted { ($0.name, $0.node) < ($1.name, $1.node) }
    }

    /// The permanent keys that may connect, whether or not they are listed in ``members``.
    package var admittedKeys: [NodeID] { driver.engine.roster?.permanentMembers ?? [] }

    /// The keys that have left the room for good, sorted.
    package var departedKeys: [NodeID] { driver.engine.roster?.departed.sorted() ?? [] }

    /// The keys that were removed from the room, and their programs.
    package var revokedKeys: Set<NodeID> { driver.engine.roster?.revoked ?? [] }

    /// The node that let in each present or recent program.
    package var programOwners: [NodeID: NodeID] { driver.engine.roster?.owners ?? [:] }

    /// Whether the room's secret alone admits a key, as in a room stored in format 1.
    package var admitsAnyKey: Bool { driver.engine.roster?.isOpen == true }

    /// Limits the room to the keys that this node knows; any removal does that, so this removes no key.
    package func closeRoster() async throws(HuddleError) {
        if admitsAnyKey { try await remove(.zero) }
    }

    func remove(_ member: NodeID) async throws(HuddleError) {
        guard case .joined = lifeCycle.phase else { throw .noRoom }
        guard member != id else {
            throw HuddleError(
                .refused,
                "a node cannot remove itself",
                hint: "leave the room instead",
                commandHint: "run 'huddle leave'"
            )
        }
        // A read shows whether this node has the majority now, rather than when it last heard the others.
        if member != .zero, driver.engine.policy?.isMajority == true {
            try? await catchUp(isFinal: false)
        }
        guard !Task.isCancelled else { throw .cancelled }
        let event: Event? = await perform(cancellation: .ignored) { .remove($0, member) }
        guard case .removed(_, let isDone)? = event else { throw abandoned }
        guard isDone || !driver.engine.mayBeWithMajority(member) else {
            throw HuddleError(
                .refused,
                "cannot remove \(member.shortFingerprint): this node is not with the room's majority",
                hint:
                    "remove it on a member that is, or adopt this side first if the others are gone for good",
                commandHint:
                    "remove it on a member that is, or run 'huddle adopt' first if the others are gone for good"
            )
        }
        guard isDone else {
            throw HuddleError(
                .refused,
                "cannot remove \(member.shortFingerprint): it is not a member, another removal is "
                    + "under way, or the room has reached its limit of removals"
            )
        }
        await finishSaving()
        guard let failure = storage.failure else { return }
        throw HuddleError(
            .roomFile,
            "the member was removed, but this node has not stored that: \(failure)"
        )
    }

    var roomView: RoomView? { stay.view.map(RoomView.init) }

    // MARK: Updates

    /// The updates of this room and of later ones, until the node stops.
    package func updates() -> MailboxSequence<RoomUpdate> {
        observers.roomUpdates.subscribe()
    }

    // MARK: Finding members

    /// Looks for members of the room at these addresses.
    package func dial(_ addresses: [SocketAddress]) { handle(.dial(addresses)) }

    /// The connected nodes that have these addresses.
    package func peers(at addresses: [SocketAddress]) -> [NodeID] {
        addresses.compactMap { driver.engine.node(at: $0) }
    }

    /// Supplements multicast during a join, until the task is cancelled.
    func probeNeighbors() async {
        guard driver.network.discovery != nil, driver.network.host != nil else { return }
        await loop.sleep(for: .milliseconds(300))
        while !Task.isCancelled {
            handle(.probe(driver.network.host?.neighbors(port: configuration.discoveryPort) ?? []))
            await loop.sleep(for: .seconds(1))
        }
    }

    // MARK: Storage

    func reading<Value>(_ body: () throws(StorageError) -> Value) throws(HuddleError) -> Value {
        do { return try body() } catch { throw HuddleError(error) }
    }

    /// What is or was wrong with this node's stored copy of the room, as sentences for people.
    ///
    /// The node recovers from the other members by itself. Show these to the user, because a write that
    /// only this node had may be gone.
    public var storageWarnings: [String] {
        let current: [String?] = [
            storage.damagedPath.map { "the room's database was damaged, and is now '\($0)'" },
            storage.failure.map { "the room cannot be stored: \($0)" },
            isStale ? Self.staleWarning : nil,
        ]
        return storage.notes + current.compactMap(\.self)
    }

    package static let staleWarning: String =
        "this node's stored state may be outdated, so its vote counts only if all members are present"

    package var storeFailure: String? { storage.failure }

    /// Where a damaged database was moved at the start.
    package var damagedDatabase: String? { storage.damagedPath }

    /// When the room's database was created, in Unix milliseconds.
    package var databaseCreated: Int64? { storage.databaseCreated }

    /// The other damage to the room's files that was found since the start.
    package var storageNotes: [String] {
        guard let failure = storage.invites?.failure else { return storage.notes }
        return storage.notes + [
            "this node's links cannot be stored, so they admit nobody, and a crash may lose them or undo a revocation: \(failure)"
        ]
    }

    /// Adds a message to ``storageNotes``.
    package func noteDamage(_ message: String) { storage.note(message) }

    /// Whether this node has no vote of its own, because its stored state may be outdated.
    package var isStale: Bool { driver.engine.isStale }

    /// Saves the room's record again if that failed, and restores deleted files.
    package func repairStorage() {
        storage.repair()
        if storage.invites?.failure != nil, !storage.isHung { saveInvites() }
    }

    /// Waits until the room is stored, and tries again if that failed.
    package func finishSaving() async {
        await storage.flush()
        storage.repair()
        await storage.flush()
    }

    /// Whether nobody else was ever in this room, as far as this node knows.
    package var wasAlwaysAlone: Bool { storage.record?.addresses.isEmpty ?? true }

    /// Whether a room is stored that has had other members.
    package func hasSharedRoom() throws(HuddleError) -> Bool {
        try reading { () throws(StorageError) in try storage.load(for: id) }?.addresses.isEmpty
            == false
    }

    /// The policy that was chosen for the stored room with this name, if any was.
    package func policy(ofStoredRoom name: String) throws(HuddleError) -> PartitionPolicy? {
        try reading { () throws(StorageError) in try storage.load(for: id, named: name) }?.policy
            .map(PartitionPolicy.init)
    }

    /// Whether a room of this name is stored that the node has not left, even if it has rejected the node.
    package func hasStoredRoom(named name: String) throws(HuddleError) -> Bool {
        try reading { () throws(StorageError) in try storage.load(nil, named: name) } != nil
    }

    /// The name of the room that the next start can resume, if a readable one is stored.
    package func roomToResume() async -> String? {
        await storage.flush()
        return (try? storage.load(for: id))?.name
    }
}
