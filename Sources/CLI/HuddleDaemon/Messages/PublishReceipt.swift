package import Huddle
package import HuddleClient
import MeshCrypto
import MeshWire

/// The response to `messages.publish`, and the `undelivered` and `receipt` events.
package struct PublishReceipt: Codable, Sendable {
    package struct Recipient: Codable, Sendable {
        package let name: String
        package let fingerprint: String
        package var outcome: Publication.Receipt.Outcome
        /// The number of messages that it has confirmed.
        package var count: Int
    }

    package let recipients: [Recipient]
    /// In the event, the `id` of the request.
    var request: JSON?

    init(_ receipts: [Publication.Receipt], request: JSON? = .none) {
        self.request = request
        recipients = receipts.map {
            Recipient(
                name: $0.node.displayName($0.name),
                fingerprint: $0.node.fingerprint,
                outcome: $0.outcome,
                count: $0.count
            )
        }
    }

    /// The same as its encoded form, without the cost of `JSONEncoder`.
    package var recipientsJSON: JSON {
        .array(
            recipients.map {
                [
                    "count": .count($0.count), "fingerprint": .string($0.fingerprint),
                    "name": .string($0.name), "outcome": .string($0.outcome.rawValue),
                ]
            }
        )
    }
}
