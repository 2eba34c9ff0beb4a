import MeshScenarios
import MeshSimulator
import Testing

/// A scenario's steps, and part of the message that they must produce.
struct ScenarioCase: CustomTestStringConvertible, Sendable {
    var steps: String
    var message: String
    var isEngine = false
    var policy: String?
    var testDescription: String { (isEngine ? "engine: " : "") + steps }

    init(_ steps: String, _ message: String = "", isEngine: Bool = false, policy: String? = nil) {
        (self.steps, self.message, self.isEngine, self.policy) = (steps, message, isEngine, policy)
    }

    /// A room of A, B and C, with `D` outside it; the steps begin on line 5.
    var text: String {
        let write = isEngine ? "A start s -> ok; A join s -> ok; A put s/k old" : "A put k old"
        return """
            scenario t
            seed 1  layer \(isEngine ? "engine" : "consensus")  nodes A B C D  \(policy.map { "policy \($0)" } ?? "")  link * delay 2ms
            at 0ms A create -> ok; at 50ms B,C join via A -> ok
            at 500ms \(write) as first -> ok; at 1s
            \(steps)
            """
    }

    func run() throws -> ScenarioReport { try Scenario(parsing: text).run() }
}

@Suite("A scenario passes only on evidence") struct EvidenceTests {
    static let facts = [
        "value k old", "value k none", "same-hash", "primaries <= 1", "counter <= 9", "views <= 9",
        "count discarded = 0", "count malformed = 0", "relay C none", "role member", "view",
    ]

    @Test("no fact holds of dead nodes", arguments: facts, ["all", "A,B"])
    func deadNodes(fact: String, who: String) throws {
        let report = try ScenarioCase("kill A,B,C,D; at +10ms expect \(who) \(fact)").run()
        #expect(report.failure?.line == 5)
        #expect(report.failure?.observations == 0)
    }

    @Test("a node that is not yet back in its room has neither a value nor none")
    func restartedNode() throws {
        let text = """
            scenario t
            seed 1  layer engine  nodes A B  disks A,B  link * delay 2ms
            at 0ms A create -> ok; at 50ms B join via A -> ok
            at 1s A start s -> ok; A join s -> ok; A put s/k old -> ok
            at 2s kill B; restart B; B join
            expect B value s/k none within 5s
            """
        #expect(try Scenario(parsing: text).run().failure?.line == 6)
    }

    @Test("a limit that passes while an earlier expectation waits still counts")
    func overlappingLimits() throws {
        let failover = "kill A; expect B,C view members B,C within 2s\n"
        let late = try ScenarioCase(failover + "expect B view members B,C within 10ms").run()
        #expect(late.failure?.line == 6)
        let early = try ScenarioCase(failover + "expect B value k old within 10ms").run()
        #expect(early.failure == nil)
    }

    static let unobserved: [ScenarioCase] = [
        .init("kill C; expect A,B,C same-hash", "C is not running"),
        .init("kill C; expect A,B,C primaries <= 1", "C is not running"),
        .init("kill B,C,D; expect all same-hash", "only one replica"),
        .init("expect D value k none", "D is not in a room"),
        .init("expect D counter <= 3", "D is not in a room"),
        .init("expect A relay D none", "D is not a peer"),
        .init("expect A views <= 0", "no time has passed"),
        .init("expect A views <= 0 within 1s", "no time has passed"),
        .init("at 2s expect A views <= 0 since 1h", "no time has passed"),
        .init("never view-change", "no time passed after it"),
        .init("never role suspended", "no time passed after it"),
        .init("kill A,B,C; never view-change; at 2s", "did not run"),
        .init("kill C; never B,C role suspended in 1s..2s", "C did not run"),
        .init("never D view-change; at 2s", "D did not run"),
        .init("pause C for 1s; never C view-change in 1100ms..1200ms", "C did not run"),
        .init("never conflicts none; at 2s", "lacked the room, session"),
        .init("pause B for 5s; B put k 1 as w; never answer w refused; at 2s", "got no answer"),
        .init("B put k 1 as w; kill B; never answer w refused; at 2s", "got no answer"),
        .init("kill A before INSTALL; at 2s", "A sent no INSTALL"),
        .init("pause A for 1s after HB to D; at 2s", "A sent no HB to D"),
        .init("kill A,D before HB; at 1100ms", "D sent no HB"),
        .init("drop INSTALL; at 2s", "no message was dropped"),
        .init("hold HB A->B; release; at 2s", "no message was held"),
        .init("drop HB; hold HB; at 1100ms", "no message was held"),
        .init("kill D; kill D", "no running node to kill"),
        .init("kill D; pause D for 1s", "no running node to pause"),
        .init("kill A,B,C,D; expect all conflicts none", "no node is running", isEngine: true),
        .init("expect D session s ended", "D is not in a room", isEngine: true),
        .init("expect A session t ended; A start t", "not have that session", isEngine: true),
        .init("expect A away t none; A start t", "not have that session", isEngine: true),
        .init("expect A lead t nobody; A start t", "not have that session", isEngine: true),
        .init("expect A value t/k none; A start t; A put t/k 1", "not have", isEngine: true),
        .init("kill A,B,C; never event message; at 2s", "did not run", isEngine: true),
    ]

