import MeshConsensus
import MeshFaults
import MeshSimulator
import MeshWire

/// Tells one scenario; a subclass brings the processes and what their applications ask.
///
/// Statements are carried out in order. Time moves at `at`, at an `expect … within`, and while a
/// command's answer is waited for; after each step of the world the invariants of every simulation
/// and the scenario's own `never`s are checked.
class ScenarioRun<Process: ScenarioProcess> {
    typealias Step = World<Process>.Step

    /// How a command was answered.
    enum Answer {
        case ok(Position?)
        case refused(ScenarioRefusal)
        case value(String?, Position, isPrimary: Bool)
        /// The process is gone.
        case ended
    }

    /// Where a node's current process stands with the room.
    enum Presence {
        /// It was not asked to create or join.
        case outside
        case entered
        case left
    }

    let scenario: Scenario
    let cluster: SimulatedCluster<Process>
    let world: World<Process>
    var gate = ScenarioGate()
    /// The names of processes by their tags.
    var names: [UInt64: String] = [:]
    /// The processes that have run, by their names.
    private(set) var processes: [String: ProcessID] = [:]
    var history: ScenarioHistory
    var ledger: ScenarioLedger = ScenarioLedger()
    var bans: [ScenarioBan]
    var deadlines: ScenarioDeadlines = ScenarioDeadlines()
    var presence: [Presence]
    var discarded: [UInt64]
    var answers: [UInt64: Answer] = [:]
    var labels: [String: [(request: UInt64, issued: Instant)]] = [:]
    /// The time of the last `at`: what happened counts from here.
    var mark: Moment = Moment(time: .zero)
    /// When the last statement was done that did anything: `within` counts from here.
    private(set) var acted = Instant.zero
    private(set) var transcript: [String] = []
    /// The statement that is being carried out.
    private(set) var statement: Scenario.Statement = Scenario.Statement(
        id: -1,
        line: 1,
        text: "scenario",
        action: .after(.zero)
    )

    private var owners: [UInt64: Life] = [:]
    /// When the ranges of bans begin and end, the earliest last.
    private var samplingTimes: [Instant]
    private var lastRequest: UInt64 = 0
    /// Which time the innermost `repeat` runs its body, from 1.
    private(set) var round = 0
    private var lastApplied: [Life: Position] = [:]
    private var lastView: [Life: Epoch] = [:]
    private var lastRole: [Life: Role] = [:]
    /// The requests that a role answers.
    private var joining: [Life: UInt64] = [:]
    private var leaving: [Life: UInt64] = [:]

    init(_ scenario: Scenario, observer: ((TraceEvent) -> Void)?) {
        self.scenario = scenario
        cluster = SimulatedCluster(
            seed: scenario.seed,
            clocks: scenario.nodes.indices.map { scenario.clocks[$0] ?? VirtualClock() },
            disks: scenario.disks,
            clones: scenario.clones
        )
        world = cluster.world
        history = ScenarioHistory(nodes: scenario.nodes.count)
        let bans: [ScenarioBan] = ScenarioBan.all(in: scenario.body)
        self.bans = bans
        samplingTimes = bans.flatMap(\.samplingTimes).sorted(by: >)
        presence = Array(repeating: .outside, count: scenario.nodes.count)
        discarded = Array(repeating: 0, count: scenario.nodes.count)
        world.trace.observer = observer
    }

    // MARK: - What a subclass brings

    /// The process of a node's next incarnation.
    func makeProcess(_ life: Life, now: Instant) -> Process {
        preconditionFailure("a run brings its process")
    }

    /// Lets a node's application ask for something; the answer comes by ``answer(_:_:)``.
    func issue(
        _ verb: Scenario.Verb,
        on index: Int,
        request: UInt64
    ) throws(ScenarioFailure) {}

    /// Takes what a process told its application.
    func handle(_ event: Process.Event, of life: Life) throws(ScenarioFailure) {}

    /// The value under a key, as text.
    func value(_ key: String, of process: Process) -> String? { nil }

    /// Whether a fact about sessions holds of a process, and what is seen.
    func holds(_ fact: Scenario.Fact, of process: Process) -> Bool { false }
    func seen(_ fact: Scenario.Fact, of process: Process) -> String { "has no sessions" }

    /// Whether the session that a fact speaks of is there to be observed.
    func hasSubject(of fact: Scenario.Fact, in process: Process) -> Bool {
        if case .value = fact { true } else { false }
    }

    // MARK: - The run

    func run() -> ScenarioReport {
        var failure: ScenarioFailure?
        do {
            try begin()
            try tell(scenario.body)
            try finish()
        } catch {
            failure = error
            note(nil, "FAILED \(error)")
        }
        return ScenarioReport(
            name: scenario.name,
            failure: failure,
            transcript: transcript,
            traceHash: world.trace.digest,
            simulated: world.time - .zero,
            checks: ledger.checks.filter {
                $0.line != failure?.line || $0.statement != failure?.statement
            }
        )
    }

