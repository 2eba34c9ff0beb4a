import MeshWire

/// Limits what each node adds to the log: 5,000 signed commands, 50,000 batched ones or 40 MB a second.
///
/// A burst may have half of that.
struct CommandBudget: Sendable {
    /// When each node's commands so far are paid for; bounded by the view.
    private var paidAt: [NodeID: Instant] = [:]

    func allows(_ node: NodeID, now: Instant) -> Bool {
        paidAt[node] ?? now < now + Timeout.commandBurst
    }

    mutating func charge(_ command: Command, now: Instant) {
        let node: NodeID = command.origin.nodeID
        let least: Duration =
            command.proof == nil ? Timeout.commandCost : Timeout.batchedCommandCost
        let cost: Duration = max(least, Timeout.byteCost * command.payload.count)
        paidAt[node] = max(paidAt[node] ?? now, now) + cost
    }
}
