/// How much of its past a process remembers, and in what parts it handles a large state.
///
/// All members of a room use the same values. Simulations lower them, so that a run of a few seconds
/// forgets as much as a room does in months. No value may exceed its default, which decoders enforce.
package struct RetentionLimits: Hashable, Sendable {
    /// The newest views that a history keeps.
    package var views: Int = 1024
    /// The newest views that a merge offer names.
    package var offeredViews: Int = 128
    /// The absent nodes whose last shared views are kept, however old they are.
    package var absences: Int = 64
    /// The earlier states that are kept as bases for merges.
    package var checkpoints: Int = 8
    /// The processes that are remembered as lost without leaving.
    package var lostProcesses: Int = 256
    /// The processes that are remembered as having left.
    package var tombstones: Int = 10_000
    /// The commands of a losing branch whose outcomes a merge reports.
    package var mergedCommands: Int = 65_535
    /// The absent processes whose results are kept, so that their retries do not run twice.
    package var absentOrigins: Int = 256

    /// The absent processes that are listed as members; the longest absent goes first.
    package var absentMembers: Int = 64
    /// The participants of a session whose removal is remembered.
    package var kicked: Int = 64
    /// The entries of a session's ordered log.
    package var logEntries: Int = 1024
    /// The log entries whose events are kept for observers.
    package var recentEntries: Int = 1024

    /// The certificates beyond which a member admits nobody.
    package var certificates: Int = 1024
    /// The departures that the roster keeps for the copies that have missed them.
    package var departures: Int = 64
    /// The unused temporary keys that the roster keeps.
    package var temporaryKeys: Int = 64

    /// The participants that have left within the grace period, whose last messages are still accepted.
    package var departedSenders: Int = 1024
    /// The participants of a session that were dropped, and are told of their gap when they return.
    package var droppedParticipants: Int = 256

    /// The bytes above which a page of values is split.
    package var pageBytes: Int = 2048
    /// The pages that a download waits for at a time.
    package var requestedPages: Int = 128
    /// The bytes of pages that accompany one write to the disk.
    package var storedPageBytes: Int = 256 << 10
    /// The bytes of entries between two snapshots on the disk, unless the state is larger.
    package var snapshotSpacing: Int = 256 << 10
    /// The keys that one step of a merge handles.
    package var mergeStepKeys: Int = 2048
    /// The bytes of values that a merge entry carries itself; more become pages.
    package var patchBytes: Int = 16 << 10
    /// The bytes that may travel while a view changes; more are moved before, in the background.
    package var bulkBytes: Int = 64 << 10

    /// The limits of a real room.
    package static let standard: RetentionLimits = RetentionLimits()

    /// Each limit with its name in simulation scripts.
    package static var named: [(name: String, path: WritableKeyPath<RetentionLimits, Int>)] {
        [
            ("views", \.views), ("offered", \.offeredViews), ("absences", \.absences),
            ("checkpoints", \.checkpoints), ("lost", \.lostProcesses),
            ("tombstones", \.tombstones), ("commands", \.mergedCommands),
            ("origins", \.absentOrigins), ("members", \.absentMembers),
            ("kicked", \.kicked), ("entries", \.logEntries), ("events", \.recentEntries),
            ("certificates", \.certificates), ("departures", \.departures),
            ("guests", \.temporaryKeys), ("senders", \.departedSenders),
            ("dropped", \.droppedParticipants), ("page", \.pageBytes),
            ("requested", \.requestedPages), ("stored", \.storedPageBytes),
            ("spacing", \.snapshotSpacing), ("step", \.mergeStepKeys), ("patch", \.patchBytes),
            ("bulk", \.bulkBytes),
        ]
    }
}
