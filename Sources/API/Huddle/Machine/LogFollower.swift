import MeshSession
import MeshWire

/// Keeps a replica at the end of its log, through snapshots and merges.
struct LogFollower<State: ReplicableState> {
    private let store: ReplicaStore<State>
    private var previous: LogMachine?
    /// The reversals of this branch.
    ///
    /// They wait for the primary side, because another merge applies their commands again.
    private var unannounced: [ReversalLedger.Entry] = []

    init(_ store: ReplicaStore<State>) { self.store = store }

    /// Returns the results of the new commands, and whether the state was rebuilt, which voids earlier results.
    mutating func follow(
        _ log: OrderedLog,
        isPrimary: Bool
    ) throws(HuddleError) -> (effects: StateReplica<State>.Effects, isRebuilt: Bool) {
        guard let machine = log.machine else {
            throw log.isUnused ? .participationEnded : .otherMachine(nil)
        }
        let mark: LogMark = store.replica.mark
        let hasNewSnapshot: Bool = machine.savedAt != previous?.savedAt
        // Every log continues the empty one, although it may begin with another state.
        let isRebuilt: Bool =
            log.entries(after: mark) == nil
            || machine.snapshot.version != previous?.snapshot.version
            || mark == .start && hasNewSnapshot
        var effects = StateReplica<State>.Effects()
        if isRebuilt {
            var replica = try StateReplica<State>(restoring: machine.snapshot)
            unannounced = replica.ledger.entries
            effects = try replica.advance(in: log)
            store.replace(with: replica)
        } else {
            if mark != log.head { effects = try store.advance(in: log) }
            if hasNewSnapshot { try compare(with: machine.snapshot, in: log) }
        }
        unannounced += effects.reversals
        for loss in machine.losses where isRebuilt || previous?.losses.contains(loss) != true {
            unannounced.append(.loss(of: loss.count, id: Revision(loss.merge).description))
        }
        if isPrimary {
            for entry in exchange(&unannounced, with: []) { store.announce(entry) }
        }
        previous = machine
        return (effects, isRebuilt)
    }

    /// Checks that a late joiner would get this replica's state.
    private func compare(with snapshot: MachineSnapshot, in log: OrderedLog) throws(HuddleError) {
        var joiner = try StateReplica<State>(restoring: snapshot)
        _ = try joiner.advance(in: log)
        guard joiner.agrees(with: store.replica) else { throw .diverged }
        store.adoptLedger(of: joiner)
    }
}