    private func begin() throws(ScenarioFailure) {
        gate.keepsNewest = scenario.forges
        world.gate = { [unowned self] bytes, from, to in permits(bytes, from: from, to: to) }
        try perform(.faults(scenario.links.flatMap { $0.faults(among: scenario.nodes.indices) }))
        for _ in scenario.nodes { cluster.addNode() }
        for index in scenario.nodes.indices where !scenario.down.contains(index) {
            try start(index)
        }
    }

    /// Watches the remaining ranges to their end, and judges what only the end can show.
    private func finish() throws(ScenarioFailure) {
        if let last = samplingTimes.first { try advance(to: last) }
        try ledger.passFaults()
        try passBans()
        guard
            scenario.transcript != nil
                || scenario.body.flattened.contains(where: \.action.isAssertion)
        else {
            throw ScenarioFailure(
                line: 1,
                statement: "scenario \(scenario.name)",
                reason: "the scenario checks nothing; add `expect`, `never` or `-> ok`",
                observations: 0
            )
        }
    }

    private func tell(_ statements: [Scenario.Statement]) throws(ScenarioFailure) {
        var isAfterAction: Bool = true
        for (index, statement) in statements.enumerated() {
            if isAfterAction { deadlines = ScenarioDeadlines(statements[index...], after: acted) }
            self.statement = statement
            try tell(statement)
            switch statement.action {
            case .expect, .never: isAfterAction = false
            case .at, .after, .command, .network, .repeated: isAfterAction = true
            }
        }
    }

    private func tell(_ told: Scenario.Statement) throws(ScenarioFailure) {
        switch told.action {
        case .at(let time): try move(to: .zero + time)
        case .after(let time): try move(to: mark.time + time)
        case .command(let who, let verb, let label, let pattern):
            note(nil, told.text)
            for index in nodes(who) { try command(verb, on: index, label, pattern) }
            acted = world.time
        case .network(let action):
            note(nil, told.text)
            try perform(action)
            try checkBans()
            acted = world.time
        case .expect(let who, let claims, let within):
            try expect(who, claims.map { $0.fact.numbered(round) }, within: within)
            note(nil, told.text)
        case .never:
            note(nil, told.text)
            let now: Moment = history.moment(at: world.time)
            for index in bans.indices where bans[index].statement.id == told.id {
                bans[index].reach(at: now)
            }
            try checkBans()
        case .repeated(let count, let every, let body):
            note(nil, told.text)
            let outer = round
            defer { round = outer }
            for number in 0..<count {
                round = number + 1
                let begin = world.time
                mark = history.moment(at: begin)
                try tell(body)
                if world.time < begin + every { try advance(to: begin + every) }
            }
            mark = history.moment(at: world.time)
            acted = world.time
        }
    }

    private func move(to time: Instant) throws(ScenarioFailure) {
        guard time >= world.time else {
            throw failure("that time has passed; the current time is \(Self.text(world.time))")
        }
        try advance(to: time)
        mark = history.moment(at: time)
        acted = time
    }

    // MARK: - Commands

    private func command(
        _ verb: Scenario.Verb,
        on index: Int,
        _ label: String?,
        _ pattern: Scenario.AnswerPattern?
    ) throws(ScenarioFailure) {
        guard world.nodes[index].process != nil else {
            throw failure("\(scenario.nodes[index]) is not running")
        }
        let request = takeRequest()
        let life = life(index)
        owners[request] = life
        switch verb {
        case .create, .join:
            joining[life] = request
            presence[index] = .entered
        case .leave: leaving[life] = request
        default: break
        }
        if let label { labels[label, default: []].append((request, world.time)) }
        try issue(verb.numbered(round), on: index, request: request)
        guard let pattern else { return }
        switch pattern {
        case .unanswered(let time): try advance(to: world.time + time)
        case .ok(_, let limit), .refused(_, let limit), .value(_, _, let limit):
            _ = try wait(until: world.time + limit) { answers[request] != nil }
        }
        guard matches(answers[request], pattern) else {
            throw failure("\(name(life)): \(text(answers[request]))")
        }
        try ledger.pass(statement, on: Evidence(count: 1), otherwise: "no command was issued")
    }

    func takeRequest() -> UInt64 {
        lastRequest += 1
        return lastRequest
    }

    /// Notes how a request was answered.
    func answer(_ request: UInt64, _ answer: Answer) {
        guard answers[request] == nil, let life = owners[request] else { return }
        answers[request] = answer
        note(life.node, "-> \(text(answer))")
    }

    func matches(_ answer: Answer?, _ pattern: Scenario.AnswerPattern) -> Bool {
        switch (pattern, answer) {
        case (.unanswered, nil): true
        case (.ok(let position, _), .ok(let found)?):
            position == nil || found.map(text) == position
        case (.refused(let reason, _), .refused(let found)?): reason.map(found.matches) ?? true
        case (.value(let value, let isPrimary, _), .value(let found, _, let wasPrimary)?):
            value == found && (isPrimary == nil || isPrimary == wasPrimary)
        default: false
        }
    }

