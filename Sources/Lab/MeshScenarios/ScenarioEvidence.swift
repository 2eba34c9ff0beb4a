/// The observations that one check rests on.
///
/// An observation is one reading of a node's state, one answer to a command, or one process or
/// message that a fault hit.
///
/// - `expect` reads running nodes. An event, merge or view change still counts after its node was
///   killed.
/// - `never` reads a node after a step, or when a range or a wait ends. The node must have been
///   told to create or join and must not be paused, and time must pass after the statement. `never
///   answer` needs a result that arrived.
/// - With `before` or `after`, `kill` and `pause` must hit each named node.
///
/// A node can be read only for what it has. Values, counters and hashes need a room, session facts
/// need that session, and `relay C` needs C in the view. `same-hash` needs two replicas, and
/// `views` needs time to have passed. A restarted node cannot show that a value is absent until it
/// has applied the log on its disk.
struct Evidence {
    /// The number of observations.
    private(set) var count: Int = 0
    /// One bit per node; a scenario has at most 64.
    private var observed: UInt64 = 0
    private let named: [Int]
    private let minimumNodes: Int

    /// Creates empty evidence that must come to cover each named node, and `minimumNodes` in all.
    init(about who: Scenario.Who = .all, minimumNodes: Int = 0) {
        if case .nodes(let nodes) = who { named = nodes } else { named = [] }
        self.minimumNodes = minimumNodes
    }

    /// Creates evidence that is not tied to particular nodes.
    init(count: Int) {
        self.init()
        self.count = count
    }

    /// Counts one observation, made on `node` if there is one.
    mutating func add(from node: Int? = nil) {
        count += 1
        if let node { observed |= 1 << UInt64(node) }
    }

    /// The named nodes without an observation.
    var missingNodes: [Int] { named.filter { observed & (1 << UInt64($0)) == 0 } }

    /// Whether a check that nothing contradicted may pass.
    var isSufficient: Bool {
        count > 0 && missingNodes.isEmpty && observed.nonzeroBitCount >= minimumNodes
    }
}

/// A statement that passed.
package struct ScenarioCheck: Hashable, Sendable {
    /// The line of the statement.
    package var line: Int
    /// The statement as it was written.
    package var statement: String
    /// How many observations it rests on, over all its facts and iterations.
    package var observations: Int
}

/// The verdicts of a run; every statement passes through ``pass(_:on:otherwise:)``, or not at all.
struct ScenarioLedger {
    /// A fault whose effect is judged when the run ends.
    private struct Fault {
        let statement: Scenario.Statement
        let failure: String
        var evidence: Evidence = Evidence()
    }

    private var passed: [Int: ScenarioCheck] = [:]
    private var faults: [Fault] = []
    /// The fault that all iterations of a statement share, by the statement's ID.
    private var sharedFaults: [Int: Int] = [:]

    /// The statements that passed, in the order of the file.
    var checks: [ScenarioCheck] {
        // order: sorted by statement
        passed.sorted { $0.key < $1.key }.map(\.value)
    }

    /// Passes a statement that nothing contradicted, or throws if it lacks evidence.
    mutating func pass(
        _ statement: Scenario.Statement,
        on evidence: Evidence,
        otherwise gap: @autoclosure () -> String
    ) throws(ScenarioFailure) {
        guard evidence.isSufficient else {
            throw ScenarioFailure(
                line: statement.line,
                statement: statement.text,
                reason: "no evidence: \(gap())",
                observations: evidence.count
            )
        }
        let first: ScenarioCheck = ScenarioCheck(
            line: statement.line,
            statement: statement.text,
            observations: 0
        )
        passed[statement.id, default: first].observations += evidence.count
    }

    /// Registers a fault that must hit something before the run ends, and returns its number.
    ///
    /// With `isShared`, one hit is enough for all iterations of the statement.
    mutating func expectFault(
        _ statement: Scenario.Statement,
        isShared: Bool,
        otherwise failure: String
    ) -> Int {
        if isShared, let known = sharedFaults[statement.id] { return known }
        if isShared { sharedFaults[statement.id] = faults.count }
        faults.append(Fault(statement: statement, failure: failure))
        return faults.count - 1
    }

    /// Counts a process or message that a fault hit.
    mutating func recordHit(of fault: Int) { faults[fault].evidence.add() }

    /// Judges the faults at the end of the run.
    mutating func passFaults() throws(ScenarioFailure) {
        for fault in faults {
            try pass(fault.statement, on: fault.evidence, otherwise: fault.failure)
        }
    }
}
