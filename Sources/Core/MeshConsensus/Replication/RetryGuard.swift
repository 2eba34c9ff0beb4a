import MeshWire

/// Keeps commands that were pending during an absence from running twice.
///
/// A room keeps the results of a limited number of absent processes. A process whose results it has
/// dropped cannot tell whether its pending commands ran, so it must not retry them.
struct RetryGuard: Sendable {
    /// The newest sequence number that was pending during an absence, until the new view commits.
    private var newestPending: UInt64?

    /// Records the pending commands if this process may have been left out of an earlier view.
    mutating func didInstallView(newestPending sequence: UInt64?, _ context: Context) {
        if let applied = context.log.replica.view, applied.contains(context.me),
            context.view?.parents.contains(applied.epoch) == true
        {
            return
        }
        newestPending = sequence
    }

    /// Whether retries must wait, because entries that are not applied yet may drop the results.
    func blocksRetries(_ context: Context) -> Bool {
        newestPending != nil && !context.log.isViewCommitted && isNearLimit(context)
    }

    /// Returns the newest sequence number whose result may be lost, once the view has committed.
    mutating func takeForgotten(_ context: Context) -> UInt64? {
        guard context.log.isViewCommitted, let sequence = newestPending.take(),
            context.log.replica.origins.record(of: Origin(context.me)) == nil
        else { return nil }
        // Otherwise the results are missing because no command of this process has run.
        return isNearLimit(context) ? sequence : nil
    }

    /// Whether the room holds enough results to have dropped some.
    ///
    /// Half the limit leaves a margin for processes that have left since, and taken theirs with them.
    private func isNearLimit(_ context: Context) -> Bool {
        let replica: Replica = context.log.replica
        let unapplied: Int = Int(clamping: context.log.head - replica.applied.index)
        return replica.origins.records.count + unapplied >= context.log.retention.absentOrigins / 2
    }
}
