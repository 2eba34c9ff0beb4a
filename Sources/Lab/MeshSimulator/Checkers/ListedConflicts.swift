package import MeshSession

/// Checks that the room lists each value that a merge reported as a conflict.
///
/// Requires a workload that writes distinct values and acknowledges no conflict.
package struct ListedConflicts: Sendable {
    package static let invariant: String = "a value that loses a merge is listed"

    private var reported: [Life: Set<ValueContent>] = [:]

    package init() {}

    /// Records a conflict that was reported to `life`.
    package mutating func record(_ conflict: Conflict, at life: Life) {
        reported[life, default: []].formUnion(conflict.lost.compactMap(\.content))
    }

    /// Compares the conflicts reported to `life` with its final list.
    package func finish(_ list: ConflictList, at life: Life) throws(Violation) {
        let listed: [ValueContent] = list.conflicts.flatMap(\.lost).compactMap(\.content)
        let missing: Int = reported[life, default: []].subtracting(listed).count
        guard missing > 0 else { return }
        throw Violation(Self.invariant, "\(life) lacks \(missing)")
    }
}
