import Huddle
import HuddleMedia
import MeshNet
import MeshPlayback
import MeshTimeline
import MeshWire

/// Turns one viewer's play, pause, seek and speed requests into those of the group.
@MainActor
final class WatchControls {
    private let host: PlayerHost
    private let port: PlaybackPort
    private let announce: (String) -> Void
    private var seeks: SeekThrottle = SeekThrottle()
    /// The rate that was asked for last, and when.
    private var lastRate: (rate: Int32, at: Instant)?
    /// The suspension of a viewer who has paused alone.
    private var absence: UInt64?
    /// Where the group was before its last seek.
    private var undoPosition: Int64?
    /// Whether the group's start is held up, so that another play overrides the wait.
    var isWaiting: Bool = false

    init(host: PlayerHost, port: PlaybackPort, announce: @escaping (String) -> Void) {
        (self.host, self.port, self.announce) = (host, port, announce)
    }

    private var timeline: Timeline? { host.link.coordinator.view?.timeline }

    /// Whether the player is buffering, so that it would carry out a request for itself alone.
    private var isStalled: Bool {
        absence == nil && host.link.coordinator.suspensions.contains { $0.reason == .stallRecovery }
    }

    private var position: Int64 {
        (absence == nil ? host.groupPosition : nil) ?? host.current.position
    }

    private var isRunning: Bool {
        // What cannot be seen runs for the others alone; who wants to play it has it opened once more.
        guard host.current.isSeeing else { return false }
        return absence == nil ? timeline?.isMeantToRun ?? false : host.current.isRunning
    }

    func request(for key: PlayerKey) -> MediaRequest? {
        // A second press counts from the first, even before the group has heard of that.
        let recent: Int32? = lastRate.flatMap {
            SystemClock.now() - $0.at < SeekThrottle.pause ? $0.rate : nil
        }
        return key.request(
            isRunning: isRunning,
            rate: recent ?? timeline?.rate ?? Timeline.normalRate,
            frame: host.current.frame
        )
    }

    func perform(_ request: MediaRequest) {
        switch request {
        case .playPause: perform(isRunning && !isWaiting ? .pause : .play)
        case .play where isStalled: submit(.play(rate: nil, firstFrame: 0, isImmediate: isWaiting))
        case .play: host.play(isImmediate: isWaiting)
        case .pause where isStalled: submit(.pause(itemTime: position, snaps: true))
        case .pause: host.pause()
        case .skip(let time): seek(to: (seeks.place(now: SystemClock.now()) ?? position) + time)
        case .seek(let itemTime): seek(to: itemTime)
        case .rate(let rate):
            lastRate = (rate, SystemClock.now())
            isStalled ? submit(.rate(rate)) : host.change(rate: rate)
        case .volume(let volume): host.turn(to: volume, isMuted: host.current.isMuted)
        case .next, .previous, .quit: break
        }
    }

    /// Pauses while the others go on, or goes where they are.
    func toggleAlone() {
        if let absence = absence.take() {
            host.link.tell { $0.end(absence) }
            return announce("rejoined group playback")
        }
        absence = host.link.tell { $0.begin(.userActionRequired) }
        host.pause()
        announce("paused for you only; press P to rejoin the others")
    }

    func undo() {
        guard let undoPosition else { return announce("there is no seek to undo") }
        seek(to: undoPosition)
    }

    /// Remembers where the group was, if it has jumped.
    func note(_ old: Timeline?, _ new: Timeline?) {
        guard let old, let new, old.item == new.item else {
            (seeks, undoPosition) = (SeekThrottle(), nil)
            return
        }
        let before: Int64 = old.position(at: new.at)
        if old.revision != new.revision, abs(new.itemTime - before) > 900_000_000 {
            undoPosition = before
        }
    }

    /// Sends a seek that the throttle has held back.
    func flush() {
        guard let itemTime = seeks.take(now: SystemClock.now()) else {
            if let target = seeks.target { host.show(clock(target)) }
            return
        }
        isStalled
            ? submit(.seek(itemTime: itemTime, firstFrame: 0, isImmediate: false))
            : host.seek(to: itemTime)
    }

    private func seek(to itemTime: Int64) {
        guard !host.current.isStream else { return announce("this stream is not seekable") }
        let end: Int64 = host.groupDuration
        seeks.want(min(max(itemTime, 0), end > 0 ? end : Timeline.itemTimes.upperBound))
        flush()
    }

    private func submit(_ intent: PlaybackOperation.Intent) {
        Task {
            do { try await port.submit(intent) } catch { announce("\(error)") }
        }
    }
}
