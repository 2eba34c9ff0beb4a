import MeshPlayback
import MeshTimeline
import MeshWire

@testable import MeshSession

/// Some participants' coordinators around one log, which applies by the session's own rules.
struct Circle {
    static let film = ItemID("film")!
    static let other = ItemID("other")!

    /// One participant and its player.
    struct Member {
        var coordinator = Coordinator()
        /// What the player keeps to.
        var followed: Timeline?
        /// What it did alone.
        var performed: [PlaybackOperation.Intent] = []
        var isLead = false
        var isInside = false
    }

    private(set) var state = PlaybackState()
    private(set) var members: [Member]
    /// What was submitted and is not applied, in order.
    private(set) var pending: [(member: Int, intent: PlaybackOperation.Intent)] = []
    /// What the log refused.
    private(set) var refused: [PlaybackOperation.Intent] = []
    /// Whether what is submitted stays under way until ``settle()``.
    var isSlow = false
    var milliseconds: Int64 = 0
    private var index: UInt64 = 0

    /// Participants, the first of which leads; those of `inside` have the film on.
    init(_ count: Int, inside: Range<Int>? = nil) {
        members = Array(repeating: Member(), count: count)
        members[0].isLead = true
        for member in inside ?? 0..<count {
            tell(member) { $0.change(to: Self.film) }
            join(member)
        }
    }

    static func id(_ member: Int) -> ParticipantID {
        ParticipantID(words: (UInt64(member) + 1, 0))
    }

    var now: SessionInstant { SessionInstant(nanoseconds: milliseconds * 1_000_000) }
    var timeline: Timeline { state.timeline(of: Self.film)! }
    var position: Position { Position(epoch: Epoch(counter: 1, proposer: 1), index: index) }

    subscript(member: Int) -> Member { members[member] }

    // MARK: What happens

    /// A participant hears of the log for the first time.
    mutating func join(_ member: Int, standing: Coordinator.Standing = .init()) {
        members[member].isInside = true
        let view = view(of: member)
        tell(member) { $0.update(view, standing: standing) }
    }

    /// A participant's program or player does something.
    @discardableResult
    mutating func tell<Answer>(
        _ member: Int,
        _ change: (inout Coordinator) -> (Answer, [Coordinator.Action])
    ) -> Answer {
        let (answer, actions) = change(&members[member].coordinator)
        take(actions, by: member)
        return answer
    }

    mutating func tell(_ member: Int, _ change: (inout Coordinator) -> [Coordinator.Action]) {
        take(change(&members[member].coordinator), by: member)
    }

    mutating func play(_ member: Int, rate: Int32? = nil, isImmediate: Bool = false) {
        tell(member) { $0.ask(.play(rate: rate, firstFrame: 0, isImmediate: isImmediate)) }
    }

    mutating func pause(_ member: Int, snaps: Bool = false) {
        let itemTime = timeline.position(at: now)
        tell(member) { $0.ask(.pause(itemTime: itemTime, snaps: snaps)) }
    }

    mutating func seek(_ member: Int, to itemTime: Int64) {
        tell(member) { $0.ask(.seek(itemTime: itemTime, firstFrame: 0, isImmediate: false)) }
    }

    mutating func begin(_ member: Int, _ reason: SuspensionReason) -> UInt64 {
        tell(member) { coordinator in
            let (token, actions) = coordinator.begin(reason)
            return (token, actions)
        }
    }

    mutating func end(_ member: Int, _ token: UInt64, proposing itemTime: Int64? = nil) {
        tell(member) { $0.end(token, proposing: itemTime) }
    }

    /// The leader starts what is prepared.
    mutating func go() {
        try? state.start(timeline.revision, at: now)
        publish()
    }

    /// The leader waits no more.
    mutating func release() {
        try? state.release(timeline.revision, at: now)
        publish()
    }

    /// Plays, and the leader starts it at once.
    mutating func run(_ member: Int = 0) {
        play(member)
        go()
    }

    // MARK: The log

    /// Applies all that is under way.
    mutating func settle() {
        while !pending.isEmpty {
            let (member, intent) = pending.removeFirst()
            index += 1
            let operation = PlaybackOperation(at: now, basedOn: position, intent)
            do {
                try state.apply(
                    operation,
                    by: Self.id(member),
                    among: members.indices.filter { members[$0].isInside }.map(Self.id),
                    at: position
                )
                publish()
            } catch {
                refused.append(intent)
                tell(member) { $0.refused(intent) }
            }
        }
    }

    private mutating func publish() {
        for member in members.indices where members[member].isInside {
            let view = view(of: member)
            tell(member) { $0.update(view) }
        }
    }

    private func view(of member: Int) -> PlaybackView {
        PlaybackView(
            state: state,
            position: position,
            participant: Self.id(member),
            present: members.indices.filter { members[$0].isInside }.map(Self.id),
            isLead: members[member].isLead
        )
    }

    private mutating func take(_ actions: [Coordinator.Action], by member: Int) {
        for action in actions {
            switch action {
            case .submit(let intent): pending.append((member, intent))
            case .perform(let intent): members[member].performed.append(intent)
            case .follow(let timeline): members[member].followed = timeline
            }
        }
        if !isSlow, !isSettling { isSettling = true; settle(); isSettling = false }
    }

    private var isSettling = false
}
