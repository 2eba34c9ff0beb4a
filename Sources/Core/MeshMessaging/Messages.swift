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
    package static let byteLimit: Int = Limits.messageBytes - Envelope.maximumBytes

    package var session: SessionID
    package var channel: Channel
    package var payloads: [[UInt8]]
    package var recipients: Recipients = .all
    package var priority: Priority = .normal
    package var topic: UInt64 = 0
    /// `awaited` and `receipt`, as the caller needs them.
    package var flags: Envelope.Flags = []
    /// The time after which the send fails for the recipients that have not confirmed it.
    package var expires: Duration?
    /// On the fast lane, a message supersedes older ones with the same nonzero key.
    package var key: UInt64 = 0
    /// Whether the final value of `key` is retransmitted until it arrives.
    package var latest: Bool = false

    package init(session: SessionID, channel: Channel, payloads: [[UInt8]]) {
        self.session = session
        self.channel = channel
        self.payloads = payloads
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

/// One or more admitted messages, with the identity of their sender.
package final class MessageBatch: Sendable {
    package let header: StreamHeader
    package let sender: Participant
    package let envelope: Envelope
    package let key: UInt64
    package let payloads: Payloads
    /// Identifies the stream, and with it the header and the sender.
    package let stream: UInt64
    package let cost: Int

    init(_ entry: IncomingStream.Entry, on stream: IncomingStream, from sender: Participant) {
        header = stream.header
        self.sender = sender
        envelope = entry.envelope
        key = entry.key
        payloads = entry.payloads
        self.stream = stream.id
        cost = entry.cost
    }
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
