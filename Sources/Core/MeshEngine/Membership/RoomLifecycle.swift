import MeshMessaging
import MeshWire

/// The node's relation to its room, as one table of transitions.
///
/// ```
/// outside ─▶ searching ─▶ entering ─▶ member ─▶ leaving ─▶ outside
///    ├──────────────────────▲ ▲         ▲
///    └─────▶ resuming ────────┴─────────┘
/// ```
///
/// Every phase can also end in `outside`. Two invariants hold, and ``handle(_:now:)`` asserts them:
///
/// - Each request is answered once. A phase holds the only request that waits, and the transition out
///   of it either answers that request or passes it on.
/// - A room is closed once. Only a transition from a phase with a room to `outside` returns
///   ``Action/closeRoom``, and every such transition does.
struct RoomLifecycle: Sendable {
    enum Input {
        case search(RequestID)
        case create(RequestID)
        case resume(RequestID)
        /// An inviter has granted the room's secret; `isStored` if the node has that room's state.
        case granted(isStored: Bool)
        /// The first roster has arrived, and completes the record of what the inviter has granted.
        case listed(by: ProcessID, RoomRecord)
        /// The same, if the roster lists the node as a temporary member.
        case listedAsTemporary(RoomRecord)
        /// The node comes back as a temporary process, with what it was granted.
        case reenter(RequestID)
        case connected(ProcessID)
        /// The node is in a view that takes writes.
        case usable
        /// The node is in the room, but lacks a quorum or a working disk.
        case stalled
        /// The ``deadline`` has come; a join may have made progress until `progressAt`.
        case timeout(progressAt: Instant)
        /// The node cannot enter; `nil` if nobody has given a reason.
        case failed(AdmissionFailure?)
        case leave(RequestID)
        case ended(RoomExit, isUnconfirmed: Bool)
    }

    /// What the engine has to do, in this order.
    enum Action {
        case emit(Event)
        /// End the search, and any connection whose grant has not arrived.
        case abandonSearch
        case joinView(via: ProcessID)
        /// Begin a temporary process, which takes the request over.
        case reenter(RequestID, RoomRecord)
        /// Store the room's record, and release the invitation that is reserved for this node.
        case arrive
        /// Show this node's profile, and look for the other members.
        case greet
        case flushMessages
        case leaveView
        case closeRoom
    }

    /// How an entering node gets into a view.
    private enum Approach: Sendable {
        /// It founds one, or asks the inviter that it is connected to.
        case direct
        /// It has the room's state, and has to resume that.
        case byResuming
        /// It asks whichever member it connects to.
        case byDialing
    }

    private enum Phase: Sendable {
        case outside
        case searching(RequestID)
        /// Admitted or founding, and not yet in a usable view.
        case entering(RequestID, deadline: Instant, Approach = .direct)
        /// Back after a restart, and looking for members until `deadline`.
        case resuming(RequestID, deadline: Instant)
        case member
        /// Waiting for the others to confirm the departure.
        case leaving(RequestID)
    }

    private(set) var exitCause: ExitCause = ExitCause()
    private var phase: Phase = .outside
    /// Whether peers may remember this process, and would refuse it or resume its connections.
    private var isProcessSpent: Bool = false
    private let admissionTimeout: Duration
    private let resumeWindow: Duration

    init(admissionTimeout: Duration, resumeWindow: Duration) {
        self.admissionTimeout = admissionTimeout
        self.resumeWindow = resumeWindow
    }

    var isOutside: Bool { if case .outside = phase { true } else { false } }
    var isSearching: Bool { if case .searching = phase { true } else { false } }
    var isEntering: Bool { if case .entering = phase { true } else { false } }
    var isResuming: Bool { if case .resuming = phase { true } else { false } }
    var isMember: Bool { if case .member = phase { true } else { false } }
    var isLeaving: Bool { if case .leaving = phase { true } else { false } }
    /// Whether the node has a room's secret.
    var hasRoom: Bool { !isOutside && !isSearching }

    /// The phase as the application sees it.
    var reportedPhase: RoomPhase {
        isOutside ? .none : isMember || isLeaving ? .joined : .connecting
    }

    var deadline: Instant? {
        switch phase {
        case .entering(_, let deadline, _), .resuming(_, let deadline): deadline
        case .outside, .searching, .member, .leaving: nil
        }
    }

    /// Returns whether the next stay needs a new process, which the caller then begins.
    mutating func retireProcess() -> Bool {
        assert(isOutside, "a process lasts for a whole stay")
        return exchange(&isProcessSpent, with: false)
    }

    mutating func noteDismissal(by member: NodeID) { exitCause.dismissedBy = member }

    mutating func noteReplacement(now: Instant) { exitCause.replacedAt = now }

    mutating func handle(_ input: Input, now: Instant) -> [Action] {
        let before: RoomLifecycle = self
        let actions: [Action] = transition(on: input, now: now)
        if hasRoom, !before.hasRoom { exitCause = ExitCause() }
        if isOutside, !before.isOutside { isProcessSpent = true }
        assert(actions.count(where: \.closesRoom) == (before.hasRoom && !hasRoom ? 1 : 0))
        if let request = before.request {
            assert(actions.count { $0.answers(request) } == (request == self.request ? 0 : 1))
        }
        return actions
    }

