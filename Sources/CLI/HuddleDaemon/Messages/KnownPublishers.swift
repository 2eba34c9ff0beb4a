import Huddle
import MeshWire

/// The participants from which a subscription has had messages.
///
/// A publisher that has crashed cannot tell what it has not delivered, so its end counts as a gap.
struct KnownPublishers {
    private static let limit: Int = 4 * Limits.members

    private var active: Set<ParticipantID> = []
    /// The publishers that are out of reach, by their nodes.
    private var dropped: [NodeID: ParticipantID] = [:]

    mutating func note(_ publisher: ParticipantID) {
        if active.count > Self.limit { active = [] }
        active.insert(publisher)
    }

    /// Returns whether messages may have been lost without a notice.
    mutating func apply(_ change: Turnover) -> Bool {
        guard change.kind == .arrived else {
            guard active.remove(change.participant) != nil else { return false }
            if dropped.count > Self.limit { dropped = [:] }
            if change.kind == .dropped { dropped[change.node] = change.participant }
            return change.kind != .left
        }
        guard let former = dropped.removeValue(forKey: change.node) else { return false }
        // A successor does not know what the dropped one has published meanwhile.
        guard former == change.participant else { return true }
        note(former)
        return false
    }
}
