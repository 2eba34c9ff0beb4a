import Foundation
import GroupActivities
import Huddle
import HuddleMedia
import MeshPlayback
import MeshTimeline
import MeshWire
import Synchronization

/// How a change of the rate is coordinated.
public struct AVDelegatingPlaybackCoordinatorRateChangeOptions: OptionSet, Sendable {
    /// The options as bits.
    public let rawValue: UInt

    /// Options from their bits.
    public init(rawValue: UInt) {
        self.rawValue = rawValue
    }

    /// Nobody waits for who is not ready.
    public static let playImmediately = Self(rawValue: 1)
}

/// How a seek is coordinated.
public struct AVDelegatingPlaybackCoordinatorSeekOptions: OptionSet, Sendable {
    /// The options as bits.
    public let rawValue: UInt

    /// Options from their bits.
    public init(rawValue: UInt) {
        self.rawValue = rawValue
    }

    /// What ran runs on without waiting for who is not ready.
    public static let resumeImmediately = Self(rawValue: 1)
}

/// Keeps a player of the program's own beside those of the others.
///
/// The program tells it what a person wants, and its player does what it is then told by commands: also when it is
/// alone, and when it caused them itself.
public final class AVDelegatingPlaybackCoordinator: AVPlaybackCoordinator, @unchecked Sendable {
    /// The player; if it is gone in a session, the others see that this participant cannot follow.
    public var playbackControlDelegate: (any AVPlaybackCoordinatorPlaybackControlDelegate)? {
        delegate.player
    }

    private let delegate: WeakDelegate
    private let issuer = Mutex(CommandIssuer())

    /// A coordinator for a player, which it does not keep.
    public init(playbackControlDelegate: any AVPlaybackCoordinatorPlaybackControlDelegate) {
        delegate = WeakDelegate(playbackControlDelegate)
        super.init()
        Task { [weak self, steps = link.steps] in
            for await step in steps { await self?.take(step) }
        }
    }

    // MARK: What a person wants

    /// Lets everybody play at a rate, or pause if it is 0.
    ///
    /// A rate that no player runs at, below a sixteenth or above sixteen, changes nothing.
    public func coordinateRateChange(
        to rate: Float,
        options: AVDelegatingPlaybackCoordinatorRateChangeOptions = []
    ) {
        if rate == 0 {
            let itemTime = standing.itemTime
            let snaps = pauseSnapsToMediaTimeOfOriginator
            link.tell { $0.ask(.pause(itemTime: itemTime, snaps: snaps)) }
        } else if let rate = Timeline.rate(rate) {
            let isImmediate = options.contains(.playImmediately)
            link.tell { $0.ask(.play(rate: rate, firstFrame: 0, isImmediate: isImmediate)) }
        } else {
            complain("unsupported playback rate: \(rate)")
        }
    }

    /// Lets everybody go to a position, unless the time is no number.
    public func coordinateSeek(
        to time: CMTime,
        options: AVDelegatingPlaybackCoordinatorSeekOptions = []
    ) {
        guard let itemTime = time.itemTime else {
            complain("cannot seek to this time: \(time)")
            return
        }
        let isImmediate = options.contains(.resumeImmediately)
        link.tell {
            $0.ask(.seek(itemTime: itemTime, firstFrame: 0, isImmediate: isImmediate))
        }
    }

    /// The player has another item on, or none.
    ///
    /// What the group does with the item holds for the player too. If nobody has it on, it stands at its beginning,
    /// or does what `snapshotTimebase` does.
    ///
    /// - Parameters:
    ///   - itemIdentifier: The same for everybody; 1 to 1,024 bytes.
    ///   - snapshotTimebase: What the player does with the item already; `nil` if it stands at zero.
    public func transitionToItem(
        withIdentifier itemIdentifier: String?,
        proposingInitialTimingBasedOn snapshotTimebase: CMTimebase?
    ) {
        let item = itemIdentifier.flatMap { ItemID($0) }
        if item == nil, let itemIdentifier {
            complain(
                "an item identifier must be 1 to 1024 bytes long, not \(itemIdentifier.utf8.count)"
            )
        }
        let standing = Coordinator.Standing(
            itemTime: snapshotTimebase?.time.itemTime ?? 0,
            rate: snapshotTimebase.flatMap { Timeline.rate(Float($0.rate)) }
        )
        issuer.withLock { $0.change(to: item, standing: standing, now: CMClock.instant) }
        link.tell { $0.change(to: item, standing: standing) }
    }

    /// The item that the player has on.
    public var currentItemIdentifier: String? { link.coordinator.item?.description }