    func text(_ answer: Answer?) -> String {
        switch answer {
        case nil: "unanswered"
        case .ok(let position): "ok" + (position.map { " \(text($0))" } ?? "")
        case .refused(let refusal): "refused \(refusal.text)"
        case .value(let value, let position, let isPrimary):
            "value \(value ?? "none") \(isPrimary ? "primary" : "nonprimary") at \(text(position))"
        case .ended: "the process ended before it answered"
        }
    }

    // MARK: - Steps

    func advance(to time: Instant) throws(ScenarioFailure) {
        while try step(until: time) {}
    }

    /// Advances until the condition holds, and answers whether it does by `limit`.
    func wait(until limit: Instant, _ condition: () -> Bool) throws(ScenarioFailure) -> Bool {
        while !condition() {
            guard try step(until: limit) else { return condition() }
        }
        return true
    }

    /// Takes one step, or stops where a range begins or ends; returns `false` once at `limit`.
    private func step(until limit: Instant) throws(ScenarioFailure) -> Bool {
        let stop: Instant = min(limit, samplingTimes.last ?? limit)
        if let step = world.step(until: stop) {
            try take(step)
            return true
        }
        while samplingTimes.last == stop { samplingTimes.removeLast() }
        try checkBans()
        return stop < limit
    }

    /// Hands a step's events out and checks what must always hold.
    func take(_ step: Step) throws(ScenarioFailure) {
        guard let index = step.node, let process = world.nodes[index].process else { return }
        let life = life(index)
        // A process gets a new tag when it resumes a room from its disk.
        if names[process.process.tag] == nil {
            (names[process.process.tag], processes[name(life)]) = (name(life), process.process)
        }
        for event in step.events { try handle(event, of: life) }
        try look(at: process, of: life)
        try checkBans(after: index)
        guard let fired = gate.fired else { return }
        gate.fired = nil
        try apply(fired.action, number: fired.fault)
        try checkBans()
    }

    private func look(at process: Process, of life: Life) throws(ScenarioFailure) {
        let applied = process.applied
        let isNew = lastApplied[life] != applied
        lastApplied[life] = applied
        if let view = process.view, view.contains(process.process),
            lastView[life] != view.epoch
        {
            lastView[life] = view.epoch
            history.record(view, on: life.node, at: world.time)
            note(life.node, text(view))
        }
        if let role = process.role, lastRole[life] != role {
            lastRole[life] = role
            note(life.node, "role \(role)")
            settle(role, of: life)
        }
        guard let seen = process.observation(of: life, hashingState: isNew) else { return }
        do {
            try Bounds().check(life, spins: world.nodes[life.node].spins)
            try cluster.check(seen)
        } catch {
            throw failure("\(error)")
        }
    }

    /// Answers the requests that a role is the answer to.
    private func settle(_ role: Role, of life: Life) {
        switch role {
        case .member, .leader:
            if let request = joining.removeValue(forKey: life) { answer(request, .ok(nil)) }
        case .left:
            if let request = leaving.removeValue(forKey: life) { answer(request, .ok(nil)) }
            if let request = joining.removeValue(forKey: life) {
                answer(request, .refused(ScenarioRefusal(reason: .left)))
            }
        case .joining, .suspended: break
        }
    }

    // MARK: - Lives

    func start(_ index: Int) throws(ScenarioFailure) {
        presence[index] = .outside
        try take(cluster.start(index, makeProcess))
    }

    func crash(_ index: Int) {
        let ended = life(index)
        // order: a request is answered the same in any
        for (request, life) in owners where life == ended && answers[request] == nil {
            answers[request] = .ended
        }
        world.crash(index)
    }

    func life(_ index: Int) -> Life { cluster.life(index) }

    /// `B`, or `B#2` for its second process.
    func name(_ life: Life) -> String {
        let node = scenario.nodes[life.node]
        return life.incarnation <= 1 ? node : "\(node)#\(life.incarnation)"
    }

    // MARK: - Texts

    func failure(_ reason: String, observations: Int = 1) -> ScenarioFailure {
        ScenarioFailure(
            line: statement.line,
            statement: statement.text,
            reason: reason,
            observations: observations
        )
    }

    /// Adds a line to the transcript: the time, the process, what it did.
    func note(_ node: Int?, _ text: String) {
        let place = node.map { name(life($0)) } ?? ">"
        transcript.append("\(Self.text(world.time))  \(place)  \(text)")
    }

    /// Milliseconds with three digits behind the point.
    static func text(_ time: Instant) -> String {
        let microseconds = time.nanoseconds / 1000
        let fraction = String(microseconds % 1000)
        return "\(microseconds / 1000).\(String(repeating: "0", count: 3 - fraction.count))"
            + "\(fraction)ms"
    }
}
