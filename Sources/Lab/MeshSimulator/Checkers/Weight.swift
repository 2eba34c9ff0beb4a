package import MeshConsensus
import MeshWire

/// Whether the processes of a healed room have the votes for a primary view.
///
/// Only a process with a disk inherits its predecessor's vote, so after too many crashes only an adoption helps.
package struct Weight: Sendable {
    package let lacksQuorum: Bool

    /// Looks at the live core, all of it in reach of each other; `required` is what each must outweigh.
    package init(_ core: [(seen: Observation, required: [PrimaryConfiguration]?)]) {
        let voters: [UInt64] = core.map(\.seen.voter)
        let trusted: [UInt64] = core.filter { !$0.seen.isStale }.map(\.seen.voter)
        let required: [PrimaryConfiguration] = core.flatMap { $0.required ?? [] }
        let newest: Epoch = required.filter(\.isCommitted).map(\.epoch).max() ?? .zero
        lacksQuorum =
            required.isEmpty
            || !required.allSatisfy {
                $0.epoch < newest || $0.isOutweighed(by: trusted)
                    || $0.tags.allSatisfy(voters.contains)
            }
    }
}
