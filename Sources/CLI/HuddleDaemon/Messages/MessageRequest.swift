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
        /// Whether it gets a response only if it fails, and otherwise counts in a `posted` event.
        package var isPost: Bool = false
        /// Present for a call, whose response is the first reply.
        package var replyTimeout: Duration?

        package init(_ publication: Publication) { self.publication = publication }
    }

    package struct Source: Sendable {
        package static let newestLimit: Int = 65_536

        let session: String
        let selector: ChannelSelector
        /// Whether the client confirms its messages, rather than the socket by taking them.
        let acknowledges: Bool
        /// Whether it also gets what other clients of this node publish.
        let isLocal: Bool
        /// The most messages that wait for the client; `nil` makes the senders wait instead.
        let newest: Int?
        /// Whether its messages come in `batch` events.
        package var isBatched: Bool = false

        package init(
            session: String,
            selector: ChannelSelector,
            acknowledges: Bool,
            isLocal: Bool,
            newest: Int?
        ) {
            self.session = session
            self.selector = selector
            self.acknowledges = acknowledges && (selector.mode != .unreliable || newest != nil)
            self.isLocal = isLocal
            self.newest = newest
        }
    }

    package enum Subscription: Sendable {
        case open(Source)
        case acknowledge(Int, count: Int)
        case drain(Int)
        case close(Int)
    }

    case publish(Publish)
    case subscription(Subscription)
}
