package import HuddleStorage
import MeshCrypto
package import MeshEngine
package import MeshFaults
import MeshNet
import MeshSession
import MeshTransport
package import MeshWire

// What status reports and experiments ask of a running node.

extension Node {
    /// The engine's state in figures.
    package var status: EngineStatus { driver.engine.status }

    /// Like ``status``, for a reader of the links' figures, which repeated reads keep current.
    package func inspectLinks() -> EngineStatus {
        if driver.isRunning { handle(.linksInspected) }
        return status
    }

    /// Whether the node is in no room because a member removed it.
    package var isEvicted: Bool { lifeCycle.phase == .left(.evicted) }

    /// Why the node is in no room, if its last one has rejected it; this outlasts a restart.
    package var rejection: Rejection? {
        lifeCycle.isInOrEnteringRoom ? nil : isEvicted ? .removed : storage.rejection
    }

    /// Why the node's last room ended for it, until it looks for another one.
    package var roomExit: RoomExit? {
        if case .left(let exit) = lifeCycle.phase { exit } else { nil }
    }

    /// Whether a member is there.
    ///
    /// A node that is recovering or unable to write installs no view, so its state does
    /// not show who has gone.
    func countsAsPresent(_ member: RoomMember, isLocal: Bool) -> Bool {
        let node: NodeID = member.process.nodeID
        guard !driver.engine.isRecovering else { return isLocal || driver.engine.isInReach(node) }
        let isCurrent: Bool = storeFailure == nil
        return member.isPresent && (isLocal || isCurrent || driver.engine.isInReach(node))
    }

    /// The room's servers, present or not.
    package var servers: Set<NodeID> { driver.engine.servers }

    /// The voters that this side needs in order to be the primary one.
    package var missingQuorum: MissingQuorum? { driver.engine.missingQuorum }

    /// The number of processes in the view.
    var viewSize: Int { stay.view?.members.count ?? 0 }

    /// The participants of all sessions, with their nodes' keys.
    package var participantKeys: [(id: ParticipantID, key: NodeID)] {
        (driver.engine.room?.sessions ?? []).flatMap(\.participants).map {
            ($0.id, $0.process.nodeID)
        }
    }

    /// The present instant, as the run loop read it.
    package var now: Instant { loop.turnInstant }

    /// The open invitations' slots, sorted.
    package var openSlots: [UInt8] { driver.engine.invites.map(\.code.slot).sorted() }

    /// The changes of this node's connections from now on.
    package func connectionChanges() -> MailboxSequence<(NodeID, PeerChange)> {
        observers.peerChanges.subscribe()
    }

    /// The name that a node shows in the room; empty if it shows none.
    package func name(of node: NodeID) -> String {
        let member = driver.engine.room?.members.first { $0.process.nodeID == node }
        return member.map { shown($0.process).profile.name } ?? ""
    }

    /// The smallest socket buffer that the kernel granted.
    package var bufferBytes: Int? { driver.network.socket.sockets.map(\.bufferBytes).min() }

    /// The room's name.
    package var nameOfRoom: String { currentRoomName }

    /// A digest of the whole replicated state: alike on two members means the same state.
    package var stateDigest: Digest? {
        guard let room = driver.engine.room else { return nil }
        return Digest(Hash.plain(room.snapshot().raw, outputBytes: 32))
    }

    /// Reads or changes the fault rules in force.
    @discardableResult
    package func withFaults<Value: Sendable>(
        _ body: @Sendable (inout FaultRules) -> Value
    ) -> Value {
        let socket: FaultySocket = driver.network.socket
        let deadline: Instant? = socket.deadline
        socket.emulator.update(now: loop.turnInstant)
        let value: Value = body(&socket.emulator.rules)
        socket.emulator.update(now: loop.turnInstant)
        if socket.deadline != deadline { driver.arm(.delayedPackets, at: socket.deadline) }
        return value
    }
}
