import MeshPlayback
import MeshTimeline
import MeshWire
import PlaybackHarness

/// Some players in virtual time, each kept in step with one timeline that the test writes.
struct Stage {
    static let film = ItemID("film")!

    var members: [FollowedPlayer]
    private(set) var now = Instant.zero + .seconds(100)
    private(set) var timeline = Timeline(item: film, revision: .zero)
    private var index: UInt64 = 0
    private var next: [Instant?]

    /// Players of these traits that have loaded the film and follow nothing yet.
    init(_ traits: [ModelPlayer.Traits], seed: UInt64 = 1) {
        let generator = SeededGenerator(seed: seed)
        members = traits.enumerated().map { index, traits in
            FollowedPlayer(
                ModelPlayer(traits, generator: generator.stream("player", UInt64(index))),
                clock: Self.clock
            )
        }
        next = traits.map { _ in nil }
        for member in members.indices { change(member) { $0.load(Self.film, now: $1) } }
        run(.milliseconds(100))
    }

    /// So many equal players.
    init(_ count: Int, seed: UInt64 = 1) {
        self.init(Array(repeating: ModelPlayer.Traits(), count: count), seed: seed)
    }

    static let clock = ClockMap(
        generation: 1,
        origin: .zero,
        base: SessionInstant(nanoseconds: 5_000_000_000)
    )

    var session: SessionInstant { Self.clock.session(at: now) }

    // MARK: Time

    mutating func change(_ member: Int, _ change: (inout FollowedPlayer, Instant) -> Void) {
        change(&members[member], now)
        next[member] = members[member].advance(to: now)
    }

    mutating func run(_ duration: Duration, _ look: (Stage) -> Void = { _ in }) {
        let end = now + duration
        while let instant = next.compactMap(\.self).min(), instant <= end {
            now = max(now, instant)
            for member in members.indices {
                guard let due = next[member], due <= now else { continue }
                next[member] = members[member].advance(to: now)
            }
            look(self)
        }
        now = end
    }

    // MARK: The timeline

    /// All members follow the timeline as `change` makes it; a new frame for all has a new revision.
    mutating func write(isNewFrame: Bool = false, _ change: (inout Timeline) -> Void) {
        change(&timeline)
        index += 1
        if isNewFrame {
            timeline.revision = Position(epoch: Epoch(counter: 1, proposer: 1), index: index)
        }
        for member in members.indices { follow(member) }
    }

    mutating func follow(_ member: Int) {
        let timeline = timeline
        change(member) { $0.follower.follow(timeline, now: $1) }
    }

    mutating func leave(_ member: Int) { change(member) { $0.follower.follow(nil, now: $1) } }

    mutating func prepare(at milliseconds: Int64) {
        write(isNewFrame: true) {
            $0.phase = .preparing(due: SessionInstant(nanoseconds: .max))
            $0.itemTime = milliseconds * 1_000_000
        }
    }

    /// What was prepared runs, as the leader has it.
    mutating func go(after lead: Duration = .milliseconds(50)) {
        let (start, firstFrame) = (session + lead, members[0].follower.firstFrame)
        write {
            $0.phase = .running
            $0.at = start
            $0.itemTime += firstFrame
        }
    }

    /// Runs from a position, with all ready before.
    mutating func play(from milliseconds: Int64, rate: Int32 = Timeline.normalRate) {
        timeline.rate = rate
        prepare(at: milliseconds)
        run(.milliseconds(200))
        go()
    }

    /// Pauses as a member sees it.
    mutating func pause(by member: Int, snaps: Bool = true) {
        let itemTime = members[member].follower.position ?? 0
        write(isNewFrame: true) {
            $0.phase = .paused(snaps: snaps)
            $0.itemTime = itemTime
        }
    }

    // MARK: What is seen

    /// How far a member is ahead of the timeline, in milliseconds of its time; `nil` if it does not run.
    func error(_ member: Int) -> Double? {
        guard members[member].player.isRunning, let place = members[member].player.place(at: now)
        else { return nil }
        let shift = members[member].follower.settings.offset.wholeNanoseconds
        return Double(place - shift - timeline.position(at: session)) / Double(timeline.rate)
    }

    /// How far the players are apart, in milliseconds.
    var skew: Double {
        let errors = members.indices.compactMap(error)
        return (errors.max() ?? 0) - (errors.min() ?? 0)
    }

    func commands(_ member: Int) -> [PlayerCommand] {
        members[member].player.commands.map(\.command)
    }

    func told(_ member: Int) -> [PlayerFollower.Output] { members[member].told.map(\.output) }
}

extension PlayerCommand {
    var isSeek: Bool { if case .seek = self { true } else { false } }
    var speed: Int32? { if case .rate(let rate) = self { rate } else { nil } }
}
