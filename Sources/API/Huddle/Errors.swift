import MeshCrypto
package import MeshSession
public import MeshWire

/// What went wrong that no narrower error covers; `description` says what to do about it.
///
/// A struct with a kind, so that a kind can be added without breaking a `switch`.
public struct HuddleError: Error, Hashable, Sendable, CustomStringConvertible {
    /// What happened.
    public struct Kind: Hashable, Sendable {
        /// A stable word for programs.
        public let code: String

        /// The node is a member of no room.
        public static let noRoom = Kind(code: "noRoom")
        /// The node is in a room already, and it can be in one at a time.
        public static let alreadyInRoom = Kind(code: "alreadyInRoom")
        /// The node was stopped.
        public static let stopped = Kind(code: "stopped")
        /// There is no such session.
        public static let noSession = Kind(code: "noSession")
        /// This node is no participant of the session.
        public static let notJoined = Kind(code: "notJoined")
        /// The room's rules say no: locked, full, banned, not the lead.
        public static let refused = Kind(code: "refused")
        /// There is no such conflict, or it was acknowledged before.
        public static let noConflict = Kind(code: "noConflict")
        /// Something is larger than its limit.
        public static let tooLarge = Kind(code: "tooLarge")
        /// This was asked more often than the room takes it of a node.
        public static let tooFast = Kind(code: "tooFast")
        /// No leader could be reached in time; the write may still happen.
        public static let timedOut = Kind(code: "timedOut")
        /// This side of a split takes no writes now.
        public static let suspended = Kind(code: "suspended")
        /// Only the room's primary side may do this, and this is another side of a split.
        public static let notPrimary = Kind(code: "notPrimary")
        /// The call was cancelled.
        ///
        /// It had no effect unless ``HuddleError/mayTakeEffect`` is set.
        public static let cancelled = Kind(code: "cancelled")
        /// 64 invitations are open already.
        public static let tooManyInvites = Kind(code: "tooManyInvites")
        /// Another process uses the UDP port.
        public static let portInUse = Kind(code: "portInUse")
        /// Another process runs a node with this identity.
        public static let identityInUse = Kind(code: "identityInUse")
        /// The key file cannot be used.
        public static let keyFile = Kind(code: "keyFile")
        /// A stored room cannot be read.
        public static let roomFile = Kind(code: "roomFile")
        /// The room needs a later version of Huddle.
        public static let upgradeNeeded: Kind = Kind(code: "upgradeNeeded")
        /// A lock was lost while the program worked under it.
        public static let lockLost: Kind = Kind(code: "lockLost")
        /// A replica's state differs from that of another after the same commands.
        public static let diverged: Kind = Kind(code: "diverged")
        /// A state machine's state or command cannot be encoded or decoded.
        public static let coding: Kind = Kind(code: "coding")
        /// A command reached the log, but this replica missed its result.
        public static let resultUnknown: Kind = Kind(code: "resultUnknown")
        /// The system refused a call.
        public static let system = Kind(code: "system")
    }

    /// What happened.
    public var kind: Kind
    /// One sentence that a user can act on, with no stop.
    public var description: String
    /// What to try next.
    public var hint: String?
    /// Whether the request had already been made, so that it may take effect despite the error.
    public internal(set) var mayTakeEffect: Bool = false
    /// What the command line advises instead of ``hint``.
    package var commandHint: String?
    /// What the room's state said, if it was that.
    package var refusal: CommandRefusal?

    /// The error `kind`, in words.
    public init(_ kind: Kind, _ description: String, hint: String? = nil) {
        self.kind = kind
        self.description = description
        self.hint = hint
    }

    init(_ kind: Kind, _ description: String, hint: String?, commandHint: String?) {
        self.init(kind, description, hint: hint)
        self.commandHint = commandHint
    }

    /// A timeout while waiting for other members.
    static func unresponsive(_ description: String) -> HuddleError {
        HuddleError(
            .timedOut,
            description,
            hint: "check which members are reachable",
            commandHint: "run 'huddle status' to see which members are reachable"
        )
    }
}

