import HuddleMedia
import MeshPlayback
import MeshTimeline
import MeshWire

/// What a program can see change of an ``AVPlayer``.
struct PlayerFacts: Equatable, Sendable {
    /// The properties that tell of their changes.
    enum Name: Sendable {
        case rate, status, control, reason, item

        init?(_ keyPath: PartialKeyPath<AVPlayer>) {
            switch keyPath {
            case \AVPlayer.rate: self = .rate
            case \AVPlayer.status: self = .status
            case \AVPlayer.timeControlStatus: self = .control
            case \AVPlayer.reasonForWaitingToPlay: self = .reason
            case \AVPlayer.currentItem: self = .item
            default: return nil
            }
        }
    }

    var rate: Float = 0
    var status = AVPlayer.Status.unknown
    var control = AVPlayer.TimeControlStatus.paused
    var reason: AVPlayer.WaitingReason?
    var item: ObjectIdentifier?

    init() {}

    /// What holds for a player that shall run at `rate` and has heard this.
    init(rate: Float, item: AVPlayerItem?, player: PlayerState, target: Timeline?) {
        self.rate = rate
        self.item = item.map(ObjectIdentifier.init)
        status =
            switch player.stage {
            case .failed(let error) where !error.isOfItem: .failed
            case .shown, .failed: .readyToPlay
            case .empty, .loading: .unknown
            }
        guard rate != 0 else { return }
        let isShown = player.stage == .shown
        guard !isShown || !player.isRunning || player.isStalled else {
            control = .playing
            return
        }
        control = .waitingToPlayAtSpecifiedRate
        reason =
            if item == nil {
                .noItemToPlay
            } else if isShown, let target, target.phase != .running {
                .waitingForCoordinatedPlayback
            } else {
                isShown ? .toMinimizeStalls : .evaluatingBufferingRate
            }
    }

    /// What is different.
    func changes(from old: Self) -> [Name] {
        var names: [Name] = []
        if item != old.item { names.append(.item) }
        if status != old.status { names.append(.status) }
        if rate != old.rate { names.append(.rate) }
        if control != old.control { names.append(.control) }
        if reason != old.reason { names.append(.reason) }
        return names
    }
}

extension PlayerError {
    /// Whether another item may do better.
    var isOfItem: Bool {
        switch self {
        case .cannotPlay, .untrustedCertificate, .sourceRefused: true
        default: false
        }
    }
}

extension Timeline {
    /// How fast it goes or will go once everybody can; 0 if it stands.
    var intendedRate: Float {
        switch phase {
        case .preparing, .running, .held: Self.rate(rate)
        case .paused, .ended: 0
        }
    }

    /// Whether it goes on elsewhere than `old` would have brought it.
    func isJump(from old: Timeline) -> Bool {
        guard old.item == item, old.revision != revision else { return false }
        let instant = max(at, old.at)
        let distance = position(at: instant) - old.position(at: instant)
        return abs(distance) > 250_000_000
    }
}
