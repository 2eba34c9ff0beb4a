import MeshWire

/// Watches the time limits of consecutive expectations, which all count from one action.
///
/// While the run waits for one of them, the limit of a later one can pass. That one must have held by then.
struct ScenarioDeadlines {
    private struct Watch {
        let id: Int
        let who: Scenario.Who
        let claims: [Scenario.Claim]
        let deadline: Instant
    }

    /// The expectations that have not been seen to hold in time.
    private var unmet: [Watch] = []

    /// Watches nothing.
    init() {}

    /// Watches the expectations with a limit that precede the next action in `statements`.
    init(_ statements: ArraySlice<Scenario.Statement>, after action: Instant) {
        for statement in statements {
            if case .never = statement.action { continue }
            guard case .expect(let who, let claims, let limit) = statement.action else { break }
            guard limit > .zero else { continue }
            unmet.append(
                Watch(id: statement.id, who: who, claims: claims, deadline: action + limit)
            )
        }
    }

    /// Records which expectations hold now, within their limits.
    mutating func observe(at now: Instant, holds: (Scenario.Who, [Scenario.Claim]) -> Bool) {
        unmet.removeAll { now <= $0.deadline && holds($0.who, $0.claims) }
    }

    /// Returns the deadline of a statement if it has passed without the expectation holding.
    func missedDeadline(of statement: Scenario.Statement, at now: Instant) -> Instant? {
        unmet.first { $0.id == statement.id && $0.deadline < now }?.deadline
    }
}
