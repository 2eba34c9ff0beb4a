import MeshConsensus
import MeshWire

/// Checks that a process steps aside as soon as a write to its disk has taken too long.
struct HangDetection {
    static let invariant: String = "a process halts when a write to its disk hangs"

    /// What the checker sees of a process that is in a room.
    struct Status {
        let isHalted: Bool
        /// How often the process has noticed that it was paused.
        let pauses: Int
    }

    private static let limit: Duration = StorageWrite.timeout + .milliseconds(100)

    /// The write in flight, and since when the process has waited for it without a pause.
    private var pending: (id: UInt64, since: Instant, pauses: Int)?

    mutating func noteStart(ofWrite id: UInt64, _ status: Status?, now: Instant) {
        pending = status.map { (id, now, $0.pauses) }
    }

    mutating func noteEnd(ofWrite id: UInt64) {
        if pending?.id == id { pending = nil }
    }

    /// Call this after the process has run its timers; `status` is `nil` outside a room.
    mutating func check(_ life: Life, _ status: Status?, now: Instant) throws(Violation) {
        guard let write = pending else { return }
        guard let status, status.pauses == write.pauses else {
            return noteStart(ofWrite: write.id, status, now: now)
        }
        guard !status.isHalted, now - write.since > Self.limit else { return }
        throw Violation(Self.invariant, "\(life) has waited \(now - write.since) for a write")
    }
}
