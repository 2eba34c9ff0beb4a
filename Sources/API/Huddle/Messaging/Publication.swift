import MeshMessaging
import MeshSession
import MeshTransport
package import MeshWire

/// Messages for those participants that read their channel.
///
/// One whose readers are not known for certain gets them too, and says so if it drops them.
package struct Publication: Sendable {
    /// How far a publication has come.
    package enum Event: Sendable {
        /// It is in the send buffer of every recipient that responds.
        case accepted
        /// Only silent recipients have not answered.
        case answered([Receipt])
        case finished([Receipt])
        case refused(MessengerError)
    }

    /// What one recipient made of a publication.
    package struct Receipt: Sendable {
        package enum Outcome: String, Codable, Sendable {
            case received, noSubscriber
            /// The messages are still queued for a node that does not respond.
            case pending
            case failed
        }

        package let node: NodeID
        package let name: String
        package let outcome: Outcome
        /// How many of the first messages it has confirmed.
        package let count: Int

        package init(node: NodeID, name: String, outcome: Outcome, count: Int) {
            (self.node, self.name, self.outcome, self.count) = (node, name, outcome, count)
        }
    }

    package static var byteLimit: Int { OutboundMessage.byteLimit }
    package static var keyLimit: UInt64 { OutboundMessage.keyLimit }
    package static var channelLimit: Int { Channel.nameLimit }

    package var payloads: [[UInt8]]
    package var channel: String
    package var mode: DeliveryMode = .reliable
    /// `nil` selects all other participants.
    package var recipients: [NodeID]?
    /// Members that fail a broadcast, rather than go unmentioned, if the room has stopped listing them.
    package var formerMembers: [NodeID] = []
    /// Whether a receipt means that the messages were read, rather than queued for a reader.
    package var waitsUntilRead: Bool = false
    /// If `false`, recipients may collect their receipts for a few milliseconds.
    package var isAwaited: Bool = true
    /// If `false`, a recipient keeps the messages for a reader that comes later, and confirms at once.
    package var needsReader: Bool = true
    /// The time after which it fails for those that have not confirmed it.
    package var expires: Duration?
    /// The number of the call that it makes or answers, or 0.
    package var call: UInt64 = 0
    /// As in ``Session/sendFast(_:on:key:latest:to:)``.
    package var (key, isLatest): (UInt64, Bool) = (0, false)

    /// Returns whether a channel is one on which the daemons talk to each other.
    package static func isInternal(_ channel: String) -> Bool { isInternal(channel.utf8) }

    static func isInternal(_ channel: some Sequence<UInt8>) -> Bool {
        channel.starts(with: "huddle.".utf8)
    }

    package init(_ payloads: [[UInt8]], on channel: String) {
        (self.payloads, self.channel) = (payloads, channel)
    }

    /// Sends the messages behind all earlier ones, and returns a number for ``PublicationService/withdraw(_:)``.
    ///
    /// `handler` is called on the node's thread, and last with `finished` or `refused`.
    package func send(
        in session: Session,
        on node: isolated Node,
        handler: @escaping @Sendable (Event) -> Void
    ) -> UInt64 {
        session.handle.stay.resolve(on: node).publisher.send(self, in: session.id, handler: handler)
    }

    func message(in session: SessionID, to participants: [ParticipantID]) -> OutboundMessage {
        let receipt: Envelope.Flags = waitsUntilRead ? .receipt : isAwaited ? .awaited : .plain
        var message: OutboundMessage = OutboundMessage(
            session: session,
            channel: Channel(channel, lane: mode.lane),
            payloads: PayloadList(payloads),
            recipients: .only(participants),
            flags: (needsReader ? Envelope.Flags.needsReader : .plain).union(receipt),
            expires: expires
        )
        message.key = key
        message.latest = isLatest
        assert(call == 0 || needsReader)
        message.topic = call
        return message
    }
}

// For a daemon's services, which share the node's thread and must not suspend.
extension Session {
    /// Whether this node is a participant; any thread may ask.
    package var isJoined: Bool { node.sends.isOpen(handle.key) }

    /// Returns whether a member takes part in the session, and is not away.
    package func isPresent(_ member: NodeID, on node: isolated Node) -> Bool {
        context(on: node).state?.participants.contains {
            $0.process.nodeID == member && $0.isPresent
        } == true
    }

    package func localParticipant(on node: isolated Node) -> Participant? {
        context(on: node).localParticipant
    }

    /// Returns the participants on other nodes.
    package func others(on node: isolated Node) -> [Participant] {
        context(on: node).participants.filter { $0.node != node.id }
    }

    private func context(on node: isolated Node) -> SessionContext {
        handle.stay.resolve(on: node).hubs[id].context
    }
}