/// Why somebody could not enter a room (`10-security.md` §7).
public enum JoinError: Error, Hashable, Sendable {
    /// The code or link has a typing error: nothing was sent and no guess was spent.
    case mistyped
    /// Nobody near invites with that slot, or nobody answered.
    case notFound
    /// Somebody answered and did not confirm: the code is wrong, used or expired.
    case unconfirmed
    /// The other side runs a version of Huddle with this protocol version, which differs from this node's.
    case incompatible(theirs: Int)
    /// The room has all the members it can have.
    case roomFull
    /// The address did not answer.
    case unreachable(address: SocketAddress)
    /// A name that is known belongs to another key now.
    case identityChanged(name: String)
    /// The room removed this node and does not take it back.
    case evicted
    /// Admitted, but the room's members did not take the node in time.
    case notAdmitted
    /// The host of a lobby has declined the request, or has closed the lobby.
    case declined
    /// The inviter or another member has this node's identity key, or the invitation is this node's own.
    case ownInvite
    /// The node is in a room already, or another attempt runs.
    case busy
    /// The attempt was cancelled or the node stopped; the node is not in the room.
    case cancelled
}

extension JoinError: CustomStringConvertible {
    /// One sentence that a user can act on, with no stop.
    public var description: String {
        switch self {
        case .mistyped:
            "the code or link is mistyped; the invitation has not been used"
        case .notFound: "no invitation with that code was found on this network"
        case .unconfirmed:
            "the code was not accepted: it is wrong, already used or expired, or the answer was lost"
        case .incompatible(let theirs):
            "the peer \(ProtocolMismatch(theirs: theirs).description)"
        case .roomFull:
            "the room is full: the limit is \(Limits.members) members, or its lobby's capacity"
        case .declined: "the host has declined the request to join"
        case .unreachable(let address): "no response from \(address)"
        case .identityChanged(let name): "the identity key of '\(name)' has changed"
        case .evicted: "this machine was removed from the room"
        case .notAdmitted: "the invitation is valid, but the room's members did not respond in time"
        case .ownInvite:
            "this node has the same identity key as a member of the room: the key is a copy, or the "
                + "invitation is this node's own"
        case .busy: "this node is already in a room or is joining one"
        case .cancelled: "the join attempt was cancelled"
        }
    }

    private static let firewallHint: String =
        "A firewall on the inviting machine must allow UDP ports 18517 to 18525"

    /// What to try next.
    public var hint: String? {
        switch self {
        case .mistyped: "check it for typing errors and try again"
        case .notFound:
            "check that the invitation is still open; if multicast is blocked, use the link. "
                + Self.firewallHint
        case .unconfirmed: "check the code and try again, or ask a member for a new invitation"
        case .incompatible(let theirs): ProtocolMismatch(theirs: theirs).remedy
        case .roomFull: "a member must leave first"
        case .unreachable:
            "check the address, and that the invitation is still open. " + Self.firewallHint
        case .identityChanged: "compare fingerprints in person"
        case .evicted: "contact a member of the room"
        case .notAdmitted: "try again"
        case .ownInvite: "if this node's files were copied from another, delete its key file"
        case .busy: "leave the room first"
        case .declined, .cancelled: nil
        }
    }

    /// What the command line advises.
    package var commandHint: String? {
        let firewall: String = Self.firewallHint + "; run 'huddle doctor' there"
        return switch self {
        case .notFound:
            "check that the invitation is still open; if multicast is blocked, use the link or --at. "
                + firewall
        case .unconfirmed:
            "check the code and try again, or ask a member to create a new one with 'huddle invite'"
        case .roomFull: "a member must run 'huddle leave' first"
        case .unreachable:
            "check that the invitation is still open, and the port with 'huddle status' on that machine. "
                + firewall
        case .identityChanged: "compare fingerprints in person: 'huddle keys verify FINGERPRINT'"
        case .ownInvite:
            "if this machine's files were copied from another, run 'huddle down', delete the file "
                + "that 'huddle keys path' shows, and start again"
        case .busy: "run 'huddle status' to see the room, or 'huddle leave' to leave it"
        case .mistyped, .incompatible, .evicted, .notAdmitted, .declined, .cancelled: hint
        }
    }

    /// A stable word for programs.
    public var code: String {
        switch self {
        case .mistyped: "mistyped"
        case .notFound: "notFound"
        case .unconfirmed: "unconfirmed"
        case .incompatible: "incompatible"
        case .roomFull: "roomFull"
        case .unreachable: "unreachable"
        case .identityChanged: "identityChanged"
        case .evicted: "evicted"
        case .notAdmitted: "notAdmitted"
        case .declined: "declined"
        case .ownInvite: "ownInvite"
        case .busy: "busy"
        case .cancelled: "cancelled"
        }
    }

    /// The exit code of `huddle join` (`10-security.md` §7).
    package var exitCode: Int32 {
        switch self {
        case .mistyped: 2
        case .notFound, .unreachable, .notAdmitted: 4
        default: 1
        }
    }
}

