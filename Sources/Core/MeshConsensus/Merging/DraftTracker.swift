import MeshWire

/// The drafts of a leader: the one that it rehearses a merge with, and the one of its own that it serves.
///
/// A *draft* is a large branch as it stood at some time. Its transfer may take minutes, so it outlasts views and
/// outages, and neither side stops taking commands or other merges for it.
struct DraftTracker: Sendable {
    private(set) var incoming: MergePreparation?
    /// Since when the incoming one has been ready for its merge.
    private var completeAt: Instant?
    private var outgoing:
        (branch: Message.Branch, winner: ProcessID, noticedAt: Instant?, madeAt: Instant)?

    var servedBranch: Message.Branch? { outgoing?.branch }

    func deadline(_ context: Context) -> Instant { incoming?.deadline(context) ?? .distantFuture }

    /// Returns the process whose branch can be merged now.
    func prepared(_ context: Context) -> ProcessID? {
        incoming?.isComplete(context) == true ? incoming?.source : nil
    }

    /// Returns whether a negotiation with a process would only repeat a transfer that is under way.
    func isTransferring(with process: ProcessID, _ context: Context) -> Bool {
        incoming?.source == process && prepared(context) == nil
            || outgoing?.winner == process
                && outgoing?.noticedAt.map { context.now - $0 < Timeout.stalledPreparation } == true
    }

    /// Returns whether another draft may take the place of the incoming one.
    func hasSpace(now: Instant) -> Bool {
        completeAt != nil
            || incoming.map { now - $0.progressAt > Timeout.stalledPreparation } ?? true
    }

    mutating func start(_ preparation: MergePreparation) {
        incoming = preparation
        completeAt = nil
        // The former winner has lost, and the draft that it was sent must not delay this merge.
        if outgoing?.winner == preparation.source { outgoing = nil }
    }

    mutating func serve(_ branch: Message.Branch, to winner: ProcessID, now: Instant) {
        outgoing = (branch, winner, nil, now)
        cancel(from: winner)
    }

    mutating func cancel(from process: ProcessID) {
        if incoming?.source == process { incoming = nil }
    }

    mutating func recordNotice(of process: ProcessID, now: Instant) {
        if outgoing?.winner == process { outgoing?.noticedAt = now }
    }

    mutating func recordPreview(of process: ProcessID, isNear: Bool?, now: Instant) {
        incoming?.recordPreview(of: process, isNear: isNear, now: now)
    }

    mutating func receivePage(_ bytes: [UInt8], _ context: inout Context) {
        _ = incoming?.receivePage(bytes, &context)
    }

    mutating func tick(mayAppend: Bool, _ context: inout Context) {
        let now: Instant = context.now
        if let (_, winner, noticedAt, madeAt) = outgoing,
            now - (noticedAt ?? madeAt + Timeout.longestHandover) > Timeout.abandonedPreparation
                || context.view?.contains(winner) == true
        {
            outgoing = nil
        }
        guard let source = incoming?.source, let progressAt = incoming?.progressAt else { return }
        if completeAt == nil, prepared(context) != nil { completeAt = now }
        guard context.isLeading, context.view?.contains(source) == false,
            incoming?.isMalformed == false,
            now - min(progressAt, completeAt ?? now) < Timeout.abandonedPreparation
        else { return incoming = nil }
        incoming?.tick(mayAppend: mayAppend, &context)
    }
}
