import MeshConsensus
import MeshEngine
import MeshSession
public import MeshWire

/// The nodes that share a room secret, with one replicated state.
///
/// A handle belongs to one membership. Once the node has left the room, its calls throw, its
/// properties are empty and its sequences finish, even if the node enters the same room again.
public struct Room: Sendable {
    /// The node that is a member.
    public let node: Node
    /// The name people gave the room; empty if this node has not learned it yet.
    public let name: String
    let stay: StayHandle

    init(_ stay: StayHandle, name: String) {
        self.stay = stay
        self.name = name
        node = stay.node
    }

    /// The members, those that are away too, sorted by name.
    public var members: [Member] {
        get async { await stay.read(\.members.all) ?? [] }
    }

    /// The installed view: its epoch, leader, and whether it takes writes.
    public var view: RoomView? {
        get async { await stay.read { $0.context.view.map(RoomView.init) } }
    }

    /// The sessions, oldest first.
    public var sessions: [Session] {
        get async { await stay.read(\.sessions.all)?.map(session) ?? [] }
    }

    /// What happens in the room from now on, up to ``RoomUpdate/left``.
    ///
    /// A reader more than 4,096 updates behind loses the oldest.
    public func updates() async -> MailboxSequence<RoomUpdate> {
        await stay.read { $0.subscribe() } ?? .finished
    }

    /// Opens an invitation for 1 to 1,000 guests that lasts from 1 s to 30 days.
    ///
    /// It also ends after five wrong guesses, and when this node stops. Throws `tooManyInvites` above 64.
    public func invite(
        uses: Int = 1,
        lifetime: Duration = .seconds(600)
    ) async throws(HuddleError) -> Invite {
        try await stay.perform { stay throws(HuddleError) in
            try await stay.invites.open(uses: uses, lifetime: lifetime)
        }
    }

    /// This node's open invitations, oldest first, with their remaining uses and time.
    public var invites: [Invite] {
        get async { await stay.read(\.invites.all) ?? [] }
    }

    /// Closes one invitation, also for a guest whose join with it has failed.
    public func close(_ invite: Invite) async {
        await stay.read { $0.invites.close(invite) }
    }

    /// Closes every open invitation.
    public func closeInvites() async {
        await stay.read { $0.invites.close() }
    }

    /// Starts a session and joins it.
    ///
    /// - Parameters:
    ///   - activity: Names the kind of activity, 1 to 255 bytes.
    ///   - payload: The application's description of it, at most 64 KiB.
    ///   - capacity: The most participants, 1 to 64.
    ///   - canSwitchLead: Whether any participant may take the lead.
    /// - Returns: The session, joined.
    /// - Throws: ``HuddleError`` if the room refuses it or is not there.
    public func start(
        _ activity: String,
        payload: [UInt8] = [],
        capacity: Int = 33,
        canSwitchLead: Bool = false
    ) async throws(HuddleError) -> Session {
        var blueprint = SessionBlueprint(activity: Activity(identifier: activity, payload: payload))
        blueprint.options.capacity = UInt8(clamping: capacity)
        blueprint.leadMode = canSwitchLead ? .switchable : .fixed
        let wanted: SessionBlueprint = blueprint
        return session(
            try await stay.run { stay throws(HuddleError) in try await stay.sessions.start(wanted) }
        )
    }

    /// The session of this name that a room has once: joined here, and started if it is not there.
    ///
    /// Its identifier is made of its name, so two nodes that start it at once start the same one.
    /// `name` has 1 to 248 bytes of UTF-8. The session has a place for each of the room's 64 members.
    ///
    /// A restarted node that has no view yet returns its stored copy at once, and joins later. Writes, locks and `send`
    /// wait for that, and `post` queues reliable messages and drops fast ones. Without such a copy, the call waits for a view.
    public func standingSession(_ name: String) async throws(HuddleError) -> Session {
        session(
            try await stay.run { stay throws(HuddleError) in
                try await stay.sessions.open(name)
            }
        )
    }

    /// The standing session every member's node is in from the start; for what belongs to the room itself.
    ///
    /// A node that was dropped from it after a long absence joins it again by itself.
    public var shared: Session { session(.shared) }

    /// The rule that the room follows when its members lose sight of each other.
    public var policy: PartitionPolicy {
        get async { await stay.read(\.primary.policy) ?? .majority }
    }

