import MeshTransport
import MeshMessaging
public import MeshWire

/// How a message travels.
public enum DeliveryMode: Hashable, Sendable {
    /// Retransmitted, in order per channel and never duplicated; <doc:Limits> has the sizes.
    case reliable
    /// At most once, newest first; for what is soon out of date.
    case unreliable

    var lane: Lane { self == .reliable ? .reliable : .fast }
}

/// A message as it came.
public struct Message: Hashable, Sendable {
    /// The participant that sent it.
    public let from: ParticipantID
    /// The application's channel.
    public var channel: String { origin.channel }
    /// How it travelled.
    public let mode: DeliveryMode
    /// The stream inside an unreliable channel of which only the newest counts; 0 for none.
    public let key: UInt64
    /// The application's bytes.
    public let payload: [UInt8]
    /// The sender as it was when the message arrived; it may have left since.
    public var sender: Participant { origin.participant }

    /// In a ``MessageFeed``, the number of the call that this message makes or answers; otherwise 0.
    package var call: UInt64 { origin.call }

    private let origin: Sender

    init(at index: Int, of batch: MessageBatch, from sender: Sender) {
        origin = sender
        (from, mode) = (sender.id, sender.mode)
        key = batch.key
        payload = batch.payload(at: index)
    }

    /// Returns a publication's messages as a reader on the sender's own node gets them.
    package static func local(
        _ publication: Publication,
        from participant: Participant
    ) -> [Message] {
        let channel: Channel = Channel(publication.channel, lane: publication.mode.lane)
        let flow: Flow = Flow(
            source: participant.participantID,
            channel: channel,
            priority: .normal
        )
        let sender: Sender = Sender(participant, flow: flow, call: publication.call)
        return publication.payloads.map { Message($0, key: publication.key, from: sender) }
    }

    private init(_ payload: [UInt8], key: UInt64, from sender: Sender) {
        (origin, from, mode) = (sender, sender.id, sender.mode)
        (self.key, self.payload) = (key, payload)
    }
}

/// A participant and one of its channels, shared by their messages.
final class Sender: Hashable, Sendable {
    let participant: Participant
    let id: ParticipantID
    let channel: String
    let mode: DeliveryMode
    /// Kept here, so that other messages do not grow for it.
    let call: UInt64

    init(_ participant: Participant, flow: Flow, call: UInt64 = 0) {
        self.call = call
        (self.participant, id, channel) = (participant, flow.source, flow.channel.name)
        mode = flow.channel.lane == .reliable ? .reliable : .unreliable
    }

    static func == (left: Sender, right: Sender) -> Bool {
        left.participant == right.participant && left.channel == right.channel
    }

    func hash(into hasher: inout Hasher) { hasher.combine(participant) }
}

/// Who gets a message.
public enum MessageRecipients: Hashable, Sendable {
    /// Everybody joined in the session but the sender.
    case all
    /// These participants; the sender among them is left out.
    case only(Set<ParticipantID>)

    var inner: Recipients {
        if case .only(let chosen) = self { .only(chosen.sorted()) } else { .all }
    }
}

/// The rank of a reliable message among others that wait for the same links.
///
/// What has a higher rank goes first; a lower one keeps at least a sixteenth of the bytes.
public enum MessagePriority: Hashable, Sendable {
    /// Before the others.
    case high
    /// As most messages.
    case normal
    /// After the others.
    case low

    var inner: Priority {
        switch self {
        case .high: .high
        case .normal: .normal
        case .low: .low
        }
    }
}

/// What a reliable send waits for.
public enum SendConfirmation: Hashable, Sendable {
    /// Space in every recipient's send buffer; later failures go to ``Session/deliveryFailures``.
    ///
    /// One that has been silent for a second is not waited for: what it misses stands in a backlog.
    case accepted
    /// Admission to every recipient's inbox, where the message stays until it is read.
    case delivered
    /// That every recipient's program has read it: its loop took the message, and came back for the next.
    ///
    /// Where several readers share a channel all of them have. A recipient that does not read yet is waited
    /// for, so a deadline is in place; one whose readers let go of the message unread, or that
    /// leaves, is named in the error.
    case processed
}

/// A change of a session's values.
public struct ValueChange: Hashable, Sendable {
    /// The key.
    public let key: String
    /// The value now, or `nil` if it was deleted.
    public let value: Value?
}

/// A value of a session and its version.
public struct Value: Hashable, Sendable {
    /// The application's bytes.
    public let bytes: [UInt8]
    /// What compare-and-set compares.
    public let revision: Revision
    /// Whether it ends with its ``Values/Owner``.
    public let isEphemeral: Bool

    /// The bytes as text; `nil` if they are no UTF-8.
    public var text: String? { String(validating: bytes, as: UTF8.self) }
}
