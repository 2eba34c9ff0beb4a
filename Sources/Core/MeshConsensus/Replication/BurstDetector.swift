import MeshWire

/// Tells whether a leader's next entry is likely to follow a commit at once, because the last one did.
///
/// Members that take turns are no burst: each of them waits for the commit of the other's entry.
struct BurstDetector: Sendable {
    private(set) var isActive: Bool = false
    private var head: UInt64 = 0
    private var origin: Origin?
    private var commit: UInt64 = 0
    private var committedAt: Instant = .distantPast

    mutating func update(_ context: Context) {
        if context.log.head != head {
            let latest: Origin? = context.log.chain[context.log.head]?.command?.origin
            isActive =
                commit < head || latest == origin && context.now < committedAt + Timeout.commitHold
            origin = latest
            head = context.log.head
        }
        if context.log.commit != commit { committedAt = context.now }
        commit = context.log.commit
    }
}
