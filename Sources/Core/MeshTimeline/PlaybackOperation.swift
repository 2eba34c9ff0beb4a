package import MeshWire

/// What somebody wants of a session's playback: an intent, never a measured position.
///
/// The log orders the operations; each is applied to the state that it finds. Those that speak of a place in
/// the item are refused as stale if their author has another item on since.
package struct PlaybackOperation: Hashable, Sendable {
    /// When its author meant it; for ``Intent/go(revision:)`` and ``Intent/rate(_:)`` when it takes effect.
    package var at: SessionInstant
    /// The newest entry of the log that its author had seen.
    package var basedOn: Position
    /// What is wanted.
    package var intent: Intent

    package init(at: SessionInstant, basedOn: Position, _ intent: Intent) {
        self.at = at
        self.basedOn = basedOn
        self.intent = intent
    }

    /// The kinds, in the order of their numbers on the wire, from 1.
    package enum Intent: Hashable, Sendable {
        /// The author has this item on, with its own copy of it. What the session knows of the item holds for
        /// it; else it stands at `startAt`. If it `isForAll`, everybody changes to it.
        case item(ItemID, card: ItemCard, entry: UInt64?, startAt: Int64, isForAll: Bool)
        /// Run, as soon as all are ready, or now if it `isImmediate`.
        case play(rate: Int32?, firstFrame: Int64, isImmediate: Bool)
        /// Stand, at the position that the author sees.
        case pause(itemTime: Int64, snaps: Bool)
        /// Go to a position; what ran runs on from there, what stood stands.
        case seek(itemTime: Int64, firstFrame: Int64, isImmediate: Bool)
        /// Run at another rate from ``PlaybackOperation/at`` on.
        case rate(Int32)
        /// The author's player shows the frame of this revision.
        case ready(revision: Position)
        /// The author goes its own way for a while.
        case suspend(PlaybackSuspension)
        /// It is back; if this was its last suspension, it may propose a position.
        case resume(token: UInt64, proposing: Int64?)
        /// The leader alone: what was being prepared runs from ``PlaybackOperation/at`` on.
        case go(revision: Position)
        /// Whoever may play, and the leader when it is due: what was held waits no more.
        case release(revision: Position)
        /// Who may do what, and what the others wait for; by whoever answers for the session.
        case rules(PlaybackRules)
        /// Puts entries into the playlist, behind another or at its end.
        case enqueue([PlaylistEntry], after: UInt64?)
        /// Takes an entry out of the playlist.
        case dequeue(UInt64)
        /// The author's player came to the end of the item.
        case ended(revision: Position)
    }
}
