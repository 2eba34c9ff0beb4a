import MeshSession

/// Decides when a writer replaces the log's backlog with a snapshot.
enum SnapshotSchedule {
    private static let longestBacklog: Int = 1 << 20
    private static let usualBacklog: Int = 64 << 10
    private static let firstBacklog: Int = 2 << 10

    static func isDue(in view: LogView, for writer: UInt64) -> Bool {
        // Another side may lose a merge, which can replay only the commands that are still in its log.
        guard view.isPrimary, let snapshot = view.log.machine?.snapshot else { return false }
        // Early snapshots show a faulty `apply` soon. Later, their cost stays in proportion to that of the commands.
        let early: Int =
            firstBacklog + Int(min(snapshot.mark.count, 1024)) * OrderedLog.overheadBytes
        let usual: Int = max(min(early, usualBacklog), 2 * snapshot.bytes.count)
        let threshold: Int = min(usual, longestBacklog)
        var excess: Int = view.log.backlogBytes - threshold
        guard excess >= 0 else { return false }
        // It falls to the writer that crossed the threshold, and to all if that one does not act.
        guard excess < threshold / 4 else { return true }
        let crossing: LogRecord? = view.log.entries.last { record in
            excess -= OrderedLog.cost(record.payload)
            return excess < 0
        }
        return crossing?.stamp?.writer == writer
    }
}
