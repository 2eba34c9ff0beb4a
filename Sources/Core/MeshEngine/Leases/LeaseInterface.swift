package import MeshMessaging
package import MeshSession
package import MeshWire

/// What the application asks about locks and ephemeral values.
package enum LeaseCommand: Sendable {
    /// Wait for a lock; ``LockEvent``s follow under the same request.
    case lock(RequestID, name: String, session: SessionID, timeout: Duration?)
    /// Give up a lock, or the wait for it.
    case unlock(RequestID)
    /// Renew the lease of this process's locks now.
    case renew
    /// Write a value that lasts until its owner ends. Answered by `completed`.
    case write(RequestID, EphemeralWrite, terms: WriteTerms = WriteTerms())
    /// Delete the ephemeral values of an owner.
    case end(owner: UInt64)
}

/// A write of an ephemeral value.
package struct EphemeralWrite: Sendable {
    let owner: UInt64
    let session: SessionID
    let key: String
    let value: [UInt8]
    let expected: Expectation

    /// `owner` is any number by which the application tells its owners apart.
    package init(
        owner: UInt64,
        session: SessionID,
        key: String,
        value: [UInt8],
        expected: Expectation
    ) {
        (self.owner, self.session, self.key) = (owner, session, key)
        (self.value, self.expected) = (value, expected)
    }
}

/// What becomes of a request for a lock.
package enum LockEvent: Hashable, Sendable {
    /// Why a request has ended.
    package enum Ending: Hashable, Sendable {
        /// The application gave it up, and the room knows.
        case released
        /// The lease ran out, or the node has left the room.
        case lost
        /// Another request still held the lock at the timeout.
        case taken
        /// The primary side had not answered at the timeout.
        case timedOut
        /// The room's table of requests is full.
        case full
        /// Renewals take longer than a lease lasts.
        case tooSlow
    }

    /// The lock was granted, or its lease was renewed.
    case held(token: UInt64, until: Instant)
    case ended(Ending)
}

/// The times of leases.
package enum LeaseTimes {
    /// How long a lock is held after the start of a renewal that the primary side has confirmed.
    package static let lease: Duration = .seconds(4)
    /// The time that a holder has to stop after it has lost its lock, which also covers the drift of clocks.
    package static let margin: Duration = .seconds(2)
    /// The absence after which the leader removes a process's requests for locks and its ephemeral values.
    static let expiry: Duration = lease + margin
    static let renewal: Duration = .seconds(1)
    /// The pause before a command that had no effect is repeated.
    static let retry: Duration = .seconds(2)
}

/// A command that brings the room's state closer to what this process wants.
struct Correction: Hashable, Sendable {
    let command: RoomCommand
    let session: SessionID

    init(_ command: RoomCommand, in session: SessionID = .zero) {
        (self.command, self.session) = (command, session)
    }
}
