import MeshWire

/// Keeps commands that were pending during an absence from running twice.
///
/// A room keeps the results of a limited number of absent processes. A process whose results it has
/// dropped cannot tell whether its pending commands ran, so it must not retry them.
struct RetryGuard: Sendable {
    /// The newest sequence number that was pending during an absence, until the new view commits.
    private var newestPending: UInt64?
    /// Whether a merge has ended that absence; it brings this side's results, except those of final commands.
    private var followsMerge: Bool = false
    /// How many processes had left the room when the oldest pending command was submitted.
    private var departuresBefore: Int = 0

    /// Records that a command was submitted while no other was pending.
    mutating func didBecomeBusy(_ context: Context) {
        departuresBefore = context.log.replica.tombstones.count
    }

    /// Records the pending commands if this process may have been left out of an earlier view.
    mutating func didInstallView(newestPending sequence: UInt64?, _ context: Context) {
        let parents: [Epoch] = context.view?.parents ?? []
        if let applied = context.log.replica.view, applied.contains(context.me),
            parents.contains(applied.epoch), applied.primary || parents.count == 1
        {
            return
        }
        newestPending = sequence
        followsMerge = sequence != nil && (followsMerge || parents.count > 1)
    }

    /// Whether retries must wait, because entries that are not applied yet may drop the results.
    func blocksRetries(_ context: Context) -> Bool {
        newestPending != nil && !context.log.isViewCommitted && isNearLimit(context)
    }

    /// Returns the newest sequence number whose result may be lost, once the view has committed.
    mutating func takeForgotten(_ context: Context) -> (newest: UInt64, isFinalOnly: Bool)? {
        guard context.log.isViewCommitted, let sequence = newestPending.take() else { return nil }
        let hasResults: Bool = context.log.replica.origins.record(of: Origin(context.me)) != nil
        guard exchange(&followsMerge, with: false) || !hasResults else { return nil }
        // Otherwise the results are missing because no command of this process has run.
        return isNearLimit(context) ? (sequence, hasResults) : nil
    }

    /// Whether the room may have held enough results to drop some while the commands were pending.
    ///
    /// Processes that have left since took their results with them, so they count too. Half the limit
    /// leaves a margin for a count that was taken on another branch.
    private func isNearLimit(_ context: Context) -> Bool {
        let (replica, limits): (Replica, RetentionLimits) = (
            context.log.replica, context.log.retention
        )
        guard replica.tombstones.count < limits.tombstones else { return true }
        var count: Int =
            replica.origins.records.count + max(replica.tombstones.count - departuresBefore, 0)
        for entry in context.log.chain.entries.reversed() {
            guard entry.position.index > replica.applied.index else { break }
            if case .merge(let record) = entry.body { count += record.origins.count }
            count += 1
        }
        return count >= limits.absentOrigins / 2
    }
}
