package import MeshConsensus
import MeshWire

/// Whether a healed room that follows the majority can go on at all (`30-consensus.md` §13, recoverable).
///
/// Only a process with a disk inherits the word of the one before it, so where too many crashed, restarted or not,
/// nothing but a person's word helps. Legal is what this says, and no more.
package struct Weight: Sendable {
    /// Whether no component of the live processes could form a view.
    package let isLost: Bool
    /// Whether the live processes are too few, even if none of them has noticed yet.
    let lacksQuorum: Bool

    /// Looks at the live core, all of it in reach of each other.
    ///
    /// `required` is what a view of each must outweigh; `nil` for one that has none to go on from.
    package init(_ core: [(seen: Observation, required: [PrimaryConfiguration]?)]) {
        // Where anybody leads, or goes on without the weight, nothing is lost.
        let isGoingOn = core.contains { $0.seen.role == .leader || $0.seen.view?.forced == true }
        let isMajority = core.contains { $0.seen.role == .suspended }
        func isMet(_ required: PrimaryConfiguration, by processes: [Observation]) -> Bool {
            required.isOutweighed(by: processes.filter { !$0.isStale }.map(\.voter))
                || required.tags.allSatisfy(processes.map(\.voter).contains)
        }
        let sound = core.filter { _, required in
            required.map { $0.allSatisfy { isMet($0, by: core.map(\.seen)) } } ?? false
        }
        let voters = sound.map(\.seen)
        let required = sound.compactMap(\.required).flatMap(\.self)
        let newest = required.filter(\.isCommitted).map(\.epoch).max() ?? .zero
        lacksQuorum =
            voters.isEmpty
            || !required.allSatisfy { $0.epoch < newest || isMet($0, by: voters) }
        isLost = isMajority && !isGoingOn && lacksQuorum
    }
}