    /// Tells the player once more what it should do by now, as after it lost its state.
    public func reapplyCurrentItemStateToPlaybackControlDelegate() {
        link.tell { coordinator in
            [.follow(nil), .follow(coordinator.target)]
        }
    }

    override var standing: Coordinator.Standing {
        issuer.withLock { $0.standing(now: CMClock.instant) }
    }

    // MARK: What the player is told

    private func take(_ step: CoordinatorLink.Step) async {
        switch step {
        // What was refused was never done, and the step before this leads back to what holds.
        case .refused: break
        case .perform(let intent):
            await give(issuer.withLock { $0.perform(intent, now: CMClock.instant) })
        case .follow(let timeline):
            // The clock is there a fifth of a second after the first item of a session.
            while timeline != nil, link.clock == nil {
                guard link.coordinator.target == timeline else { return }
                await Conversation.current.sleep(for: .milliseconds(20))
            }
            let clock = link.clock ?? .unknown
            let participant = link.coordinator.view?.participant
            await give(
                issuer.withLock { $0.follow(timeline, clock: clock, participant: participant) }
            )
        }
    }

    /// How long a command has the player to itself.
    ///
    /// Then the next one overtakes it: news cannot wait for a
    /// player that loads.
    private static let turn = Duration.milliseconds(100)

    private func give(_ issue: CommandIssuer.Issue) async {
        guard !issue.commands.isEmpty || issue.ready != nil else { return }
        guard let player = delegate.player else {
            loseDelegate()
            return
        }
        let view = link.coordinator.view
        var tasks: [Task<Void, Never>] = []
        for command in issue.commands {
            let originator = command.originator.map {
                AVCoordinatedPlaybackParticipant($0, in: view)
            }
            let told = told(command, by: originator)
            let task = Task { await player.obey(told, of: self) }
            _ = await TimeLimit.value(within: Self.turn) { await task.value }
            tasks.append(task)
        }
        guard let revision = issue.ready else { return }
        Task { [link, tasks] in
            for task in tasks { await task.value }
            link.tell { _ in [.submit(.ready(revision: revision))] }
        }
    }

    /// A command in the words of the program's player.
    private func told(
        _ command: CoordinatorCommand,
        by originator: AVCoordinatedPlaybackParticipant?
    ) -> AVDelegatingPlaybackCoordinatorPlaybackControlCommand {
        switch command.kind {
        case .play(let rate, let itemTime, let instant):
            AVDelegatingPlaybackCoordinatorPlayCommand(
                command,
                by: originator,
                rate: rate,
                itemTime: itemTime,
                at: instant
            )
        case .pause(let rate):
            AVDelegatingPlaybackCoordinatorPauseCommand(
                command,
                by: originator,
                anticipating: rate
            )
        case .seek(let itemTime, let rate, let due):
            AVDelegatingPlaybackCoordinatorSeekCommand(
                command,
                by: originator,
                itemTime: itemTime,
                anticipating: rate,
                due: due.map(Date.init)
            )
        case .buffer(let rate, let due):
            AVDelegatingPlaybackCoordinatorBufferingCommand(
                command,
                by: originator,
                rate: rate,
                due: Date(due)
            )
        }
    }

    /// Nobody keeps the player: the others must not wait for it.
    private func loseDelegate() {
        guard delegate.isNewlyLost else { return }
        complain(
            "the playback coordinator's delegate was deallocated; keep a strong reference to it"
        )
        link.tell { $0.begin(.coordinatedPlaybackNotPossible).actions }
    }
}

/// A delegate that its program keeps, and whether its loss was told.
private final class WeakDelegate: Sendable {
    private struct State: Sendable {
        weak var player: (any AVPlaybackCoordinatorPlaybackControlDelegate)?
        var isLost = false
    }

    private let state: Mutex<State>

    init(_ player: any AVPlaybackCoordinatorPlaybackControlDelegate) {
        state = Mutex(State(player: player))
    }

    var player: (any AVPlaybackCoordinatorPlaybackControlDelegate)? { state.withLock(\.player) }

    /// True once.
    var isNewlyLost: Bool {
        state.withLock { state in
            defer { state.isLost = true }
            return !state.isLost
        }
    }
}

extension Date {
    /// An instant of the machine's clock by the calendar, as long as nobody sets that.
    fileprivate init(_ instant: Instant) {
        let ahead = Double((instant - CMClock.instant).wholeNanoseconds) / 1e9
        self.init(timeIntervalSinceNow: ahead)
    }
}

extension ClockMap {
    /// The clock of a player that follows nobody.
    fileprivate static let unknown = ClockMap(
        generation: 0,
        origin: Instant(nanoseconds: 0),
        base: SessionInstant(nanoseconds: 0)
    )
}
