import Dispatch
import Synchronization

/// Positions in an item that somebody wants to hear of.
struct TimeMarks: Sendable {
    private enum Kind { case every(Int64), at([Int64]) }
    private let kind: Kind

    /// The multiples of a length, and every jump, start and stop.
    init(every length: Int64) {
        kind = .every(length)
    }

    /// These.
    init(at times: [Int64]) {
        kind = .at(times.sorted())
    }

    /// Whether jumps, starts and stops count too.
    var includesChanges: Bool {
        if case .every = kind { true } else { false }
    }

    /// The first mark behind a position.
    func next(after position: Int64) -> Int64? {
        switch kind {
        case .every(let length): (position / length + 1) * length
        case .at(let times): times.first { $0 > position }
        }
    }
}

/// What a program holds of an observer.
final class TimeObserver: Sendable {
    private let task: Task<Void, Never>

    init(_ task: Task<Void, Never>) {
        self.task = task
    }

    func cancel() { task.cancel() }
}

extension PlayerCore {
    /// Looks this often at a player whose time does something unexpected.
    private static let look = 0.1

    /// Calls `block` on a queue for each of the marks, until the observer is cancelled or the player is gone.
    func observe(
        _ marks: TimeMarks,
        _ queue: DispatchQueue,
        _ block: @escaping @Sendable (CMTime) -> Void
    ) -> TimeObserver {
        TimeObserver(
            Task { [weak self] in
                var last = self?.motion
                while !Task.isCancelled, let now = self?.motion, let before = last {
                    let next = marks.next(after: before.position)
                    let isJump = now.isElsewhere(than: before)
                    let hasRun = !isJump && (now.isRunning || before.isRunning)
                    let isPassed = hasRun && next.map { $0 <= now.position } ?? false
                    let isChanged = isJump || now.isRunning != before.isRunning
                    if isPassed || (isChanged && marks.includesChanges) {
                        queue.async { block(CMTime(itemTime: now.position)) }
                    }
                    last = now
                    var pause = Self.look
                    if now.isRunning, let next = marks.next(after: now.position) {
                        let ahead = Double(next - now.position) / 1e9 / Double(now.rate)
                        pause = min(pause, max(ahead, 0.001))
                    }
                    try? await Task.sleep(for: .seconds(pause))
                }
            }
        )
    }
}
