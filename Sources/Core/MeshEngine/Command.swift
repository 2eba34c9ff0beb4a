package import MeshMessaging
package import MeshConsensus
package import MeshCrypto
package import MeshSession
package import MeshWire

/// What the application asks of an engine.
package enum Command: Sendable {
    /// Make a room with this node as its first member. Answered by `joined` or `joinFailed`.
    indirect case createRoom(RequestID, name: String, policy: PartitionPolicy = .majority)
    /// Go back to a room this node was a member of. Answered by `joined` or `joinFailed`.
    ///
    /// Members that are near are found and joined; with none in reach the node starts alone, and the
    /// rooms of all who did meet as one when they find each other.
    /// A durable node goes on from `state`, with the vote of the process that stored it.
    indirect case resumeRoom(
        RequestID,
        RoomRecord,
        state: RecoveredState? = nil,
        invites: [LastingInvites.Entry] = []
    )
    /// Answer `resumeRoom` as soon as the stored state can be shown, without waiting for absent members.
    case finishResuming
    /// The outcome of ``Event/store(_:)``.
    case stored(UInt64, StorageWrite.Outcome)
    /// Take a key and its programs out of the room for good. Answered by `removed`.
    indirect case remove(RequestID, NodeID)
    /// Ask the programs that this node has admitted to leave the room.
    case dismissPrograms
    /// Open an invitation for `uses` guests. Answered by `inviteOpened` or `inviteRefused`.
    case openInvite(
        RequestID,
        uses: Int = 1,
        lifetime: Duration? = nil,
        guests: GuestKind = .member,
        isLasting: Bool = false
    )
    /// This revision of ``Engine/lastingInvites`` is on disk.
    case invitesStored(revision: Int)
    /// Somebody has read the figures of the links; repeated reads make the node probe idle ones often.
    case linksInspected
    /// Close the invitation in `slot`, or else all.
    case closeInvites(slot: UInt8? = nil)
    /// Look for members of the room at these addresses.
    case dial([SocketAddress])
    /// Ask these discovery ports for invitations, unless an inviter has answered already.
    case probe([SocketAddress])
    /// Become a member of somebody's room. Answered by `joined` or `joinFailed`.
    ///
    /// `at` are further addresses to try. If the room is one of `stored`, the answer is `invitedBack`, so
    /// that its state is not replaced.
    indirect case join(RequestID, JoinTarget, at: [SocketAddress] = [], stored: [RoomID] = [])
    /// Leave the room gracefully: hand over, say so, forget the keys. Answered by `left`.
    ///
    /// `isFinal` also takes the node off the roster, so that only a new invitation brings it back.
    case leaveRoom(RequestID, isFinal: Bool = false)
    /// A person says that the component in reach is the room's primary one from now on.
    case adoptPrimary
    /// The machine is about to sleep, or has woken.
    case setSleeping(Bool)
    /// Keep the shared clock synchronized until the room is left. Reported by `clock`.
    case synchronizeClock
    /// Change the room's replicated state. Answered by `completed`.
    indirect case submit(
        RequestID,
        RoomCommand,
        session: SessionID,
        level: WriteLevel,
        terms: WriteTerms = WriteTerms()
    )
    /// Show this to the others, in this room and those to come. Answered by `completed`.
    ///
    /// The engine signs it, and adds the person that it was told at its start.
    indirect case setProfile(RequestID, MemberProfile)
    /// Wait until the local state is as fresh as `level` says. Answered by `readReady`.
    case read(RequestID, ReadLevel)
    indirect case lobby(LobbyCommand)
    indirect case interest(InterestCommand)
    indirect case lease(LeaseCommand)
    case messaging(MessagingCommand)
    indirect case attachment(AttachmentCommand)
    /// Sends raw bytes on the attachment channel, so that a simulation can load a link.
    indirect case backgroundLoad([UInt8], to: NodeID)
    /// The host's addresses changed; `own` are for peers, and `lost` are the IP addresses that are gone.
    case networkChanged(own: [SocketAddress], lost: [SocketAddress])
    /// An ICMP error says that nobody listens at this address; `quote` is the start of the refused datagram.
    indirect case portUnreachable(SocketAddress, quote: [UInt8])
}

/// What an invitation makes of its guests.
package enum GuestKind: Sendable {
    case member
    /// A member only for as long as its process runs.
    case temporary
    /// A program that belongs to the inviter, and is removed with it.
    case program
}

/// Where somebody who invites can be found.
package enum JoinTarget: Sendable {
    /// A short code, spoken; `near` is an address to try besides what discovery finds.
    case code(InviteCode, near: SocketAddress?)
    /// A link with a secret of 256 bits and address hints.
    case link(InviteLink)
}

/// What a node keeps of a room so that it can come back: secret, so only ever stored 0600.
package struct RoomRecord: Sendable {
    /// The room's keys.
    package var secret: RoomSecret
    /// The name people gave the room.
    package var name: String
    /// Where members were last seen, at most 64.
    package var addresses: [SocketAddress]
    /// The policy that was chosen for the room; `nil` if none was, or the room has not told yet.
    package var policy: PartitionPolicy?
    /// See ``ConsensusConfiguration/genesisPolicy``.
    package var genesisPolicy: PartitionPolicy = .available
    /// `nil` in a record of format version 1.
    package var roster: Roster?
    /// Whether the room's voters had disks when this node last knew of them.
    package var hasDurableVoters: Bool = false
    /// A final write that this node had in its log while no voter had a disk, or zero.
    package var witnessedWrite: Position = .zero
    /// Whether the membership ends with the process, so that the record must not reach a disk.
    package var isTemporary: Bool = false

    package init(
        secret: RoomSecret,
        name: String,
        addresses: [SocketAddress],
        policy: PartitionPolicy? = nil
    ) {
        self.policy = policy
        self.secret = secret
        self.name = name
        self.addresses = addresses
    }
}
