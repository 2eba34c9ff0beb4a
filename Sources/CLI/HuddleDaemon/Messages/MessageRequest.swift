package import Huddle

/// A request that sends or receives whole messages; these are the most frequent, and start no task.
package enum MessageRequest: Sendable {
    /// The channel of the shared session on which replies return to the caller's node.
    package static let replyChannel: String = "huddle.reply"

    package struct Publish: Sendable {
        package var publication: Publication
        package var session: String = "room"
        /// Names or fingerprints; `nil` selects everybody.
        package var to: [String]?
        package var confirmation: SendConfirmation = .delivered
        /// Whether a `receipt` event gives the outcomes that the response has left open.
        package var wantsReceipts: Bool = false
        /// Present for a call, whose response is the first reply.
        package var replyTimeout: Duration?

        package init(_ publication: Publication) { self.publication = publication }
    }

    package struct Source: Sendable {
        let (session, channel): (String, String)
        let mode: DeliveryMode
        /// Whether the client confirms its messages, rather than the socket by taking them.
        let acknowledges: Bool
        /// Whether it also gets what other clients of this node publish.
        let isLocal: Bool

        package init(
            session: String,
            channel: String,
            mode: DeliveryMode,
            acknowledges: Bool,
            isLocal: Bool
        ) {
            self.isLocal = isLocal
            (self.session, self.channel, self.mode) = (session, channel, mode)
            self.acknowledges = acknowledges && mode == .reliable
        }
    }

    package enum Subscription: Sendable {
        case open(Source)
        case acknowledge(Int, count: Int)
        case close(Int)
    }

    case publish(Publish)
    case subscription(Subscription)
}