    /// Changes the policy for all members; one that is away follows it when it returns.
    ///
    /// - Throws: `suspended` unless this node is on the primary side.
    public func setPolicy(_ policy: PartitionPolicy) async throws(HuddleError) {
        try await stay.perform { stay throws(HuddleError) in
            try await stay.commands.submit(.setPolicy(policy.inner, isChange: true), to: .zero)
        }
    }

    /// Makes the members in reach the room, by a person's word, where those with the weight are gone.
    ///
    /// For a side of a split that is not primary. Should the others come back after
    /// all, both sides are merged, theirs wins, and what cannot be joined is in ``conflicts``. Answers at
    /// once; the view that follows is told as ``RoomUpdate/view(_:)``. No effect in a primary view.
    /// It is refused while the node exchanges a large state with the others.
    public func adoptPrimary() async throws(HuddleError) {
        try await stay.perform { stay throws(HuddleError) in try stay.primary.adopt() }
    }

    /// Removes a member and its programs for good, whether or not it is online.
    ///
    /// The room's secret is replaced and all open invitations are closed. Other members apply the
    /// removal as soon as they hear of it. Only a new invitation brings the key back.
    ///
    /// - Throws: ``HuddleError`` of kind ``HuddleError/Kind/refused`` for this node or an unknown key,
    ///   and in a `majority` room if this node is not with the majority.
    public func remove(_ member: NodeID) async throws(HuddleError) {
        try await stay.perform { stay throws(HuddleError) in try await stay.members.remove(member) }
    }

    /// Leaves the room for good, and forgets its secret.
    ///
    /// A durable node deletes the room's state only if it is empty, or another durable member confirms
    /// the departure. Otherwise ``Node/keptRooms`` lists it, and a new invitation or ``Node/recover(_:)``
    /// brings it back. The call ignores cancellation. Repeating it is harmless, but throws `noRoom`
    /// once the node is entering or in another room.
    public func leave() async throws(HuddleError) {
        try await stay.leave()
    }

    func session(_ id: SessionID) -> Session { Session(SessionHandle(id, in: stay)) }
}

/// The view a node is in: one membership with one leader.
public struct RoomView: Hashable, Sendable {
    /// The view's name; it grows with every change of membership or leader.
    public let epoch: Epoch
    /// The nodes, in the order in which they would lead.
    public let members: [NodeID]
    /// The leader, unless it is being replaced.
    public let leader: NodeID?
    /// Whether this side of a split is the room's primary one.
    public let isPrimary: Bool
    /// Whether it has formed, so that this side works; its writes may still wait, as ``suspension`` says.
    public let isUsable: Bool
    /// Why writes and reads wait for the primary side; `nil` if they do not.
    public let suspension: Suspension?

    /// Too few of the members are in reach.
    public struct Suspension: Hashable, Sendable {
        /// The members heard here, this node included.
        public let have: Int
        /// The members that it takes.
        public let need: Int
    }
}

/// What happens in a room.
public enum RoomUpdate: Hashable, Sendable {
    /// A view was installed, became usable, or its leader changed.
    case view(RoomView)
    /// Somebody came into the room.
    case memberJoined(NodeID)
    /// Somebody is out of the view and may come back.
    case memberAway(NodeID)
    /// Somebody that was away is in the view again.
    case memberReturned(NodeID)
    /// Somebody left the room.
    case memberLeft(NodeID)
    /// Somebody shows this name now.
    case nameChanged(NodeID, String)
    /// A session began.
    case sessionStarted(SessionID)
    /// A session ended for all.
    case sessionEnded(SessionID)
    /// A guest came in with the invitation of this slot.
    case inviteUsed(slot: Int, by: NodeID)
    /// An invitation was closed without a guest.
    case inviteBurned(slot: Int, reason: String)
    /// A split healed: the room took in what the other side did, told here in figures.
    case merged(MergeSummary)
    /// Two sides had changed the same and it could not be joined; also told when a node that was away
    /// catches up.
    ///
    /// Of a very large merge, only the first 1,024 are reported; ``Room/conflicts`` has all.
    case conflictFound(Conflict)
    /// Somebody acknowledged the conflict about this.
    case conflictSettled(SessionID, Conflict.Subject, key: String)
    /// After a split healed, this side's acknowledged writes are not in the room's state any more, and
    /// no merge covers them.
    case writesDiscarded(count: Int)
    /// As leader this node signed two different histories; its lead is over, and this node follows it
    /// no more.
    case equivocated(NodeID)
    /// This node is in the room no more.
    case left
}
