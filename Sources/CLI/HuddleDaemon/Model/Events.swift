import Huddle
import HuddleClient

/// The value of `event` in a line sent to subscribers.
package enum EventKind: String, Sendable {
    case chat, joined, away, returned, left
    case inviteUsed, inviteBurned
    case view, merged, conflict, settled
    case value, outdated, current
    case lockLost, notice, sample
    case message, batch, posted, undelivered, receipt, gap, skipped, drained
    case roomLeft, ended
}

/// The node is no longer in its room; sent on the topic `room`.
package struct DepartureEvent: Codable, Sendable {
    package let reason: String
    /// Whether the room was unused, and a join is putting another one in its place.
    package let isReplaced: Bool
}

/// The last event of a subscription whose session or room has ended.
struct EndEvent: Encodable, Sendable {
    let topic: String
    let session: String?
    let key: String?
    var subscription: Int?
    let error: ControlFailure
}

/// A chat line, or a change of presence, which has only `from`.
package struct ChatEvent: Codable, Sendable {
    package var from: String
    package var text: String?
    package var isLocal: Bool?
    package var isHistory: Bool?
    package var fingerprint: String?
    /// `from` with the start of the fingerprint, if another member has the same name.
    package var label: String?
    /// Present if the member is a program that another member runs.
    package var isProgram: Bool?
}

/// The end of an invitation: the guest's `name`, or the `reason` why it became invalid.
package struct InviteEvent: Codable, Sendable {
    package let slot: Int
    package var name: String?
    package var reason: String?
}

struct ViewEvent: Encodable, Sendable {
    let epoch: String
    let size: Int
    let isUsable: Bool
    var leader: String?
}

struct MergeEvent: Encodable, Sendable {
    let applied: Int
    let joined: Int
    let superseded: Int
    let conflicting: Int
    let duplicate: Int
    let isComplete: Bool

    init(_ summary: MergeSummary) {
        (applied, joined, superseded) = (summary.applied, summary.joined, summary.superseded)
        (conflicting, duplicate) = (summary.conflicting, summary.duplicate)
        isComplete = summary.isComplete
    }
}
