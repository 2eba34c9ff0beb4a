import MeshConsensus

/// Says which sides of a partition take writes.
///
/// Under both policies, every side can meet, send messages and files, and play. See <doc:ReplicatedState>.
public enum PartitionPolicy: Hashable, Sendable {
    /// Every write is mergeable: any side takes it, and a condition holds only on that side.
    ///
    /// When the sides meet again they merge, and what cannot be joined is in ``Room/conflicts``.
    case available
    /// Only the primary side takes writes and reads that are not local, so its answers are final.
    ///
    /// On any other side they wait three seconds for it, and then fail with ``HuddleError/Kind/suspended``,
    /// unless a write is marked as mergeable. With `survivor`, a side that has not been primary for that long
    /// takes all writes as mergeable.
    case majority(survivor: Duration?)

    /// The default: only the primary side takes writes.
    public static let majority = Self.majority(survivor: nil)

    init(_ policy: MeshConsensus.PartitionPolicy) {
        switch policy {
        case .available: self = .available
        case .majority(let survivor): self = .majority(survivor: survivor)
        }
    }

    /// One stable word for programs.
    package var word: String {
        switch self {
        case .available: "available"
        case .majority: "majority"
        }
    }

    var inner: MeshConsensus.PartitionPolicy {
        switch self {
        case .available: .available
        case .majority(let survivor): .majority(survivor: survivor)
        }
    }
}
