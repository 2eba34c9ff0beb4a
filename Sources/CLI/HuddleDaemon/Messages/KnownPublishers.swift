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
    /// The participants that were dropped before any message of theirs had arrived.
    private var unheard: [Turnover] = []

    /// Returns whether messages may have been lost, because the publisher was gone before this one arrived.
    mutating func note(_ publisher: ParticipantID) -> Bool {
        if active.count > Self.limit { active = [] }
        active.insert(publisher)
        guard let index = unheard.firstIndex(where: { $0.participant == publisher }) else {
            return false
        }
        return apply(unheard.remove(at: index))
    }

    /// Returns whether messages may have been lost without a notice.
    mutating func apply(_ change: Turnover) -> Bool {
        guard change.kind == .arrived else {
            guard active.remove(change.participant) != nil else {
                if change.kind == .dropped { unheard = unheard.suffix(Self.limit) + [change] }
                return false
            }
            if dropped.count > Self.limit { dropped = [:] }
            if change.kind == .dropped { dropped[change.node] = change.participant }
            return change.kind != .left
        }
        unheard.removeAll { $0.participant == change.participant }
        guard let former = dropped.removeValue(forKey: change.node) else { return false }
        // A successor does not know what the dropped one has published meanwhile.
        guard former == change.participant else { return true }
        return note(former)
    }
}
