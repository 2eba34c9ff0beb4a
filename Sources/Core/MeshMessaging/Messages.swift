package import MeshSession
package import MeshWire

/// A caller-chosen number that matches a command with its result.
package typealias RequestID = UInt64

/// The participants to send to; the sender is always excluded.
package enum Recipients: Hashable, Sendable {
    case all
    case only([ParticipantID])
}

/// One or more messages that share their options and their outcome.
package struct OutboundMessage: Sendable {
    /// The largest payload on the reliable lane.
    package static var byteLimit: Int { Limits.messageBytes - Envelope.maximumBytes }

    /// The largest key of the fast lane, which sends it as a varint.
    @inlinable
    package static var keyLimit: UInt64 { 1 << 62 - 1 }

    package var session: SessionID
    package var channel: Channel
    package var payloads: PayloadList
    package var recipients: Recipients
    package var priority: Priority
    package var topic: UInt64 = 0
    /// `awaited`, `receipt` and `needsReader`, as the caller needs them.
    package var flags: Envelope.Flags
    /// The time after which the send fails for the recipients that have not confirmed it.
    package var expires: Duration?
    /// On the fast lane, a message supersedes older ones with the same nonzero key.
    package var key: UInt64 = 0
    /// Whether the final value of `key` is retransmitted until it arrives.
    package var latest: Bool = false

    package init(
        session: SessionID,
        channel: Channel,
        payloads: PayloadList,
        recipients: Recipients = .all,
        priority: Priority = .normal,
        flags: Envelope.Flags = .plain,
        expires: Duration? = nil
    ) {
        self.session = session
        self.channel = channel
        self.payloads = payloads
        self.recipients = recipients
        self.priority = priority
        self.flags = flags
        self.expires = expires
    }

    func flow(from source: ParticipantID) -> Flow {
        Flow(source: source, channel: channel, priority: priority)
    }
}

/// What the driver attaches to a send that nobody waits for.
package struct Unattended: Sendable {
    /// Added to ``Messaging/takeAllowance()`` when the send is accepted.
    let allowance: Int
    /// Returned with each failure, and retained until the send is over.
    let observer: (any AnyObject & Sendable)?

    package init(allowance: Int, observer: (any AnyObject & Sendable)?) {
        self.allowance = allowance
        self.observer = observer
    }
}

/// What all messages of an admitted stream have in common.
package final class MessageOrigin: Sendable {
    /// Identifies the stream.
    package let stream: UInt64
    package let header: StreamHeader
    package let sender: Participant

    init(stream: UInt64, header: StreamHeader, sender: Participant) {
        (self.stream, self.header, self.sender) = (stream, header, sender)
    }
}

/// One or more admitted messages, with the identity of their sender.
package final class MessageBatch: Sendable {
    package let origin: MessageOrigin
    package let envelope: Envelope
    package let key: UInt64
    package let cost: Int
    package let payloads: Payloads

    @inline(__always)
    init(_ entry: consuming IncomingStream.Entry, from origin: MessageOrigin) {
        (self.origin, envelope, key, cost) = (origin, entry.envelope, entry.key, entry.cost)
        payloads = entry.payloads
    }

    package var header: StreamHeader { origin.header }
    package var sender: Participant { origin.sender }
    package var stream: UInt64 { origin.stream }
    package var count: Int { payloads.count }
    package var session: SessionID { origin.header.session }

    /// Returns one of the messages, without a copy of ``payloads``.
    package func payload(at index: Int) -> [UInt8] { payloads[index] }
}

/// The outcome of a send for each recipient.
package struct SendReport: Hashable, Sendable {
    package struct Failure: Hashable, Sendable {
        package var participant: ParticipantID
        package var reason: SendFailure
        /// How many of the first payloads did arrive.
        package var confirmed: Int
    }

    package var delivered: [ParticipantID] = []
    package var failures: [Failure] = []
    /// Set if nothing was sent at all.
    package var refusal: SendFailure?

    package init(refusal: SendFailure? = nil) { self.refusal = refusal }
}

/// Why a delivery was not confirmed.
package enum SendFailure: Hashable, Sendable {
    /// The sender or the recipient is not a participant.
    case notActive
    /// The recipient left, or the session ended.
    case left
    /// The connection was lost, or was not established within the grace period.
    case peerLost
    case expired
    case cancelled
    case tooLarge(size: Int, limit: Int)
    /// The recipient is too far behind.
    case backlogFull
    case tooManyChannels(limit: Int)
    /// A receipt was requested, and the application gave the message up.
    case unread
}