    private mutating func transition(on input: Input, now: Instant) -> [Action] {
        switch (phase, input) {
        case (.outside, .search(let request)):
            return enter(.searching(request), .emit(.roomPhase(.connecting)))
        case (.outside, .create(let request)):
            let next: Phase = .entering(request, deadline: now + admissionTimeout)
            return enter(next, .emit(.roomPhase(.connecting)))
        case (.outside, .resume(let request)):
            let next: Phase = .resuming(request, deadline: now + resumeWindow)
            return enter(next, .emit(.roomPhase(.connecting)))
        case (.outside, .reenter(let request)):
            return enter(.entering(request, deadline: now + admissionTimeout, .byDialing))
        case (.outside, .leave(let request)): return [.emit(.left(request))]

        case (.searching(let request), .granted(let isStored)):
            let approach: Approach = isStored ? .byResuming : .direct
            return enter(.entering(request, deadline: now + admissionTimeout, approach))
        case (.searching(let request), .failed(let failure?)):
            return fail(request, failure, after: .abandonSearch)
        case (.searching(let joining), .leave(let request)):
            return enter(
                .outside,
                .abandonSearch,
                .emit(.joinFailed(joining, .notFound)),
                .emit(.left(request)),
                .emit(.roomPhase(.none))
            )

        case (.entering(let request, _, _), .listedAsTemporary(let granted)):
            // Peers tell a process's kind from its incarnation, which a connection cannot change.
            return enter(.outside, .closeRoom, .reenter(request, granted))
        case (.entering(_, _, .byDialing), .connected(let peer)), (.resuming, .connected(let peer)):
            return [.joinView(via: peer)]
        case (.entering(let request, _, .byResuming), .listed(_, let granted)):
            // Joining as a new member would replace the stored state, which may be the only copy.
            let answer: Event = .invitedBack(request, granted)
            return enter(.outside, .closeRoom, .emit(.roomPhase(.none)), .emit(answer))
        case (.entering, .listed(let inviter, _)), (.leaving, .listed(let inviter, _)):
            return [.joinView(via: inviter)]
        case (.entering(let request, _, let approach), .timeout(let progressAt)):
            let deadline: Instant = progressAt + admissionTimeout
            guard deadline > now else { return transition(on: .failed(nil), now: now) }
            return enter(.entering(request, deadline: deadline, approach))
        case (.resuming(let request, _), .timeout):
            return enter(.entering(request, deadline: now + admissionTimeout))

        case (.entering(let request, _, _), _), (.resuming(let request, _), _):
            return endAdmission(of: request, on: input, now: now)

        case (.member, .leave(let request)):
            return enter(.leaving(request), .flushMessages, .leaveView)
        case (.member, .ended(let exit, let isUnconfirmed)):
            return end(exit, isUnconfirmed: isUnconfirmed)

        case (.leaving(let former), .leave(let request)):
            // The first caller need not wait any longer; the room is closed once for both.
            return enter(.leaving(request), .emit(.left(former)))
        case (.leaving(let request), .ended(let exit, let isUnconfirmed)):
            return end(exit, isUnconfirmed: isUnconfirmed) + [.emit(.left(request))]

        default: return []
        }
    }

    /// The transitions that `entering` and `resuming` share.
    private mutating func endAdmission(
        of request: RequestID,
        on input: Input,
        now: Instant
    ) -> [Action] {
        switch input {
        case .stalled:
            return enter(.member, .emit(.roomPhase(.joined)), .emit(.joined(request)), .arrive)
        case .usable: return transition(on: .stalled, now: now) + [.greet]
        case .failed(let failure):
            return fail(request, failure ?? exitCause.admissionFailure, after: .closeRoom)
        case .leave(let leaving):
            return enter(.leaving(leaving), .emit(.joinFailed(request, .notFound)), .leaveView)
        case .ended(let exit, let isUnconfirmed):
            let failure: AdmissionFailure = exit == .evicted ? .evicted : exitCause.admissionFailure
            return [.emit(.joinFailed(request, failure))] + end(exit, isUnconfirmed: isUnconfirmed)
        case .search, .create, .resume, .reenter, .granted, .listed, .listedAsTemporary, .connected,
            .timeout:
            return []
        }
    }

    private var request: RequestID? {
        switch phase {
        case .searching(let request), .entering(let request, _, _), .resuming(let request, _),
            .leaving(let request):
            request
        case .outside, .member: nil
        }
    }

    private mutating func enter(_ next: Phase, _ actions: Action...) -> [Action] {
        phase = next
        return actions
    }

    private mutating func fail(
        _ request: RequestID,
        _ failure: AdmissionFailure,
        after cleanup: Action
    ) -> [Action] {
        enter(.outside, cleanup, .emit(.joinFailed(request, failure)), .emit(.roomPhase(.none)))
    }

    private mutating func end(_ exit: RoomExit, isUnconfirmed: Bool = false) -> [Action] {
        phase = .outside
        exitCause.isUnconfirmed = isUnconfirmed
        let audit: [Action] = exit == .evicted ? [.emit(.audit(.evicted))] : []
        return [.closeRoom] + audit + [.emit(.roomPhase(.left(exit)))]
    }
}

extension RoomLifecycle.Action {
    fileprivate var closesRoom: Bool { if case .closeRoom = self { true } else { false } }

    fileprivate func answers(_ request: RequestID) -> Bool {
        switch self {
        case .emit(.joined(request)), .emit(.joinFailed(request, _)), .emit(.left(request)),
            .emit(.invitedBack(request, _)), .reenter(request, _):
            true
        default: false
        }
    }
}
