/// Why a participant's player follows the others no more for a while; a text of at most 64 bytes.
public struct SuspensionReason: Hashable, Sendable {
    /// The most bytes of a reason.
    public static let byteLimit = 64

    /// The reason's name.
    public let name: String

    /// The reason of this name, cut at ``byteLimit`` bytes.
    public init(_ name: String) {
        guard name.utf8.count > Self.byteLimit else {
            self.name = name
            return
        }
        var cut = name
        while cut.utf8.count > Self.byteLimit { cut.removeLast() }
        self.name = cut
    }

    /// The player has nothing to play: the network or the disk is too slow.
    public static let stallRecovery = SuspensionReason("stallRecovery")
    /// The player shows something of its own in between.
    public static let playingInterstitial = SuspensionReason("playingInterstitial")
    /// A person must do something first.
    public static let userActionRequired = SuspensionReason("userActionRequired")
    /// A person moves through the item.
    public static let userIsChangingCurrentTime = SuspensionReason("userIsChangingCurrentTime")
    /// Something else has the sound.
    public static let audioSessionInterrupted = SuspensionReason("audioSessionInterrupted")
    /// The player cannot follow.
    public static let coordinatedPlaybackNotPossible = SuspensionReason(
        "coordinatedPlaybackNotPossible"
    )
}