/// Why a message did not get to everybody (`40-groupactivities.md` §7).
public enum MessengerError: Error, Hashable, Sendable {
    /// The message is larger than its lane takes; nothing was sent.
    case tooLarge(size: Int, limit: Int)
    /// The message could not be encoded: what is wrong, and where in it; nothing was sent.
    case encoding(String, path: String)
    /// The channel's name is too long or empty.
    case badChannel(limit: Int)
    /// This participant shows so many values already; one of their names can be used again.
    case tooManyValues(limit: Int)
    /// This node is no participant of the session any more.
    case sessionInvalidated
    /// These participants did not get it; the others did.
    case notDelivered([ParticipantID: DeliveryFailure])
    /// These participants had not confirmed it when the deadline passed or the wait was cancelled.
    ///
    /// They may get it even so.
    case deadlineExceeded(undelivered: Set<ParticipantID>)
    /// The call was cancelled, and nobody gets the message.
    case cancelled
}

extension MessengerError: CustomStringConvertible {
    /// One sentence that a user can act on, with no stop.
    public var description: String {
        switch self {
        case .tooLarge(let size, let limit):
            "the message is too large: \(size) bytes, the limit is \(limit)"
        case .encoding(let what, let path): "the message cannot be encoded at '\(path)': \(what)"
        case .badChannel(let limit):
            "the name must be 1 to \(limit) bytes of UTF-8"
        case .tooManyValues(let limit):
            "this participant has reached the limit of \(limit) published values; reuse an "
                + "existing name"
        case .sessionInvalidated: "this node is not a participant in the session"
        case .notDelivered(let failures):
            "not delivered to \(failures.count) participant(s): "
                + failures.sorted { $0.key < $1.key }
                .map { "\($0.key) (\($0.value))" }.joined(separator: ", ")
        case .deadlineExceeded(let undelivered):
            "the deadline passed or the wait was cancelled before \(undelivered.count) participant(s) "
                + "confirmed the message; it may still arrive"
        case .cancelled: "the send was cancelled"
        }
    }
}

/// Why one participant did not get a message.
public enum DeliveryFailure: Hashable, Sendable {
    /// It is not joined in the session.
    case notActive
    /// It left before the message was acknowledged.
    case left
    /// Its node was out of reach for longer than the grace.
    case unreachable
    /// Too much was queued for it already.
    case fellBehind
    /// `limit` channels to it are busy, or hold messages that it has not read.
    ///
    /// Idle channels do not count.
    case tooManyChannels(limit: Int)
    /// The message's time ran out.
    case expired
    /// It arrived, and the program's readers let go of it unread.
    case unread
}

extension DeliveryFailure: CustomStringConvertible {
    /// A few words that a user can act on.
    public var description: String {
        switch self {
        case .notActive: "not in the session"
        case .left: "left the session"
        case .unreachable: "unreachable for too long"
        case .fellBehind:
            "the send queue is full: send more slowly, or read faster on the recipient"
        case .tooManyChannels(let limit):
            "the limit of \(limit) busy or unread channels was reached: use fewer "
                + "channel names, or read them on the recipient"
        case .expired: "the message expired"
        case .unread: "the receiving program discarded the message unread"
        }
    }
}

/// Why a value was not written.
public enum ValueError: Error, Hashable, Sendable {
    /// The value is not as expected; `current` is its revision, or `nil` if there is none.
    case conflict(current: Revision?)
    /// Key or value is longer than its limit in bytes.
    case tooLarge(limit: Int)
    /// The session holds as many keys or bytes as it can.
    case full(limit: Int)
    /// The key holds a value of another kind.
    case wrongKind
    /// Anything that is not about values.
    case failed(HuddleError)
}

extension ValueError: CustomStringConvertible {
    /// One sentence that a user can act on, with no stop.
    public var description: String {
        switch self {
        case .conflict(let current?):
            "the key has a value that does not meet the condition; its revision is \(current)"
        case .conflict(nil): "no such value"
        case .tooLarge(let limit): "too long: the limit is \(limit) bytes"
        case .full(let limit):
            "the value store is full: the limit is \(limit)" + Self.unit(ofLimit: limit)
        case .wrongKind: "the key holds a value of a different type"
        case .failed(let error): error.description
        }
    }

    private static func unit(ofLimit limit: Int) -> String {
        switch limit {
        case StateLimits.standard.keys: " keys"
        case StateLimits.standard.sessionBytes: " bytes"
        case StateLimits.standard.roomBytes: " bytes for the whole room"
        default: ""
        }
    }
}
