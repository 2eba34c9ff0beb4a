import MeshNet
import Synchronization

/// Counts the elements that a slow reader has lost, and warns on standard error when it first reads past some.
final class SkipCounter: Sendable {
    private let skipped: Atomic<Int> = Atomic(0)
    private let hasWarned: Atomic<Bool> = Atomic(false)

    var count: Int { skipped.load(ordering: .relaxed) }

    func skip() { skipped.add(1, ordering: .relaxed) }

    /// Call it when the reader asks for an element; a sequence that nobody reads deserves no warning.
    func warnOnce(of element: Any.Type, capacity: Int) {
        guard count > 0, !hasWarned.exchange(true, ordering: .relaxed) else { return }
        StandardError.write(
            line:
                "huddle: warning: a reader of \(element) was more than \(capacity) elements behind, and has "
                + "missed \(count); see the sequence's 'skippedCount'"
        )
    }
}
