package import MeshTimeline
package import MeshWire

/// One thing that a program's own player is told (`50-journal-and-playback.md` B4.3, 4.5).
package struct CoordinatorCommand: Hashable, Sendable {
    /// What a player can be told.
    package enum Kind: Hashable, Sendable {
        /// Run at a rate, in millionths, so that `itemTime` is shown at an instant, which may be past.
        case play(rate: Int32, itemTime: Int64, at: Instant)
        /// Stand, and load for this rate if it goes on soon.
        case pause(anticipating: Int32?)
        /// Stand at a position, and load for this rate by the due instant if it goes on soon.
        case seek(itemTime: Int64, anticipating: Int32?, due: Instant?)
        /// Load for a rate where it stands, by the due instant.
        case buffer(rate: Int32, due: Instant)
    }

    /// What it is to do.
    package var kind: Kind
    /// The item that is meant; a player that has another on since does nothing.
    package var item: ItemID
    /// Who wanted it; `nil` if it was this participant, or before it came.
    package var originator: ParticipantID?
}

/// Turns timelines into commands for a player that cannot follow one itself.
///
/// It remembers what the player was told last, so that it tells only what is new.
package struct CommandIssuer: Sendable {
    /// Commands to be given one after the other, each once the last is complete.
    package struct Issue: Hashable, Sendable {
        /// The commands; none if the player does already what it shall.
        package var commands: [CoordinatorCommand] = []
        /// The revision whose frame the player shows once all are complete, for the others to know.
        package var ready: Position?
    }

    /// What the player was told last; its instants are those of the node's own clock.
    private var course: Timeline?
    /// Whether somebody else's commands brought it there: else it may do anything.
    private var isFollowing = false

    package init() {}

    /// What the player does at `now`, as far as it was told.
    package func standing(now: Instant) -> Coordinator.Standing {
        guard let course else { return Coordinator.Standing() }
        return Coordinator.Standing(
            itemTime: course.position(at: SessionInstant(on: now)),
            rate: course.phase == .running ? course.rate : nil
        )
    }

    /// The player has another item on, and does this with it.
    package mutating func change(to item: ItemID?, standing: Coordinator.Standing, now: Instant) {
        isFollowing = false
        course = item.map { item in
            Timeline(
                item: item,
                revision: .zero,
                phase: standing.rate == nil ? .paused(snaps: true) : .running,
                rate: standing.rate ?? Timeline.normalRate,
                itemTime: standing.itemTime,
                at: SessionInstant(on: now)
            )
        }
    }

    // MARK: With the others

    /// The commands that bring the player onto a timeline.
    ///
    /// - Parameters:
    ///   - timeline: What to follow; `nil` if the player goes on by itself.
    ///   - clock: The session's clock.
    ///   - participant: Whose player it is; `nil` if that is not known.
    /// - Returns: The commands, without an originator for what the player comes to and for what is its own.
    package mutating func follow(
        _ timeline: Timeline?,
        clock: ClockMap,
        participant: ParticipantID?
    ) -> Issue {
        guard var next = timeline, next.item == course?.item else {
            isFollowing = false
            return Issue()
        }
        next.at = SessionInstant(on: clock.local(at: next.at))
        let kinds = kinds(toward: next, clock: clock)
        let originator = isFollowing && next.originator != participant ? next.originator : nil
        course = next
        isFollowing = true
        return Issue(
            commands: kinds.map {
                CoordinatorCommand(kind: $0, item: next.item, originator: originator)
            },
            ready: next.commonFrame == nil ? nil : next.revision
        )
    }

    private func kinds(toward next: Timeline, clock: ClockMap) -> [CoordinatorCommand.Kind] {
        let anticipated: (rate: Int32, due: Instant)?
        switch next.phase {
        case .running:
            let at = Instant(nanoseconds: next.at.nanoseconds)
            return [.play(rate: next.rate, itemTime: next.itemTime, at: at)]
        case .preparing(let due), .held(_, _, let due):
            anticipated = (next.rate, clock.local(at: due))
        case .paused, .ended: anticipated = nil
        }
        var kinds: [CoordinatorCommand.Kind] = []
        if !isFollowing || course?.phase == .running {
            kinds.append(.pause(anticipating: anticipated?.rate))
        }
        // Who comes from elsewhere goes where the others stand, though each of these stopped at its own frame.
        let frame = isFollowing ? next.commonFrame : next.itemTime
        if let frame, !isFollowing || frame != course?.commonFrame {
            kinds.append(
                .seek(itemTime: frame, anticipating: anticipated?.rate, due: anticipated?.due)
            )
        } else if kinds.isEmpty, let anticipated {
            kinds.append(.buffer(rate: anticipated.rate, due: anticipated.due))
        }
        return kinds
    }

    // MARK: Alone

    /// The commands for what the program wants of a player that goes its own way.
    package mutating func perform(_ intent: PlaybackOperation.Intent, now: Instant) -> Issue {
        guard var next = course else { return Issue() }
        let isRunning = next.phase == .running
        next.itemTime = next.position(at: SessionInstant(on: now))
        next.at = SessionInstant(on: now)
        var kinds: [CoordinatorCommand.Kind] = []
        switch intent {
        case .play(let rate, _, _):
            next.phase = .running
            next.rate = rate ?? next.rate
        case .rate(let rate):
            next.rate = rate
        case .pause:
            next.phase = .paused(snaps: false)
            kinds = [.pause(anticipating: nil)]
        case .seek(let itemTime, _, _):
            next.itemTime = itemTime
            kinds = [.seek(itemTime: itemTime, anticipating: isRunning ? next.rate : nil, due: nil)]
        default: return Issue()
        }
        // Whoever seeks stands, and needs to be told to go on.
        if next.phase == .running {
            kinds.append(.play(rate: next.rate, itemTime: next.itemTime, at: now))
        }
        course = next
        return Issue(commands: kinds.map { CoordinatorCommand(kind: $0, item: next.item) })
    }
}

extension Timeline {
    /// The position at which every player stands; `nil` if they run, or stopped each at its own.
    fileprivate var commonFrame: Int64? {
        switch phase {
        case .paused(let snaps): snaps ? itemTime : nil
        case .preparing, .held: itemTime
        case .running, .ended: nil
        }
    }
}

extension SessionInstant {
    /// An instant of the node's own clock, for a timeline that only this node reads.
    fileprivate init(on instant: Instant) {
        self.init(nanoseconds: instant.nanoseconds)
    }
}
