import Combine
import Foundation
import Huddle
import HuddleMedia
import MeshPlayback
import MeshTimeline
import MeshWire
import Synchronization

/// What stands behind an ``AVPlayer``: what the program wants of it, what its mpv does, and what follows.
///
/// A program sees at once what it did. What the real player has to do for that is put into a queue, since naming
/// an item takes a while and the order matters.
final class PlayerCore: Sendable {
    typealias Request = @Sendable (PlayerCore) async -> Void

    /// A wish for a rate that the room has not confirmed.
    struct Claim: Sendable {
        var number: UInt64
        /// What the room said when it was made.
        var target: Timeline?
    }

    struct State: Sendable {
        weak var player: AVPlayer?
        /// What is on, and what comes.
        var queue: [AVPlayerItem] = []
        var actionAtItemEnd = AVPlayer.ActionAtItemEnd.pause
        var rate: Float = 0
        var defaultRate: Float = 1
        var volume: Float = 1
        var isMuted = false
        var facts = PlayerFacts()
        var claim: Claim?
        var target: Timeline?
        /// Which item of the real player's is the one that is on; `nil` until that has been opened.
        var load: Int?
        /// What was heard last of the real player.
        var real = PlayerState()
        var host: PlayerHost?
        var port: PlaybackPort?
        /// Where it is on its way to, and by which call.
        var seek: (number: UInt64, place: Int64)?
        var lastNumber: UInt64 = 0

        mutating func nextNumber() -> UInt64 {
            lastNumber += 1
            return lastNumber
        }
    }

    let link = CoordinatorLink()
    /// What changed, on the main actor.
    let changes = Changes<PlayerFacts.Name>()
    let state = Mutex(State())
    private let requests = Mailbox<Request>(.newest(1024))

    /// Begins to work for a player, which it does not keep.
    func begin(for player: AVPlayer) {
        state.withLock { $0.player = player }
        Task { [weak self, requests = requests.makeSequence()] in
            for await request in requests {
                guard let self else { return }
                await request(self)
            }
        }
    }

    /// The player is gone, and mpv with it.
    func end() {
        requests.finish()
        link.close()
        let host = state.withLock { state in
            defer { (state.host, state.queue) = (nil, []) }
            return state.host
        }
        if let host { Task { await host.end() } }
    }

    /// Has something done after all that was wanted before.
    func request(_ body: @escaping Request) { requests.send(body) }

    // MARK: What a program sees

    var player: AVPlayer? { state.withLock(\.player) }
    var item: AVPlayerItem? { state.withLock(\.queue.first) }
    var queue: [AVPlayerItem] { state.withLock(\.queue) }
    var rate: Float { state.withLock(\.rate) }
    var facts: PlayerFacts { state.withLock(\.facts) }

    var error: PlayerError? {
        guard case .failed(let error) = state.withLock(\.real.stage) else { return nil }
        return error
    }

    var defaultRate: Float {
        get { state.withLock(\.defaultRate) }
        set { state.withLock { $0.defaultRate = newValue } }
    }

    var actionAtItemEnd: AVPlayer.ActionAtItemEnd {
        get { state.withLock(\.actionAtItemEnd) }
        set { state.withLock { $0.actionAtItemEnd = newValue } }
    }

    var volume: Float {
        get { state.withLock(\.volume) }
        set { turn { $0.volume = newValue.isFinite ? min(max(newValue, 0), 1) : $0.volume } }
    }

    var isMuted: Bool {
        get { state.withLock(\.isMuted) }
        set { turn { $0.isMuted = newValue } }
    }

    private func turn(_ change: (inout State) -> Void) {
        state.withLock { change(&$0) }
        request { $0.turn() }
    }

    /// Tells the real player how loud it is.
    func turn() {
        let (host, volume, isMuted) = state.withLock { ($0.host, $0.volume, $0.isMuted) }
        host?.turn(to: Double(volume) * 100, isMuted: isMuted)
    }

    // MARK: Wishes