    @Test("a statement that observed nothing fails", arguments: unobserved)
    func withoutEvidence(sample: ScenarioCase) throws {
        let failure = try #require(try sample.run().failure)
        #expect(failure.line == 5)
        #expect(failure.reason.hasPrefix("no evidence: "))
        #expect(failure.reason.contains(sample.message))
    }

    static let broken: [ScenarioCase] = [
        .init("kill A; never B,C view members B,C in 1s..60s", "members B,C"),
        .init("kill A; at 3s never B view-change in 1s..4s; at 4s", "installed 1"),
        .init("never value k old in 1000001us..1000002us; at 2s", "has old in k"),
        .init("never role left; C leave; at 2s", "C is left"),
        .init("never event left; C leave; at 2s", "[left]"),
        .init("never role left; C leave; at 2s", "C is left", isEngine: true),
        .init("never D view-change; D create; at 2s", "installed 1"),
        .init("D create; expect D views = 0", "installed 1"),
        .init(
            "never answer w refused; B cas k old 1 as w; at 2s B cas k old 2 as w; at 3s",
            "mismatch"
        ),
        .init("B put k 1 as w; expect B answer w unanswered for 1s", "ok"),
        .init("never primaries = 0; kill A,B,C", "primary are []"),
    ]

    @Test("a violation is noticed wherever it falls", arguments: broken)
    func violations(sample: ScenarioCase) throws {
        let failure = try #require(try sample.run().failure)
        #expect(failure.line == 5)
        #expect(!failure.reason.hasPrefix("no evidence"))
        #expect(failure.reason.contains(sample.message))
        #expect(failure.observations > 0)
    }

    static let sound: [ScenarioCase] = [
        .init("expect A,B,C same-hash, value k old"),
        .init("never view-change in 1.5s..2s"),
        .init("C leave -> ok; kill C; expect C event left"),
        .init("kill D; C leave -> ok; B leave -> ok; A leave -> ok; expect all role left"),
        .init("never A,B,C role suspended; at 1100ms kill C; at 2s"),
        .init(
            "kill B before INSTALL; kill A; expect C view members C within 3s",
            policy: "available"
        ),
        .init("pause B for 5s; B put k 1 as w; expect B answer w unanswered for 100ms"),
        .init("repeat 3; A put r@ 1 -> ok; expect A value r@ 1; done"),
        .init("A put k -9223372036854775808 -> ok; expect A value k -9223372036854775808"),
        .init("expect A count merges = 0, count equivocations = 0"),
        .init("A end s -> ok; expect A session s ended, value s/k none", isEngine: true),
        .init("A join t -> refused noSuchSession", isEngine: true),
    ]

    @Test("a statement with evidence passes", arguments: sound)
    func withEvidence(sample: ScenarioCase) throws {
        let report = try sample.run()
        #expect(report.failure == nil)
        #expect(report.checks.contains { $0.line == 5 })
    }

    @Test("each check counts its observations")
    func counts() throws {
        let steps = """
            expect A,B,C value k old, same-hash
            repeat 4; expect B role member; done
            never C view-change in 1s..3s
            kill D
            """
        let report = try ScenarioCase(steps).run()
        #expect(report.failure == nil)
        let counts = report.checks.map(\.observations)
        try #require(counts.count == 7)
        #expect(counts[...4] == [1, 2, 1, 6, 4])
        #expect(counts[5] > 20)
        #expect(counts[6] == 1)
        #expect(report.simulated == .seconds(3))
    }

    @Test("a scenario without a check fails, unless it has a transcript")
    func nothingChecked() throws {
        let text = "scenario t\nnodes A B\nA create\nat 1s kill B\n"
        #expect(
            try Scenario(parsing: text).run().failure?.reason.contains("checks nothing") == true
        )
        #expect(try Scenario(parsing: text + "----\n").run().failure == nil)
        let empty = try Scenario(parsing: "scenario t\nlayer engine\nnodes A\n----\n")
        #expect(empty.difference(from: empty.run().transcript)?.observations == 0)
    }
}
