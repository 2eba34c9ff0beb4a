internal import MeshWire

/// When the same bytes leave again: at fixed times after they left first (`10-security.md` §5).
struct ResendTimer {
    private let offsets: [Duration]
    private let timeout: Duration
    private var first: Instant
    private var step = 0

    /// A timer of bytes that leave now.
    init(offsets: [Duration], timeout: Duration, now: Instant) {
        self.offsets = offsets
        self.timeout = timeout
        first = now
    }

    /// Returns a timer with the same end, which fires every `interval` after its last offset.
    func repeating(every interval: Duration) -> ResendTimer {
        let last: Duration = offsets.last ?? .zero
        let delays: [Duration] = sequence(first: interval) { $0 + interval }.prefix { $0 < timeout }
        return ResendTimer(
            offsets: offsets + delays.map { last + $0 },
            timeout: timeout - (delays.last ?? .zero),
            now: first
        )
    }

    /// When to send again; `nil` after the last time.
    var next: Instant? { step < offsets.count ? first + offsets[step] : nil }
    /// When no answer is expected any more.
    var end: Instant { first + (offsets.last ?? .zero) + timeout }
    /// When to look again.
    var deadline: Instant { next ?? end }

    /// Whether at most one sending is left, so that loss alone is an unlikely cause of the silence.
    var isLate: Bool { step >= offsets.count - 1 }

    /// Whether the bytes leave again now; counts the sending.
    mutating func fire(now: Instant) -> Bool {
        guard let next, next <= now else { return false }
        // After a pause of the driver one sending stands for all that were due.
        while step < offsets.count, first + offsets[step] <= now { step += 1 }
        return true
    }

    /// Starts anew with other bytes.
    mutating func restart(now: Instant) {
        first = now
        step = 0
    }
}
