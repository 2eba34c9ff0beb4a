import MeshWire

/// One fact of a `never`, with the time during which it is watched.
///
/// A range is watched in full, wherever the statement stands. Without one, the ban lasts from the
/// statement to the end of the run.
struct ScenarioBan {
    let statement: Scenario.Statement
    let who: Scenario.Who
    let fact: Scenario.Fact
    let range: ClosedRange<Instant>?
    var evidence: Evidence
    /// Views, events and merges count from here.
    private(set) var since: Moment
    private var isReached: Bool = false

    /// Returns the bans of all `never` statements, including those in loops.
    static func all(in statements: [Scenario.Statement]) -> [ScenarioBan] {
        statements.flattened.flatMap { statement -> [ScenarioBan] in
            guard case .never(let who, let claims) = statement.action else { return [] }
            return claims.map { ScenarioBan(statement, who, $0) }
        }
    }

    private init(_ statement: Scenario.Statement, _ who: Scenario.Who, _ claim: Scenario.Claim) {
        self.statement = statement
        self.who = who
        fact = claim.fact
        range = claim.range
        evidence = claim.fact.emptyEvidence(about: who)
        since = Moment(time: claim.range?.lowerBound ?? .zero)
    }

    /// When all nodes must be read, because no node may take a step within a short range.
    var samplingTimes: [Instant] {
        range.map { [min($0.lowerBound + .nanoseconds(1), $0.upperBound), $0.upperBound] } ?? []
    }

    /// Notes that the run has come to the statement.
    mutating func reach(at now: Moment) {
        guard !isReached else { return }
        isReached = true
        if range == nil || range?.lowerBound == now.time { since = now }
    }

    /// Whether the fact is forbidden at `time`.
    ///
    /// At the first instant of a range, the statements before the `never` are exempt.
    func applies(at time: Instant) -> Bool {
        guard let range else { return isReached }
        return range.contains(time) && (isReached || time > range.lowerBound)
    }
}
