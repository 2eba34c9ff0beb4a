public import Foundation
import HuddleMedia
import MeshPlayback

/// A time in which a participant's player goes its own way: it gets no commands, and what it does stays with it.
public final class AVCoordinatedPlaybackSuspension: NSObject, Sendable {
    /// Why a player goes its own way; programs add reasons of their own.
    public struct Reason: RawRepresentable, Hashable, Sendable {
        /// The reason's name.
        public let rawValue: String

        /// The reason of this name.
        public init(rawValue: String) {
            self.rawValue = rawValue
        }

        /// The reason of this name.
        public init(_ rawValue: String) {
            self.rawValue = rawValue
        }

        /// Something else has the sound.
        public static let audioSessionInterrupted = Reason("audioSessionInterrupted")
        /// The player has nothing to play.
        public static let stallRecovery = Reason("stallRecovery")
        /// The player shows something of its own in between.
        public static let playingInterstitial = Reason("playingInterstitial")
        /// The player cannot follow.
        public static let coordinatedPlaybackNotPossible = Reason("coordinatedPlaybackNotPossible")
        /// A person must do something first.
        public static let userActionRequired = Reason("userActionRequired")
        /// A person moves through the item.
        public static let userIsChangingCurrentTime = Reason("userIsChangingCurrentTime")
    }

    /// Why.
    public let reason: Reason
    /// Since when.
    public let beginDate = Date()

    private let token: UInt64
    private let link: CoordinatorLink

    init(_ reason: Reason, token: UInt64, link: CoordinatorLink) {
        self.reason = reason
        self.token = token
        self.link = link
    }

    /// Ends it; when no other is open the player goes where the others are.
    ///
    /// Does nothing if it has ended already.
    public func end() {
        link.tell { $0.end(token) }
    }

    /// Ends it, and calls everybody to a position.
    ///
    /// That happens when no other suspension is open, unless somebody else moves the item before. A time that is no
    /// number counts as none.
    public func end(proposingNewTime time: CMTime) {
        link.tell { $0.end(token, proposing: time.itemTime) }
    }
}
