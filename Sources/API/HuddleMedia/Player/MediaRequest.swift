/// What a person asked for of what is on: by a key, a headset, the desktop's controls, a script.
package enum MediaRequest: Hashable, Sendable {
    case play, pause
    /// Run if it stands, stand if it runs.
    case playPause
    /// Another entry of the playlist.
    case next, previous
    /// Move by so many nanoseconds.
    case skip(Int64)
    /// Move to this position, in nanoseconds.
    case seek(Int64)
    /// Run at this rate, in millionths; within `Timeline.rates`.
    case rate(Int32)
    /// As loud as this, in percent; nobody else's affair.
    case volume(Double)
    /// No more of it.
    case quit
}
