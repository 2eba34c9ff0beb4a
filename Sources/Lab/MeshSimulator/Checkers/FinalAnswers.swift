import MeshConsensus
package import MeshWire

/// Final writes and reads are answered from the one history of the primary views.
///
/// With ``PrimaryChain``, which keeps that history whole, this makes them linearizable across partitions. It
/// holds until a side is made primary without a quorum.
package struct FinalAnswers: Sendable {
    package static let invariant: String =
        "a final answer comes from the primary views' history, and a refused write never runs"

    /// Whether an adoption or a disk that went back in time has ended the promise.
    package private(set) var isVoid: Bool = false
    /// The newest position that a final answer has named.
    private var latest: Position = .zero
    /// What ``latest`` was when each open read began.
    private var floors: [UInt64: Position] = [:]
    private var applied: Set<UInt64> = []
    private var refused: Set<UInt64> = []

    package init() {}

    package mutating func end() { isVoid = true }

    package mutating func begin(read request: UInt64) { floors[request] = latest }

    /// Takes the answer to a final write or read; `isCommitted` tells whether a primary view committed its position.
    package mutating func answer(
        _ request: UInt64,
        at position: Position,
        isCommitted: Bool
    ) throws(Violation) {
        let floor: Position = floors.removeValue(forKey: request) ?? .zero
        guard !isVoid else { return }
        guard isCommitted else {
            throw Violation(Self.invariant, "no primary view has committed \(position)")
        }
        guard position >= floor else {
            throw Violation(Self.invariant, "a read at \(position) misses \(floor)")
        }
        latest = max(latest, position)
    }

    /// A write was refused, and its origin was told that it will never take effect.
    package mutating func refuse(_ request: UInt64) throws(Violation) {
        refused.insert(request)
        try check(request)
    }

    /// A write took effect on any branch.
    package mutating func apply(_ request: UInt64) throws(Violation) {
        applied.insert(request)
        try check(request)
    }

    private func check(_ request: UInt64) throws(Violation) {
        guard refused.contains(request), applied.contains(request) else { return }
        throw Violation(Self.invariant, "request \(request) was refused, and has run")
    }
}
