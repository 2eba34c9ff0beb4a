package import MeshWire

/// All that the room's log says of a session's playback: items, who is where, what comes next, who may what.
///
/// `MeshSession` applies the operations to it, `MeshPlayback` reads from it what a player has to do; it stands
/// here so that neither needs the other.
package struct PlaybackState: Hashable, Sendable {
    /// The item that is on for the session, which newcomers begin with.
    package var current: ItemID?
    /// The entry of the log that brought it on; who moves on from what was before it comes too late.
    package var currentSince = Position.zero
    /// The entry of the playlist that ``current`` came from.
    package var currentEntry: UInt64?
    /// What is known of items, the one that was current last at the end; at most ``timelineLimit``.
    package var timelines: [Timeline] = []
    /// The participants that have an item, sorted by their identifiers.
    package var seats: [PlaybackSeat] = []
    /// What is to come and what was, in order; at most ``playlistLimit``.
    package var playlist: [PlaylistEntry] = []
    /// Who may do what, and what the others wait for.
    package var rules = PlaybackRules()

    /// Nothing is on.
    package init() {}

    /// Items whose records are kept.
    package static let timelineLimit = 16
    /// Entries of a playlist.
    package static let playlistLimit = 250
    /// Suspensions that a participant may have open.
    package static let suspensionLimit = 8

    /// The record of an item.
    package func timeline(of item: ItemID) -> Timeline? { timelines.last { $0.item == item } }

    /// The seat of a participant.
    package func seat(of participant: ParticipantID) -> PlaybackSeat? {
        seats.first { $0.participant == participant }
    }

    /// The record of the item that a participant has on.
    package func timeline(for participant: ParticipantID) -> Timeline? {
        seat(of: participant).flatMap { timeline(of: $0.item) }
    }

    /// Whether anybody can play, or may yet: `false` once all who have something on said that they cannot.
    ///
    /// Who is out of reach for a moment counts.
    package var isPlayable: Bool { seats.contains { $0.impossibility == nil } }
}

/// What a participant has on.
package struct PlaybackSeat: Hashable, Sendable {
    /// Whose seat it is.
    package let participant: ParticipantID
    /// What its player has loaded or is loading.
    package var item: ItemID
    /// The entry of the log that brought it to this item.
    package var since: Position
    /// The newest revision of the item that its player was ready for.
    package var ready: Position
    /// What it says of its own copy.
    package var card: ItemCard
    /// Why it does not follow the others just now, oldest first.
    package var suspensions: [PlaybackSuspension] = []

    /// That its player cannot play the item.
    package var impossibility: PlaybackSuspension? {
        suspensions.first { $0.reason == .coordinatedPlaybackNotPossible }
    }

    package init(
        participant: ParticipantID,
        item: ItemID,
        since: Position,
        ready: Position = .zero,
        card: ItemCard = ItemCard()
    ) {
        self.participant = participant
        self.item = item
        self.since = since
        self.ready = ready
        self.card = card
    }
}

/// A time in which a participant's player goes its own way.
package struct PlaybackSuspension: Hashable, Sendable {
    /// Tells it from others of its participant, who draws the number.
    package var token: UInt64
    /// Why.
    package var reason: SuspensionReason
    /// When its participant expects to be back.
    package var expectedEnd: SessionInstant?
    /// Whether the others were released from waiting for it; they do not wait for it again.
    package var isReleased = false

    package init(token: UInt64, reason: SuspensionReason, expectedEnd: SessionInstant? = nil) {
        self.token = token
        self.reason = reason
        self.expectedEnd = expectedEnd
    }
}

/// One entry of a playlist.
package struct PlaylistEntry: Hashable, Sendable {
    /// Tells it from others, so that two who move on at once skip one entry and not two.
    package var id: UInt64
    /// What to play.
    package var item: ItemID
    /// What people are shown of it, and what its author's copy is like.
    package var card: ItemCard

    package init(id: UInt64, item: ItemID, card: ItemCard = ItemCard()) {
        self.id = id
        self.item = item
        self.card = card
    }
}

/// What somebody says of a copy of an item, so that others can tell whether theirs is the same.
package struct ItemCard: Hashable, Sendable {
    /// A title for people, at most ``titleBytes``; display text that nobody may use as a path.
    package var title: String
    /// How long it runs, in nanoseconds; 0 if nobody knows, as of what is live.
    package var duration: Int64
    /// Bytes of the file; 0 if it is none.
    package var byteCount: UInt64
    /// A keyed hash over size and parts of the bytes; zero if it is private or there is none.
    package var fingerprint: Digest

    package init(
        title: String = "",
        duration: Int64 = 0,
        byteCount: UInt64 = 0,
        fingerprint: Digest = .zero
    ) {
        self.title = title
        self.duration = duration
        self.byteCount = byteCount
        self.fingerprint = fingerprint
    }

    /// The most bytes of a title.
    package static let titleBytes = 200
}

/// Who may do what with a session's playback, and what the others wait for (`50-journal-and-playback.md` B4, B9).
package struct PlaybackRules: Hashable, Sendable {
    /// Something that a session may leave to its lead.
    package enum Action: UInt8, CaseIterable, Sendable {
        case playPause = 0
        case seek = 1
        case rate = 2
        case item = 3
        case playlist = 4
    }

    /// A reason for which the others wait.
    package struct Wait: Hashable, Sendable {
        /// The reason.
        package var reason: SuspensionReason
        /// They wait only while the session has fewer participants than this; 0 for no limit.
        package var participantLimit: UInt8
        /// How long at most, in milliseconds, up to ten minutes.
        package var milliseconds: UInt32

        /// A reason to wait, for as long as is usual for it unless `milliseconds` says otherwise.
        package init(
            _ reason: SuspensionReason,
            participantLimit: UInt8 = 0,
            milliseconds: UInt32? = nil
        ) {
            self.reason = reason
            self.participantLimit = participantLimit
            self.milliseconds = milliseconds ?? Self.usual(reason)
        }

        /// An interstitial runs its time; a person is not always there.
        private static func usual(_ reason: SuspensionReason) -> UInt32 {
            switch reason {
            case .playingInterstitial: 60_000
            case .userActionRequired: 30_000
            default: 10_000
            }
        }

        /// The longest wait.
        package static let longest: UInt32 = 600_000
    }

    /// What only the lead may do.
    package var leadOnly: Set<Action> = []
    /// What the others wait for, at most ``waitLimit`` reasons; nothing by default.
    package var waits: [Wait] = []

    package init() {}

    /// The most reasons.
    package static let waitLimit = 16
}
