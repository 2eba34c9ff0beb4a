import MeshWire

/// Takes this process out of its view: a follower asks the leader, and a leader hands over first.
struct Departure: Sendable {
    let reason: LeaveReason
    private let since: Instant
    private var resendAt: Instant
    /// The member that was last asked to take over.
    private var successor: ProcessID?

    init(reason: LeaveReason, now: Instant) { (self.reason, since, resendAt) = (reason, now, now) }

    /// Sends what is due, and returns whether the process is out or has waited long enough.
    ///
    /// `successors` are the members that could take over, or `nil` if no handover is possible now.
    mutating func tick(successors: [ProcessID]?, _ context: inout Context) -> Bool {
        let age: Duration = context.now - since
        guard context.log.isMember else {
            // The view without this process is installed, and its commit needs this vote only briefly.
            let wait: Duration = context.now - max(since, context.log.viewSince)
            return context.log.isViewCommitted || wait > context.timeout(.leaveCommit)
        }
        guard age <= context.timeout(.leave) else { return true }
        guard context.now >= resendAt else { return false }
        if !context.isLeading, let leader = context.view?.leader {
            resendAt = context.now + context.timeout(.leaveResend)
            context.send(.leave, to: leader)
        } else if let successors, let first = successors.first {
            // After a while, another member is asked.
            let isKept: Bool =
                successor.map(successors.contains) == true && age < context.timeout(.handover)
            let next: ProcessID = successors.first { ($0 == successor) == isKept } ?? first
            (successor, resendAt) = (next, context.now + context.timeout(.handoverResend))
            context.send(.handover(to: next.tag), to: next)
        }
        return false
    }
}
