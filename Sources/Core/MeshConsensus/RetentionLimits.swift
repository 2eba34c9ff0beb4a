/// How much of its past a process remembers.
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

    /// The limits of a real room.
    package static let standard: RetentionLimits = RetentionLimits()

    /// Each limit with its name in simulation scripts.
    package static var named: [(name: String, path: WritableKeyPath<RetentionLimits, Int>)] {
        [
            ("views", \.views), ("offered", \.offeredViews), ("absences", \.absences),
            ("checkpoints", \.checkpoints), ("lost", \.lostProcesses),
            ("tombstones", \.tombstones), ("commands", \.mergedCommands),
        ]
    }
}
