import MeshWire

/// Limits what each node adds to the log: 5,000 commands or 8 MB a second, in bursts of half that.
struct CommandBudget: Sendable {
    /// When each node's commands so far are paid for; bounded by the view.
    private var paidAt: [NodeID: Instant] = [:]

    func allows(_ node: NodeID, now: Instant) -> Bool {
        paidAt[node] ?? now < now + Timeout.commandBurst
    }

    mutating func charge(_ command: Command, now: Instant) {
        let node: NodeID = command.origin.nodeID
        let cost: Duration = max(Timeout.commandCost, Timeout.byteCost * command.payload.count)
        paidAt[node] = max(paidAt[node] ?? now, now) + cost
    }
}
