import MeshConsensus
import MeshMessaging
import MeshSession
import MeshWire

/// A process's locks and ephemeral values, and its part in expiring those of others.
///
/// Each review compares what is wanted with the room's state, so a lost command or a merge needs no special case.
struct Leases: Sendable {
    /// What a review needs to know of consensus.
    struct Status {
        let process: ProcessID
        /// The view, if it is primary and takes commands.
        let primaryView: Epoch?
        let isLeader: Bool
        /// Whether the view takes commands, and those of the last review have been answered.
        let maySubmit: Bool
    }

    /// The most commands of one review, so that those of the application find space.
    private static let batchLimit: Int = 32

    var locks: LockClient = LockClient()
    var renewal: LeaseRenewal = LeaseRenewal()
    var values: EphemeralValues = EphemeralValues()
    /// The sequence number of the last command that a review has submitted.
    var lastSequence: UInt64 = 0
    private var expiry: LeaseExpiry = LeaseExpiry()
    /// The submitted commands that are still wanted, and when each may be repeated.
    private var submitted: [Correction: Instant] = [:]
    private var nextRetry: Instant?

    /// When the next read that renews the lease is due.
    var renewalDeadline: Instant? { locks.needsLease ? renewal.deadline : nil }

    var deadline: Instant? {
        earliest(earliest(locks.deadline, renewalDeadline), earliest(expiry.deadline, nextRetry))
    }

    /// Returns the events for the application, and the commands to submit now.
    mutating func review(
        _ room: RoomState,
        _ status: Status,
        adding others: [Correction],
        now: Instant
    ) -> LockClient.Review {
        renewal.enter(primaryView: status.primaryView)
        var review: LockClient.Review = locks.review(
            room,
            of: status.process,
            lease: renewal,
            now: now
        )
        if !locks.needsLease { renewal.forgetLateness() }
        let expired: [Correction] = expiry.review(room, now: now)
        let wanted: [Correction] =
            (status.isLeader ? expired : []) + review.corrections
            + values.review(room, of: status.process, more: status.maySubmit ? Self.batchLimit : 0)
            + others
        review.corrections = select(from: wanted, maySubmit: status.maySubmit, now: now)
        return review
    }

    private mutating func select(
        from wanted: [Correction],
        maySubmit: Bool,
        now: Instant
    ) -> [Correction] {
        let earlier: [Correction: Instant] = exchange(&submitted, with: [:])
        var selected: [Correction] = []
        nextRetry = nil
        for correction in wanted {
            if let retry = earlier[correction], retry > now {
                submitted[correction] = retry
            } else if maySubmit, selected.count < Self.batchLimit {
                submitted[correction] = now + LeaseTimes.retry
                selected.append(correction)
            }
            nextRetry = earliest(nextRetry, submitted[correction])
        }
        return selected
    }
}
