import MeshConsensus

/// The counters that a scenario can ask for, by name.
enum ScenarioCounters {
    /// Every field of the statistics of consensus, ``discarded`` and ``overflowed``.
    static let names: [String] =
        Mirror(reflecting: ConsensusStatistics()).children.compactMap(\.label) + [
            discarded, overflowed,
        ]

    /// Entries that a process gave up because its branch lost; counted by the run.
    static let discarded = "discarded"
    /// A node's datagrams that a link's queue or policer dropped; counted by the network.
    static let overflowed: String = "overflowed"

    /// Returns the field of this name, or `nil` if there is none.
    static func value(_ name: String, of statistics: ConsensusStatistics) -> UInt64? {
        (Mirror(reflecting: statistics).descendant(name) as? Int).map { UInt64(clamping: $0) }
    }
}
