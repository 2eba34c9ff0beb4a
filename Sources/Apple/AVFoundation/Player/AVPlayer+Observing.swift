public import Combine
public import Dispatch
public import Foundation

extension AVPlayer {
    /// Why the rate changed.
    public struct RateDidChangeReason: RawRepresentable, Hashable, Sendable {
        /// The reason's name.
        public let rawValue: String

        /// The reason of this name.
        public init(rawValue: String) {
            self.rawValue = rawValue
        }

        /// A program asked for it, here or at another participant's.
        public static let setRateCalled = RateDidChangeReason(
            rawValue: "AVPlayerRateDidChangeReasonSetRateCalled"
        )
        /// What was asked for is not possible.
        public static let setRateFailed = RateDidChangeReason(
            rawValue: "AVPlayerRateDidChangeReasonSetRateFailed"
        )
        /// Something else has the sound; not told here.
        public static let audioSessionInterrupted = RateDidChangeReason(
            rawValue: "AVPlayerRateDidChangeReasonAudioSessionInterrupted"
        )
        /// The program went to the background; not told here.
        public static let appBackgrounded = RateDidChangeReason(
            rawValue: "AVPlayerRateDidChangeReasonAppBackgrounded"
        )
    }

    /// Posted on the main actor after ``rate`` changed.
    public nonisolated static let rateDidChangeNotification = Notification.Name(
        "AVPlayerRateDidChangeNotification"
    )
    /// Why it changed: a ``RateDidChangeReason``.
    public nonisolated static let rateDidChangeReasonKey = "AVPlayerRateDidChangeReasonKey"
    /// Whose doing it was: a `UUID` of ``AVPlaybackCoordinator/otherParticipants``; absent if one's own.
    public nonisolated static let rateDidChangeOriginatingParticipantKey =
        "AVPlayerRateDidChangeOriginatingParticipantKey"

    /// What a property is, at once, and on the main actor after it changed.
    ///
    /// There is no key-value observing here. Changes are told of ``rate``, ``status``, ``timeControlStatus``,
    /// ``reasonForWaitingToPlay`` and ``currentItem``.
    public nonisolated func publisher<Value>(
        for keyPath: KeyPath<AVPlayer, Value>
    ) -> some Publisher<Value, Never> {
        let fact = PlayerFacts.Name(keyPath)
        return Deferred { [core] in
            core.changes.subject.filter { $0 == fact }
                .compactMap { [weak core] _ in core?.player?[keyPath: keyPath] }
                .prepend(self[keyPath: keyPath])
        }
    }

    /// Calls `block` as the item's time passes: at every multiple of `interval`, and when it jumps, starts or
    /// stands.
    ///
    /// - Parameters:
    ///   - interval: A length of the item's time, at least a hundredth of a second.
    ///   - queue: Where; `nil` for the main queue.
    ///   - block: Gets the time.
    /// - Returns: What ``removeTimeObserver(_:)`` takes; it ends with the player too.
    public nonisolated func addPeriodicTimeObserver(
        forInterval interval: CMTime,
        queue: DispatchQueue?,
        using block: @escaping @Sendable (CMTime) -> Void
    ) -> Any {
        let length = max(interval.itemTime ?? 0, 10_000_000)
        return core.observe(TimeMarks(every: length), queue ?? .main, block)
    }

    /// Calls `block` whenever the item's time passes one of `times` as it runs.
    ///
    /// - Parameters:
    ///   - times: Positions, each a `NSValue(time:)`.
    ///   - queue: Where; `nil` for the main queue.
    ///   - block: What to call.
    /// - Returns: What ``removeTimeObserver(_:)`` takes; it ends with the player too.
    public nonisolated func addBoundaryTimeObserver(
        forTimes times: [NSValue],
        queue: DispatchQueue?,
        using block: @escaping @Sendable () -> Void
    ) -> Any {
        let marks = TimeMarks(at: times.compactMap(\.timeValue.itemTime))
        return core.observe(marks, queue ?? .main) { _ in block() }
    }

    /// Ends what an observer was added for.
    public nonisolated func removeTimeObserver(_ observer: Any) {
        (observer as? TimeObserver)?.cancel()
    }
}
