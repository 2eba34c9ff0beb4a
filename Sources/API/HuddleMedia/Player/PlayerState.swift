package import MeshWire

/// What a ``PlayerHost`` has on, as last heard of its player.
package struct PlayerState: Hashable, Sendable {
    /// How far an item has come.
    package enum Stage: Hashable, Sendable {
        /// There is none.
        case empty
        /// It is being opened.
        case loading
        /// Its frames are shown, or its sound is heard.
        case shown
        /// It cannot be played.
        case failed(PlayerError)
    }

    /// How far the item has come.
    package var stage = Stage.empty
    /// Where it ends, as the others count it, in nanoseconds; 0 if nobody knows, as of what is live.
    package var duration: Int64 = 0
    /// The length of one frame, in nanoseconds; 0 without pictures.
    package var frame: Int64 = 0
    /// Whether one can move in it.
    package var isSeekable = false
    /// Whether the player was told to run.
    package var isRunning = false
    /// Whether it came to the item's end.
    package var isAtEnd = false
    /// Which item it is: how many were opened, this one included.
    package var loadCount = 0
    /// How often it showed the frame that it was sent to, since the item came.
    package var restartCount = 0
    /// Whether it has nothing to play just now.
    package var isStalled = false
    /// Whether it has stopped answering.
    package var isFrozen: Bool = false
    /// The position that was shown last, as the others count it, in nanoseconds.
    package var position: Int64 = 0
    /// When that was told.
    package var positionInstant = Instant.zero
    /// How far it is ahead of the others, as measured last.
    package var error: Duration?
    /// Whether it cannot be brought beside the others.
    package var isOutOfStep = false
    /// How loud it is, in percent.
    package var volume = 100.0
    /// Whether it makes no sound.
    package var isMuted = false

    package init() {}

    /// Whether two states look the same but for the place in the item.
    func isLike(_ other: Self) -> Bool {
        var copy = other
        copy.position = position
        copy.positionInstant = positionInstant
        copy.error = error
        return copy == self
    }
}
