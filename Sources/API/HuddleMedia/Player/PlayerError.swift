/// Why there is no player, or why it does not play.
package enum PlayerError: Error, Hashable, Sendable {
    /// mpv is not installed, or not where it was said to be.
    case playerNotFound(program: String)
    /// It lacks what we need; ``MPVVersion/oldest`` is the oldest that was tried.
    case playerTooOld(version: String)
    /// It ended by itself, and again after it was started anew; with its last error message, if any.
    case playerDied(reason: String)
    /// It cannot play the item, in its own words.
    case cannotPlay(reason: String)
    /// The server's TLS certificate failed verification, with mpv's reason.
    case untrustedCertificate(String)
    /// An address that no player may be given (``PlayerSource``).
    case sourceRefused(String)
    /// An option that is one of ``PlayerOptions/required``.
    case optionRefused(name: String)
    /// The system refused something on the way to a player.
    case system(String)
}

extension PlayerError: CustomStringConvertible {
    /// One sentence for a person who can do something about it.
    package var description: String {
        switch self {
        case .playerNotFound(let program):
            program == MPVProcess.program
                ? "mpv was not found; install it (on Debian: sudo apt install mpv)"
                : "no player was found at \(program)"
        case .playerTooOld(let version):
            "\(version) is too old: \(MPVVersion.oldest) or newer is needed (package mpv)"
        case .playerDied(""):
            "the player exited unexpectedly; check that the file plays in mpv directly"
        case .playerDied(let reason): "the player exited: \(reason)"
        case .cannotPlay(let reason):
            "cannot play this item: \(reason)"
        case .untrustedCertificate(let reason):
            "the server's TLS certificate is not trusted (\(reason)); check the host name, and "
                + "that SSL_CERT_FILE names its certificate authority; to skip verification, set "
                + "HUDDLE_INSECURE_TLS=1"
        case .sourceRefused(let source):
            "cannot play \(source): only files that you specify and http or https URLs are allowed"
        case .optionRefused(let name):
            "the mpv option '\(name)' cannot be changed, because Huddle sets it"
        case .system(let text):
            "cannot start the player: \(text)"
        }
    }
}
