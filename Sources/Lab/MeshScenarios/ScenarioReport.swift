package import MeshSimulator

/// How a scenario ended.
package struct ScenarioReport: Sendable {
    /// The scenario's name.
    package var name: String
    /// What did not hold, if anything.
    package var failure: ScenarioFailure?
    /// What happened, a line each.
    package var transcript: [String]
    /// The hash over everything that happened, down to the bytes of every datagram.
    package var traceHash: UInt64
    /// How much time passed in the world.
    package var simulated: Duration
    /// The statements that passed, in the order of the file.
    package var checks: [ScenarioCheck]
}

/// What a scenario says and what is not so.
package struct ScenarioFailure: Error, Hashable, Sendable, CustomStringConvertible {
    /// The line of the statement.
    package var line: Int
    /// The statement as it was written.
    package var statement: String
    /// What was seen instead.
    package var reason: String
    /// How many observations the failure rests on; zero if the statement observed nothing.
    package var observations: Int = 1

    /// The three in one text.
    package var description: String { "line \(line): `\(statement)`: \(reason)" }
}

extension Scenario {
    /// The recorded transcript as a check with one observation per line, if there is one.
    package var transcriptCheck: ScenarioCheck? {
        transcript.map { transcript in
            ScenarioCheck(
                line: source.count { $0 == "\n" } + 2,
                statement: "----",
                observations: transcript.split(separator: "\n").count {
                    !$0.allSatisfy(\.isWhitespace)
                }
            )
        }
    }

    /// Tells the scenario to the end or to the first thing that is not so.
    ///
    /// `observer` sees every event of the world.
    package func run(observer: ((TraceEvent) -> Void)? = nil) -> ScenarioReport {
        switch layer {
        case .consensus: ConsensusScenario(self, observer: observer).run()
        case .engine, .transport: EngineScenario(self, observer: observer).run()
        }
    }
}
