package import MeshMessaging
package import MeshConsensus
package import MeshPlayback
package import MeshSession
package import MeshTransport
package import MeshWire

/// What an engine tells the application.
///
/// Large payloads are boxed, so that the event of each message is cheap to copy.
package enum Event: Sendable {
    /// The node's relation to its room changed.
    indirect case roomPhase(RoomPhase)
    /// What to store to come back later; secret.
    indirect case roomRecord(RoomRecord)
    /// Write this after the last ``roomRecord(_:)``, and report the outcome with `stored`.
    indirect case store(StorageWrite)
    /// Something that belongs in the security log.
    indirect case audit(AuditEvent)
    /// A view was installed, became usable, or its leader changed.
    indirect case view(ViewSummary)
    /// The room's replicated state changed.
    indirect case room(RoomEvent)

    /// The clock that the room shares goes like this beside the node's own, or is not known any more.
    indirect case clock(ClockMap?)

    /// An invitation is open.
    indirect case inviteOpened(RequestID, OpenInvite)
    /// No invitation was opened.
    case inviteRefused(RequestID, InviteError)
    /// Store ``Engine/lastingInvites``, and answer with ``Command/invitesStored(revision:)``.
    case invitesChanged
    /// A guest came in with an invitation.
    indirect case inviteUsed(by: NodeID, slot: UInt8)
    /// An invitation was closed by wrong guesses or by time.
    case inviteBurned(slot: UInt8, BurnReason)

    /// The room is joined and usable.
    case joined(RequestID)
    /// The room was not joined.
    indirect case joinFailed(RequestID, AdmissionFailure)
    /// The invitation is for a stored room, which must be resumed with what the inviter sent.
    indirect case invitedBack(RequestID, RoomRecord)
    /// The room was left and its keys are forgotten.
    case left(RequestID)
    /// A member was removed, or could not be.
    indirect case removed(RequestID, isDone: Bool)

    /// A command took effect, or why not.
    indirect case completed(RequestID, Result<Committed, SubmitFailure>)
    /// The local state is fresh enough to be read, or why not.
    indirect case readReady(RequestID, Result<Position, SubmitFailure>)

    /// A lock was granted, renewed or lost.
    indirect case lock(RequestID, LockEvent)

    /// An ``InterestCommand`` is done; `isComplete` unless a peer in reach has not answered in time.
    case interestsSettled(RequestID, isComplete: Bool)
    indirect case lobby(LobbyEvent)
    case messaging(MessagingEvent)
    indirect case attachment(AttachmentEvent)
    /// A pair with a node changed.
    indirect case peer(NodeID, PeerChange)
    /// The first packet of another protocol version arrived; emitted once per version.
    indirect case versionMismatch(VersionMismatch)
    /// This component lost a merge: these committed writes are not in the room's state any more.
    case branchDiscarded([DiscardedWrite])
    /// As leader the node signed two different histories; it is followed no more.
    indirect case evidence(against: NodeID)
    /// Two branches of the room met and are one again; what could not be joined is in
    /// ``RoomState/conflicts``.
    indirect case merged(MergeReport)
}

/// What a node's operator should be able to look up.
package enum AuditEvent: Hashable, Sendable {
    case wrongGuess(slot: UInt8, from: SocketAddress)
    case removed(NodeID, by: NodeID)
    /// This node learned that it was removed.
    case evicted
    /// The system refused to keep a long-term secret out of swap; emitted once.
    case secretsNotLocked
}

/// A node's relation to its room.
package enum RoomPhase: Hashable, Sendable {
    /// In no room.
    case none
    /// Looking for members, or catching up.
    case connecting
    /// A member with a usable view.
    case joined
    /// Not a member any more.
    case left(RoomExit)
}

/// Why a node is in its room no more.
package enum RoomExit: Hashable, Sendable {
    /// It left.
    case leaving
    /// The room removed it.
    case removed
    /// A member took its key out of the roster.
    case evicted
    /// The room has no place for it.
    case full
    /// Another node uses the same identity.
    case duplicateIdentity
}

/// A view in the words a person needs.
package struct ViewSummary: Hashable, Sendable {
    package var epoch: Epoch
    /// The members, in rank order.
    package var members: [ProcessID]
    package var leader: ProcessID?
    /// Whether this component is the room's primary one.
    package var isPrimary: Bool
    /// Whether the view has formed, and takes commands.
    package var isUsable: Bool
    /// Why writes wait for the primary side, or why the node has no view yet after a restart.
    package var suspension: Suspension?

    /// Whether the process has restarted, and this is still its predecessor's view.
    package var isRecovering: Bool { leader == nil }

    /// Too few members are in reach.
    package struct Suspension: Hashable, Sendable {
        /// The members heard here.
        package var have: Int
        /// The members that must be.
        package var need: Int
    }
}

/// A command that is in the log.
package struct Committed: Sendable {
    package var position: Position
    package var result: CommandResult
    /// Its place in the entry's batch.
    package var ordinal: UInt8 = 0
}

/// Why a submitted command or a read has no result.
package enum SubmitFailure: Error, Hashable, Sendable {
    /// The node is in no room, or not yet a member.
    case notJoined
    /// The consensus refused it.
    case refused(SubmitError)
}

/// What changed about the pair with a node.
package enum PeerChange: Hashable, Sendable {
    case connected(SocketAddress)
    /// Nothing was heard for a second.
    case quiet
    /// Something was heard again.
    case heard
    /// Packets to the node take another path.
    case migrated(NetworkPath)
    /// The node has accepted another process with this node's identity.
    case replacedLocalNode
    case disconnected
}

/// Why somebody could not become a member; the cases of `10-security.md` §7.
package enum AdmissionFailure: Error, Hashable, Sendable {
    /// No invitation of that slot was seen, or nobody answered in time.
    case notFound
    /// The code or link was not confirmed: wrong, used or expired.
    case unconfirmed
    /// The other side speaks another version.
    case incompatible(theirs: UInt8)
    /// The room has its 64 members.
    case roomFull
    /// The address did not answer.
    case unreachable(SocketAddress)
    /// Another join is under way, or the node is in a room already.
    case busy
    /// The invitation was this node's own.
    case ownInvite
    /// A running member has this node's identity key.
    case duplicateIdentity
    /// Admitted, but the room did not take this node in time.
    case notAdmitted
    /// The node was removed from the room.
    case evicted
}

/// An acknowledged write that a lost merge took out of the state.
package struct DiscardedWrite: Hashable, Sendable {
    package var position: Position
    package var origin: NodeID
    package var session: SessionID
    package var command: RoomCommand?
}
