import MeshWire

/// What one side of a merge remembers of its past.
///
/// The newest view that two histories share is their fork only if neither has forgotten a later one.
/// A history keeps that view for every absent node on record, so the risk lies with the other nodes.
struct BranchMemory {
    let history: Lineage
    let absences: Absences
    let members: [NodeID]

    /// Whether this side may have forgotten views of `other` that follow the newest shared one.
    func mayHaveForgottenFork(with other: BranchMemory) -> Bool {
        let shared: Epoch = history.newestCommon(with: other.history)?.epoch ?? .zero
        return absences.forgottenThrough >= max(shared.counter, 1)
            && lacksRecord(ofAnyOf: other.members)
            && other.history.views.contains {
                $0.epoch > shared && history.mayHaveForgotten($0.epoch)
            }
    }

    /// Whether one of these nodes is neither a member here nor on record as absent.
    func lacksRecord(ofAnyOf nodes: [NodeID]) -> Bool {
        nodes.contains { !absences.contains($0) && !members.contains($0) }
    }
}
