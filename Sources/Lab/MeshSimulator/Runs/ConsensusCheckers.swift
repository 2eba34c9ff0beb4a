import MeshWire

/// The invariants of what a process shows, checked whenever that changed, in one place.
package struct ConsensusCheckers {
    var epochs = EpochUniqueness()
    var monotonicity = Monotonicity()
    var prefix = AgreedPrefix()

    package init() {}

    /// Checks what one process shows after a step.
    package mutating func check(_ seen: Observation) throws(Violation) {
        try epochs.check(seen)
        try monotonicity.check(seen)
        try prefix.check(seen)
    }
}
