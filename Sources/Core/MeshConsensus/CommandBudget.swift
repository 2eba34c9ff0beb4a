import MeshWire

/// Limits what each node adds to the log: 5,000 commands or 8 MB a second, in bursts of half that.
struct CommandBudget: Sendable {
    private static let commandCost: Duration = .microseconds(200)
    private static let byteCost: Duration = .nanoseconds(125)
    private static let burst: Duration = .milliseconds(500)

    /// When each node's commands so far are paid for; bounded by the view.
    private var paidAt: [NodeID: Instant] = [:]

    func allows(_ node: NodeID, now: Instant) -> Bool {
        paidAt[node] ?? now < now + Self.burst
    }

    mutating func charge(_ command: Command, now: Instant) {
        let node: NodeID = command.origin.nodeID
        let cost: Duration = max(Self.commandCost, Self.byteCost * command.payload.count)
        paidAt[node] = max(paidAt[node] ?? now, now) + cost
    }
}
