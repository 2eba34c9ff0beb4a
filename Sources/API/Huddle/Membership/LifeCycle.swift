import MeshEngine
import MeshMessaging

/// What a node is doing about its room, and whether it still runs.
enum LifeCycle {
    /// An attempt to get into a room.
    struct Entry {
        let task: Task<Event?, Never>
        /// The request and its kind, until the engine has decided it.
        var pending: (request: RequestID, kind: RoomEntry)?
    }

    struct Departure {
        let membership: MembershipID
        let task: Task<Result<KeptRoom?, HuddleError>, Never>
    }

    /// In a room or outside one, with no change under way.
    case settled(RoomPhase)
    case entering(RoomPhase, Entry)
    /// An entry that the departure has interrupted may still be ending.
    case leaving(RoomPhase, Departure, interrupted: Entry?)
    /// What was under way at the stop runs to its end; a crash has no `shutdown`.
    indirect case stopped(LifeCycle, shutdown: Task<Void, Never>?)

    /// What the engine has reported last.
    var phase: RoomPhase {
        switch self {
        case .settled(let phase), .entering(let phase, _), .leaving(let phase, _, _): phase
        case .stopped(let inner, _): inner.phase
        }
    }

    var entry: Entry? {
        switch self {
        case .settled: nil
        case .entering(_, let entry): entry
        case .leaving(_, _, let entry): entry
        case .stopped(let inner, _): inner.entry
        }
    }

    var departure: Departure? {
        switch self {
        case .settled, .entering: nil
        case .leaving(_, let departure, _): departure
        case .stopped(let inner, _): inner.departure
        }
    }

    var shutdown: Task<Void, Never>? {
        if case .stopped(_, let task) = self { task } else { nil }
    }

    var isStopped: Bool { if case .stopped = self { true } else { false } }

    var isInOrEnteringRoom: Bool { entry != nil || phase == .joined || phase == .connecting }

    mutating func didReach(_ phase: RoomPhase) {
        var entry: Entry? = entry
        if phase != .connecting { entry?.pending = nil }
        become(phase, entry, departure)
    }

    mutating func begin(_ entry: Entry) { become(phase, entry, departure) }

    mutating func endEntry() { become(phase, nil, departure) }

    mutating func begin(_ departure: Departure) {
        assert(self.departure == nil, "all callers share one departure")
        become(phase, entry, departure)
    }

    mutating func endDeparture() { become(phase, entry, nil) }

    /// Does nothing if the node has stopped already.
    mutating func stop(with shutdown: Task<Void, Never>?) {
        if !isStopped { self = .stopped(self, shutdown: shutdown) }
    }

    private mutating func become(_ phase: RoomPhase, _ entry: Entry?, _ departure: Departure?) {
        let next: LifeCycle =
            switch (entry, departure) {
            case (nil, nil): .settled(phase)
            case (let entry?, nil): .entering(phase, entry)
            case (_, let departure?): .leaving(phase, departure, interrupted: entry)
            }
        self = isStopped ? .stopped(next, shutdown: shutdown) : next
    }
}