    func setRate(_ rate: Float, isImmediate: Bool = false, snaps: Bool = false) {
        let millionths = Timeline.rate(rate)
        guard rate == 0 || millionths != nil else {
            complain("unsupported playback rate: \(rate)")
            return
        }
        let target = link.coordinator.target
        let number = state.withLock { state in
            let number = state.nextNumber()
            state.rate = rate
            state.claim = Claim(number: number, target: target)
            return number
        }
        refresh()
        request { core in
            guard let host = core.state.withLock(\.host) else { return }
            if let millionths {
                host.play(rate: millionths, isImmediate: isImmediate)
            } else {
                host.pause(snaps: snaps)
            }
        }
        // What the room has not taken by then it will not take.
        Task { [weak self] in
            try? await Task.sleep(for: .seconds(1))
            self?.drop(number)
        }
    }

    private func drop(_ claim: UInt64) {
        state.withLock { if $0.claim?.number == claim { $0.claim = nil } }
        refresh()
    }

    func seek(to time: CMTime, _ completion: @escaping @Sendable (Bool) -> Void) {
        guard let place = time.itemTime, item != nil else { return completion(false) }
        let number = state.withLock { state in
            let number = state.nextNumber()
            state.seek = (number, place)
            return number
        }
        request { core in
            guard let host = core.state.withLock(\.host) else { return completion(false) }
            let count = host.current.restartCount
            host.seek(to: place)
            Task { [weak core] in
                let isThere = await core?.arrive(number, place, of: host, after: count) ?? false
                completion(isThere)
            }
        }
    }

    /// Waits until the real player shows a place; `false` if it is called elsewhere or does not get there.
    private func arrive(
        _ number: UInt64,
        _ place: Int64,
        of host: PlayerHost,
        after count: Int
    ) async -> Bool {
        let begin = CMClock.instant
        defer { state.withLock { if $0.seek?.number == number { $0.seek = nil } } }
        while state.withLock(\.seek?.number) == number {
            let (real, passed) = (host.current, CMClock.instant - begin)
            let end = real.duration > 0 ? min(place, real.duration) : place
            let isNear = abs(real.position - end) <= 100_000_000 + passed.wholeNanoseconds * 2
            // A player that stands there already is sent nowhere.
            let isShown = real.restartCount > count || passed > .milliseconds(300)
            if real.stage == .shown, isNear, isShown {
                // Together, the room tells everybody.
                if link.coordinator.target == nil { tellJump() }
                return true
            }
            guard passed < .seconds(10) else { return false }
            try? await Task.sleep(for: .milliseconds(5))
        }
        return false
    }

    // MARK: Time

    /// Where the item is and how it moves.
    struct Motion: Sendable {
        var position: Int64
        var isRunning: Bool
        var rate: Float
        var instant: Instant

        /// Whether time did not bring it here from there.
        func isElsewhere(than old: Self) -> Bool {
            let passed = old.isRunning ? Double((instant - old.instant).wholeNanoseconds) : 0
            let expected = Double(old.position) + passed * Double(old.rate)
            return abs(Double(position) - expected) > 250_000_000 * Double(max(rate, 1))
        }
    }

    var motion: Motion {
        let now = CMClock.instant
        let (host, load, seek, rate) = state.withLock {
            ($0.host, $0.load, $0.seek?.place, $0.rate)
        }
        guard let real = host?.current, real.loadCount == load, real.stage == .shown else {
            return Motion(position: seek ?? 0, isRunning: false, rate: rate, instant: now)
        }
        let isRunning = real.isRunning && !real.isStalled && !real.isAtEnd && rate != 0
        guard seek == nil, isRunning else {
            return Motion(
                position: seek ?? real.position,
                isRunning: false,
                rate: rate,
                instant: now
            )
        }
        // Between two frames it goes on; a player that says nothing for longer does not.
        let passed = min(max((now - real.positionInstant).wholeNanoseconds, 0), 100_000_000)
        let position = real.position + Int64(Double(passed) * Double(rate))
        return Motion(
            position: real.duration > 0 ? min(position, real.duration) : position,
            isRunning: true,
            rate: rate,
            instant: now
        )
    }

    var currentTime: CMTime { CMTime(itemTime: motion.position) }
}
