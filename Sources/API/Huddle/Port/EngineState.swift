import MeshConsensus
import MeshContent
import MeshEngine
import MeshMessaging
import MeshSession
import MeshTransport
import MeshWire

/// What components may read of the engine.
///
/// The engine may be ahead of the events that a component has handled.
protocol EngineState: AnyObject {
    // MARK: This node

    var process: ProcessID { get }
    var person: NodeID? { get }
    /// Where others can dial this node.
    var addresses: [SocketAddress] { get }
    /// Why the last room ended.
    var exitCause: ExitCause { get }

    // MARK: The room

    /// The replicated state; `nil` outside a room.
    var room: RoomState? { get }
    /// The last entry that ``room`` contains.
    var applied: Position? { get }
    var roster: Roster? { get }
    var policy: MeshConsensus.PartitionPolicy? { get }
    /// Whether writes and reads require the primary side unless their callers say otherwise.
    var writesAreFinal: Bool { get }
    /// Whether this side has lost the room's state in a restart, and other members keep it on disks.
    var lacksStoredState: Bool { get }
    /// The number by which a ``Fence`` names this room.
    var fenceRoom: UInt64? { get }
    /// Whether the node has only its stored state, and no view since its start.
    var isRecovering: Bool { get }
    /// Whether the node has no vote of its own, because its stored state may be outdated.
    var isStale: Bool { get }
    var transferProgress: CatchUpProgress? { get }
    var missingQuorum: MissingQuorum? { get }
    /// Whether the others still need this node in order to be the primary side.
    var owesPrimaryRole: Bool { get }
    /// Returns whether this side is primary, and its successor may need a durable node's vote.
    func countsVote(of node: NodeID) -> Bool

    /// Returns whether this process takes part in a session, without copying the state.
    func isParticipant(in session: SessionID) -> Bool
    /// Returns a member's profile if its signature holds.
    func verifiedProfile(of member: RoomMember) -> MemberProfile?

    // MARK: Peers and invitations

    var connectedPrograms: [NodeID] { get }
    var invites: [OpenInvite] { get }
    var reservedInvites: [OpenInvite] { get }
    var lastingInvites: LastingInvites? { get }

    func isConnected(to node: NodeID) -> Bool
    func isInReach(_ node: NodeID) -> Bool
    /// Returns whether the current path to a node leads through a network of this machine.
    func isNearby(_ node: NodeID) -> Bool
    func mayBeWithMajority(_ node: NodeID) -> Bool

    // MARK: Messages

    var roundTrip: Duration { get }
    /// Whether every accepted message has been delivered.
    var isFlushed: Bool { get }
    /// Whether some peer in the view has not been asked what it reads.
    var isInterestRefreshDue: Bool { get }
    var knownInterests: [(node: NodeID, interests: [Interest])] { get }

    /// Returns `false` only if a process is known not to read a channel.
    func mayRead(_ channel: Interest, at process: ProcessID) -> Bool
    func report(of request: RequestID) -> SendReport?
    func latest(_ name: String, of participant: ParticipantID, in session: SessionID) -> [UInt8]?
    func pendingMove(in session: SessionID, preferringLocal: Bool) -> Proposal?

    // MARK: Attachments

    var knownContents: Set<ContentID> { get }

    func holding(_ content: ContentID) -> Holding
    func tree(of content: ContentID) -> ContentTree?
    func holderCount(of content: ContentID) -> Int
}
