import MeshConsensus
package import MeshWire

/// What a node has learned about the end of its stay in a room; it holds until the next stay begins.
package struct ExitCause: Sendable {
    /// The member that has asked this node to leave for good.
    package internal(set) var dismissedBy: NodeID?
    /// Whether no member has confirmed the departure, so that the others may lack this node's writes.
    package internal(set) var isUnconfirmed: Bool = false
    /// When a peer last accepted another process with this node's key.
    var replacedAt: Instant?

    /// Why the room has not taken this node, if no member gave a reason.
    var admissionFailure: AdmissionFailure { replacedAt == nil ? .notAdmitted : .duplicateIdentity }

    /// Returns why consensus has ended; `owner` is the node that let this one in as its program.
    func exit(for reason: LeaveReason, owner: NodeID?, now: Instant) -> RoomExit {
        // A program that its own node dismisses goes with that node; it has not been removed.
        if let dismissedBy, dismissedBy != owner { return .evicted }
        guard reason == .kicked else { return .leaving }
        guard let replacedAt, now - replacedAt < Limits.grace else { return .removed }
        return .duplicateIdentity
    }
}
