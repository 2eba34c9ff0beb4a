/// What a player is told to do; each takes effect at once.
package enum PlayerCommand: Hashable, Sendable {
    /// Stand at the frame that is shown.
    case pause
    /// Run on from there.
    case resume
    /// Show the frame at a position, in nanoseconds, and stand or run as before; answered by
    /// ``PlayerReport/restarted``. An exact one shows that very frame, else the nearest that is quick.
    case seek(Int64, isExact: Bool)
    /// Run at this rate, in millionths.
    case rate(Int32)
}

/// What a player says of itself, stamped with the node's clock as it arrives.
package enum PlayerReport: Hashable, Sendable {
    /// The item can be played. `duration` is 0 if unknown, `frame` the length of one, 0 without pictures; both
    /// in nanoseconds. What is live `isSeekable` no more than it says.
    case loaded(duration: Int64, frame: Int64, isSeekable: Bool)
    /// A new frame or sample is shown: the one at this position, in nanoseconds.
    case position(Int64)
    /// It shows the frame that a load or a seek asked for.
    case restarted
    /// It plays on, although the picture has not changed.
    case progressing
    /// It has made a seek that nobody here asked for, and is at this position.
    case moved(Int64)
    /// It has nothing to play, or has again.
    case stalled(Bool)
    /// It came to the end of the item, where it stands.
    case ended
    /// It is gone, and with it the item.
    case lost
}
