import MeshMessaging
import MeshConsensus
import MeshCrypto
package import MeshEngine
import MeshSession
import MeshTransport
import MeshWire

// What the engine and the room say, in the words of the public errors.

extension HuddleError {
    package init(_ failure: AdmissionFailure) {
        let error = JoinError(failure)
        self.init(
            error == .busy ? .alreadyInRoom : .system,
            error.description,
            hint: error.hint,
            commandHint: error.commandHint
        )
    }

    init(_ failure: InviteError) {
        switch failure {
        case .tooMany(let limit):
            self.init(
                .tooManyInvites,
                "too many open invitations: the limit is \(limit)",
                hint: "close some of them",
                commandHint: "close them with 'huddle invite --close'"
            )
        case .noRoom: self = .noRoom
        }
    }

    init(_ failure: SubmitFailure) {
        switch failure {
        case .notJoined: self = .noRoom
        case .refused(.notPrimary):
            self.init(
                .notPrimary,
                "this operation requires the room's primary partition, and this node is not in it",
                hint: "wait for the partition to heal, or call Room.adoptPrimary() if the other "
                    + "members are gone for good",
                commandHint: "wait for the partition to heal, or run 'huddle adopt' if the other "
                    + "members are permanently gone"
            )
        case .refused(.noStore):
            self.init(
                .suspended,
                "the request cannot be stored, and may or may not take effect: this node's disk "
                    + "refuses writes, or no member with a disk is reachable",
                hint: "check this node's disk, and which members are reachable",
                commandHint: "run 'huddle status' to see the cause"
            )
            mayTakeEffect = true
        case .refused(.originExpired):
            self.init(
                .suspended,
                "the request may or may not have taken effect: the room no longer has its result",
                hint: "read the current state before you try again"
            )
            mayTakeEffect = true
        case .refused(let error):
            self.init(.suspended, "the room cannot accept this request now: \(error)")
        }
    }

    init(_ refusal: CommandRefusal) {
        let words = Self.words(refusal)
        self.init(words.kind, words.text)
        self.refusal = refusal
    }

    private static func words(_ refusal: CommandRefusal) -> (kind: Kind, text: String) {
        switch refusal {
        case .malformed: (.refused, "the room rejected the request as malformed")
        case .invalid: (.refused, "a field is empty or out of range")
        case .tooLarge(let limit): (.tooLarge, "too long: the limit is \(limit) bytes")
        case .full(.conflicts, let limit):
            (
                .refused,
                "nothing was written, because the room's open conflicts have reached \(limit >> 20) MiB; "
                    + "export and acknowledge them"
            )
        case .full(let resource, let limit):
            (.refused, "the room has reached its limit for \(resource): the limit is \(limit)")
        case .notMember: (.noRoom, "this node is not a member of the room")
        case .noSuchSession: (.noSession, "no such session")
        case .sessionExists: (.refused, "the session already exists")
        case .notJoined: (.notJoined, "this node is not a participant in the session")
        case .alreadyJoined: (.refused, "this node is already a participant")
        case .locked: (.refused, "the session is locked")
        case .banned: (.refused, "this node was banned from the session")
        case .noSuchParticipant: (.refused, "no such participant")
        case .participantAway: (.refused, "that participant is away")
        case .notExpired: (.refused, "cannot expire a participant or session that is still active")
        case .notLead: (.refused, "only the lead of the session may do this")
        case .notInitiator: (.refused, "only the node that started the session may do this")
        case .notLeader: (.refused, "only the room's leader may do this")
        case .noLead: (.refused, "the session has no lead")
        case .versionMismatch: (.refused, "the value was changed by another write")
        case .wrongKind: (.refused, "the key holds a value of a different type")
        case .outOfRange: (.refused, "the number is out of range")
        case .moveDecided: (.refused, "the move has already been decided")
        case .stale: (.refused, "the current item or playback position has changed")
        case .fenced:
            (.lockLost, "nothing was written, because the lock that the write was under has ended")
        case .noSuchAttachment: (.refused, "no such attachment")
        case .noSuchConflict: (.noConflict, "the conflict does not exist or is already resolved")
        }
    }
}

extension JoinError {
    init(_ failure: AdmissionFailure) {
        switch failure {
        case .notFound: self = .notFound
        case .unconfirmed: self = .unconfirmed
        case .incompatible(let theirs): self = .incompatible(theirs: Int(theirs))
        case .roomFull: self = .roomFull
        case .unreachable(let address): self = .unreachable(address: address)
        case .busy: self = .busy
        case .ownInvite, .duplicateIdentity: self = .ownInvite
        case .notAdmitted: self = .notAdmitted
        case .evicted: self = .evicted
        }
    }
}

extension ValueError {
    init(_ error: HuddleError) {
        switch error.refusal {
        case .versionMismatch(let current, let ordinal):
            self = .conflict(current: current.map { Revision($0, ordinal: ordinal) })
        case .tooLarge(let limit): self = .tooLarge(limit: limit)
        case .full(let resource, let limit) where resource != .conflicts: self = .full(limit: limit)
        case .wrongKind: self = .wrongKind
        default: self = .failed(error)
        }
    }
}

extension DeliveryFailure {
    init(_ failure: SendFailure) {
        switch failure {
        case .notActive: self = .notActive
        case .left: self = .left
        case .unread: self = .unread
        case .peerLost: self = .unreachable
        case .expired, .cancelled: self = .expired
        case .tooManyChannels(let limit): self = .tooManyChannels(limit: limit)
        case .backlogFull, .tooLarge: self = .fellBehind
        }
    }
}

extension RoomView {
    init(_ summary: ViewSummary) {
        self.init(
            epoch: summary.epoch,
            members: summary.members.map(\.nodeID),
            leader: summary.leader?.nodeID,
            isPrimary: summary.isPrimary,
            isUsable: summary.isUsable,
            suspension: summary.suspension.map { .init(have: $0.have, need: $0.need) }
        )
    }
}

extension Value {
    /// `nil` for counters and sets, which have no bytes of their own.
    init?(_ stored: StoredValue) {
        guard case .bytes(let bytes) = stored.content else { return nil }
        self.init(
            bytes: bytes,
            revision: Revision(stored.version, ordinal: stored.ordinal),
            isEphemeral: stored.isEphemeral
        )
    }
}
