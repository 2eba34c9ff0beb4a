public import Foundation
public import GroupActivities
import Huddle
import HuddleMedia
import MeshPlayback
import MeshTimeline
import MeshWire
import Synchronization

/// Keeps a player beside those of the others in a group session.
///
/// Everybody plays a copy of the same item, and all show the same at the same time. There are two kinds:
/// ``AVPlayerPlaybackCoordinator`` for an ``AVPlayer``, and ``AVDelegatingPlaybackCoordinator`` for a player of the
/// program's own.
public class AVPlaybackCoordinator: NSObject, @unchecked Sendable {
    // Unchecked for the sake of `NSObject` alone: all that is stored is immutable or has a lock.

    let link: CoordinatorLink
    private let waiting = Mutex(Waiting())

    init(link: CoordinatorLink = CoordinatorLink()) {
        self.link = link
        super.init()
        link.observe { [weak self] change in
            if change == .target { self?.targetChanged() }
            Task { @MainActor in self?.post(change) }
        }
    }

    deinit {
        link.close()
    }

    /// Takes part in what is played in a session, from the moment that this program has joined it.
    ///
    /// Until then, and after the session is over for this program, the player goes its own way. A coordinator is
    /// in one session at a time.
    public func coordinateWithSession<T: GroupActivity>(_ session: GroupSession<T>) {
        connect(to: session.session, isJoined: session.isJoined)
    }

    /// Takes part in what is played in a session of Huddle's.
    func connect(to session: Session, isJoined: @escaping @Sendable () -> Bool) {
        link.connect(to: session, isJoined: isJoined()) { [weak self] in
            self?.standing ?? Coordinator.Standing()
        }
    }

    /// What the player does by itself.
    var standing: Coordinator.Standing { Coordinator.Standing() }

    /// The player has something else to keep to.
    func targetChanged() {}

    // MARK: The others

    /// The other participants whose players take part.
    public var otherParticipants: [AVCoordinatedPlaybackParticipant] {
        guard let view = link.coordinator.view else { return [] }
        return view.present.filter { $0 != view.participant && view.state.seat(of: $0) != nil }
            .map { AVCoordinatedPlaybackParticipant($0, in: view) }
    }

    /// Posted on the main actor after ``otherParticipants`` or something about one of them changed.
    public static let otherParticipantsDidChangeNotification = Notification.Name(
        "AVPlaybackCoordinatorOtherParticipantsDidChangeNotification"
    )

    /// Posted on the main actor after ``suspensionReasons`` changed.
    public static let suspensionReasonsDidChangeNotification = Notification.Name(
        "AVPlaybackCoordinatorSuspensionReasonsDidChangeNotification"
    )

    @MainActor
    private func post(_ change: CoordinatorLink.Change) {
        let name: Notification.Name
        switch change {
        case .participants: name = Self.otherParticipantsDidChangeNotification
        case .suspensions: name = Self.suspensionReasonsDidChangeNotification
        case .target: return
        }
        NotificationCenter.default.post(name: name, object: self)
    }

    // MARK: Suspensions

    /// Why the player goes its own way just now, oldest reason first.
    public var suspensionReasons: [AVCoordinatedPlaybackSuspension.Reason] {
        link.coordinator.suspensions.map { .init(rawValue: $0.reason.name) }
    }

    /// Lets the player go its own way until the suspension ends.
    ///
    /// Of a reason the others see the first 64 bytes.
    public func beginSuspension(
        for suspensionReason: AVCoordinatedPlaybackSuspension.Reason
    ) -> AVCoordinatedPlaybackSuspension {
        let token = link.tell { coordinator in
            let (token, actions) = coordinator.begin(SuspensionReason(suspensionReason.rawValue))
            return (token, actions)
        }
        return AVCoordinatedPlaybackSuspension(suspensionReason, token: token, link: link)
    }

    /// The position at which the player should be at an instant of the host's clock, if things go on as they go
    /// now; invalid while it goes its own way.
    public func expectedItemTime(atHostTime hostClockTime: CMTime) -> CMTime {
        guard let instant = hostClockTime.inNanoseconds, let target = link.coordinator.target,
            let clock = link.clock
        else { return .invalid }
        return CMTime(
            itemTime: target.position(at: clock.session(at: Instant(nanoseconds: instant)))
        )
    }

    // MARK: Waiting for others

    /// What the group waits for, and up to which size.
    private struct Waiting {
        var reasons: [AVCoordinatedPlaybackSuspension.Reason] = []
        var limits: [AVCoordinatedPlaybackSuspension.Reason: Int] = [:]

        var rules: [PlaybackRules.Wait] {
            reasons.map { reason in
                // The session's rule names the first size at which nobody waits.
                let limit = limits[reason].flatMap { UInt8(exactly: max($0, 0)) } ?? .max
                return PlaybackRules.Wait(
                    SuspensionReason(reason.rawValue),
                    participantLimit: limit == .max ? 0 : limit + 1
                )
            }
        }
    }

    /// The reasons for which everybody waits while a participant is suspended; none unless set, 16 at most.
    ///
    /// One rule holds for the whole session: that of the participant who leads it, which is who started it.
    /// Nobody waits for ever: stalls count for 10 seconds, a person for 30, an interstitial for a minute.
    public var suspensionReasonsThatTriggerWaiting: [AVCoordinatedPlaybackSuspension.Reason] {
        get { waiting.withLock(\.reasons) }
        set { setWaiting { $0.reasons = newValue } }
    }

    /// Sets up to how many participants the group waits out suspensions of a reason.
    public func setParticipantLimit(
        _ participantLimit: Int,
        forWaitingOutSuspensionsWithReason reason: AVCoordinatedPlaybackSuspension.Reason
    ) {
        setWaiting { $0.limits[reason] = participantLimit }
    }

    /// Up to how many participants the group waits out suspensions of a reason; `Int.max` unless set.
    public func participantLimitForWaitingOutSuspensions(
        withReason reason: AVCoordinatedPlaybackSuspension.Reason
    ) -> Int {
        waiting.withLock { $0.limits[reason] ?? .max }
    }

    private func setWaiting(_ change: (inout Waiting) -> Void) {
        let rules = waiting.withLock { waiting in
            change(&waiting)
            return waiting.rules
        }
        link.tell { $0.wait(for: rules) }
    }

    // MARK: Pausing

    private let snaps = Mutex(false)

    /// Whether everybody shows the frame at which this participant pauses; else each stops at its own.
    public var pauseSnapsToMediaTimeOfOriginator: Bool {
        get { snaps.withLock(\.self) }
        set { snaps.withLock { $0 = newValue } }
    }
}
