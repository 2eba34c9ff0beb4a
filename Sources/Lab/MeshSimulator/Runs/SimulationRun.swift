import MeshConsensus
import MeshFaults
import MeshWire

/// One run: setup, a phase with faults, and a heal after which all must be one.
///
/// Subclasses bring the process and the workload; the phases, the faults and the invariants of
/// consensus are the same at every height.
package class SimulationRun<Process: MeshProcess> {
    typealias Step = World<Process>.Step

    private enum Action {
        case fault(FaultAction)
        case workload(Int)
    }

    let options: RunOptions
    /// The rule that the room follows.
    let policy: PartitionPolicy
    let swarm: Swarm
    /// What is simulated, as scripts name it.
    class var layer: SimulatedLayer { preconditionFailure("a run knows its layer") }
    /// What the last thing of the workload was, in words.
    var remark = ""
    let cluster: SimulatedCluster<Process>
    let world: World<Process>
    /// The chance of the workload.
    var draw: SeededGenerator
    var report: RunReport
    var writes = AcknowledgedWrites()
    var registers = RegisterHistory()
    private var ancestry: MergeAncestry = MergeAncestry()
    /// The commands that a merge gave up: a second copy on another branch goes with them.
    private var lost: [Origin: Set<UInt64>] = [:]
    /// The commands that a merge reported as superseded. The same holds for their duplicates.
    private var superseded: [Origin: Set<UInt64>] = [:]
    var reads = ReadFreshness()
    var history = ClientHistory()
    private var holders = Holders()
    private var primaries = PrimaryChain()
    var finals: FinalAnswers = FinalAnswers()

    private let chance: SeededGenerator
    private var played: [RunScript.Line] = []
    /// Whether nodes that are down come back when all is healed.
    private let returns: Bool
    private var agenda: Schedule<Action>
    /// The second of the world that is counted, and the steps of each node in it.
    private var second: Int64 = -1
    private var stepsInSecond: [Int] = []
    private var transfersBefore: [Int] = []
    private var countedIncarnations: [UInt32] = []
    /// What each node's process showed last: what did not change needs no check.
    private var lastMarks: [(incarnation: UInt32, marks: ConsensusMarks)?] = []
    private var epochsSeen: Set<Epoch> = []
    private var durableViews: Set<Epoch> = []
    /// Holds every write of a view with disks, as long as all nodes with disks come back.
    private static var allDisks: Life { Life(node: -1, incarnation: 0) }
    /// When a leader crashed, and of which epoch, until a write is accepted by the next.
    private(set) var leaderCrash: (time: Instant, epoch: Epoch)?

    /// When the room must stand and the faults begin.
    class var start: Instant { .zero + .seconds(3) }
    /// How long a heal may take.
    class var healLimit: Duration { .seconds(10) }
    /// How long the one view must hold after a heal.
    class var stability: Duration { .seconds(3) }
    /// The same in one run of 16, as long as the chapter asks (`30-consensus.md` §15, 26).
    class var longStability: Duration { .seconds(60) }

    /// How large the runs of this kind are.
    class var shape: Swarm.Shape { .small }
    /// How long the phase with faults lasts; `nil`: as the seed says.
    class func faultTime(_ options: RunOptions) -> Duration? { options.duration }
    /// When a run with faults ends at the earliest: until then the healed room must stay as it is.
    var end: Instant { .zero }
    /// The time between two things that one node's workload does.
    func pause(_ draw: inout SeededGenerator) -> Duration {
        draw.duration(in: .milliseconds(20)...(.milliseconds(400)))
    }

    /// Prepares the run of `options`; `observer` sees every event of the trace.
    init(_ options: RunOptions, observer: ((TraceEvent) -> Void)?) {
        self.options = options
        let generator = SeededGenerator(seed: options.seed)
        chance = generator.stream("run.workload")
        var heal = generator.stream("run.heal")
        policy = options.policy ?? Self.policy(generator.stream("run.policy"))
        swarm = Self.swarm(options)
        let isAbandoned: Bool = swarm.hasLastSurvivor && policy != .majority
        returns =
            options.script?.returns ?? (!isAbandoned && (heal.happens(0.5) || !swarm.disks.isEmpty))
        cluster = SimulatedCluster(seed: options.seed, clocks: swarm.clocks, disks: swarm.disks)
        cluster.servers = Set(swarm.servers)
        world = cluster.world
        world.trace.observer = observer
        agenda = Schedule(ties: generator.stream("run.ties"))
        draw = chance
        report = RunReport(seed: options.seed, nodes: swarm.nodes)
        report.classes = options.hasFaults ? swarm.classes : []
        world.keepsRecent = options.hasFaults && hasFloods
    }

    /// Runs to the end or to the first violation.
    package func run() -> RunReport {
        do {
            for _ in swarm.clocks { try start(cluster.addNode()) }
            try formRoom()
            try faultPhase()
            try healPhase()
        } catch {
            report.violation = error
        }
        var script = RunScript(
            layer: Self.layer,
            seed: options.seed,
            clocks: swarm.clocks,
            safety: swarm.safety,
            healed: options.hasFaults ? swarm.healed : LinkConditions(),
            returns: returns,
            planted: options.planted,
            lines: played
        )
        (script.policy, script.disks, script.retention) = (policy, swarm.disks, swarm.retention)
        script.servers = swarm.servers
        report.script = script
        report.traceHash = world.trace.digest
        report.events = world.trace.count
        report.simulated = world.time - .zero
        report.lastEvents = Array(world.trace.recent.suffix(30))
        report.figures.datagrams = world.delivered.datagrams
        report.figures.views = epochsSeen.count
        report.figures.writes = writes.count
        report.figures.discarded = writes.discardedCount
        return report
    }

    // MARK: - What a subclass brings

    /// The process of a node's next incarnation.
    func makeProcess(_ life: Life, now: Instant) -> Process {
        preconditionFailure("a run brings its process")
    }

    /// Makes the first room of all nodes, by ``start``.
    func formRoom() throws(Violation) {}

    /// Lets a new process on a node go back to the room.
    func rejoin(_ index: Int) throws(Violation) {}

    /// Lets a node leave the room gracefully.
    func leave(_ index: Int) throws(Violation) {}

    /// Takes what a process told its application.
    func handle(_ event: Process.Event, of life: Life) throws(Violation) {}

    /// Does one thing of the workload on a node.
    func work(_ index: Int) throws(Violation) {}

    /// Lets a person say that a component is the room from now on.
    func adoptPrimary(_ index: Int) throws(Violation) {}

    /// Lets one member remove another.
    func remove(_ index: Int, by author: Int) throws(Violation) {}

    /// Lets a node leave the room for good.
    func quit(_ index: Int) throws(Violation) {}

    /// Lets a member invite a node that is out of the room.
    func invite(_ index: Int, by author: Int) throws(Violation) {}

    /// Forgets what a life that is over waited for.
    func end(_ life: Life) {}

    /// Ends the faults that the workload itself causes.
    func heal() {}

    /// What is still missing besides one view and equal states; `nil` if nothing.
    func unfinished() -> String? { nil }

    /// What may outlast the time for healing, because a grace period ends it; `finish()` checks that it does.
    func awaitingGrace() -> String? { nil }

    /// When the last process that was asked to leave the room was out; `nil` while one is leaving.
    var lastLeave: Instant? { .zero }

    /// What the processes are at, for people who look into a run.
    var diagnosis: String { "" }

    /// Checks what only the end shows.
    func finish() throws(Violation) {}

    /// Compares what was promised with the state of a process that survived.
    func finish(_ survivor: Process) throws(Violation) {}

    // MARK: - Phases

    /// The rule that a seed's room follows: each half of the rooms.
    private static func policy(_ draw: consuming SeededGenerator) -> PartitionPolicy {
        switch draw.next() % 8 {
        case 0..<4: .available
        case 4: .majority(survivor: .seconds(5))
        default: .majority
        }
    }

    /// What happens to the run: drawn from the seed, or what a script says.
    private static func swarm(_ options: RunOptions) -> Swarm {
        var swarm = Swarm(
            seed: options.seed,
            nodes: options.nodes,
            start: start,
            duration: faultTime(options),
            shape: shape,
            only: options.classes
        )
        // A run is as its script would be, so that the script gives the same run.
        swarm.healed = swarm.healed.written
        for place in swarm.script.indices {
            switch swarm.script[place].action {
            case .conditions(let conditions):
                swarm.script[place].action = .conditions(conditions.written)
            case .link(let from, let to, let conditions):
                swarm.script[place].action = .link(from: from, to: to, conditions.written)
            default: break
            }
        }
        guard let script = options.script else { return swarm }
        swarm.nodes = script.clocks.count
        (swarm.clocks, swarm.disks, swarm.retention) = (
            script.clocks, script.disks, script.retention
        )
        swarm.servers = script.servers
        swarm.safety = script.safety
        swarm.healed = script.healed
        swarm.script = []
        swarm.classes = []
        return swarm
    }

    /// Whether datagrams must be kept, since they will be thrown at somebody again.
    private var hasFloods: Bool {
        let faults = swarm.script.map { RunScript.Line.fault($0) }
        return (faults + (options.script?.lines ?? [])).contains { line in
            if case .fault(let fault) = line, case .flood = fault.action { true } else { false }
        }
    }

    private func faultPhase() throws(Violation) {
        guard options.script == nil else { return try play(options.script?.lines ?? []) }
        var pauses = chance.stream("run.pauses")
        var ordinal: UInt64 = 0
        if options.hasFaults {
            for fault in swarm.script { agenda.plan(.fault(fault.action), at: fault.time) }
        }
        for index in 0..<swarm.nodes { agenda.plan(.workload(index), at: swarm.safety.lowerBound) }
        while let (time, action) = agenda.pop(until: swarm.safety.upperBound) {
            switch action {
            case .fault(let fault): try play(.fault(PlannedFault(time: time, action: fault)))
            case .workload(let node):
                ordinal += 1
                try play(.work(time: time, node: node, ordinal: ordinal, remark: ""))
                agenda.plan(.workload(node), at: time + pause(&pauses))
            }
        }
        try advance(to: swarm.safety.upperBound)
    }

    private func play(_ lines: [RunScript.Line]) throws(Violation) {
        for line in lines { try play(line) }
        try advance(to: swarm.safety.upperBound)
    }

    /// Does one thing and notes it.
    private func play(_ line: RunScript.Line) throws(Violation) {
        try advance(to: line.time)
        played.append(line)
        switch line {
        case .fault(let fault): try perform(fault.action)
        case .work(_, let node, let ordinal, _):
            // Chance of its own, so that the rest stays as it is when this is left out.
            draw = chance.stream("run.work", ordinal)
            remark = ""
            defer {
                played[played.count - 1] = .work(
                    time: line.time,
                    node: node,
                    ordinal: ordinal,
                    remark: remark
                )
            }
            try work(node)
        }
    }

    private func healPhase() throws(Violation) {
        world.note("heal all")
        heal()
        cluster.repair()
        if options.hasFaults { world.faults.setAll(swarm.healed) }
        // Nodes that are down come back in half of the runs; else they stay dead for ever.
        for index in 0..<swarm.nodes where world.nodes[index].process == nil && returns {
            try restart(index)
        }
        // A process that stands still is no part of a healed core; it goes on by itself.
        while world.nodes.contains(where: \.isPaused) {
            try advance(to: world.time + .milliseconds(20))
        }
        let healed = world.time
        try converge(since: healed)
        report.figures.heals.append(world.time - healed)
        // What was begun before the heal, such as taking in one who died meanwhile, comes to its end.
        let quiet: Instant = try awaitLeavers(since: healed)
        try advance(to: max(world.time, quiet + .milliseconds(500)))
        try converge(since: healed)
        try adoptIfLost()
        try checkStability()
        try finish()
        if let survivor = core().first?.life.node, let process = world.nodes[survivor].process {
            try finish(process)
        }
        try history.check()
        report.figures.operations = history.count
        report.figures.searches = history.searches.made
        report.figures.undecided = history.searches.undecided
    }

    /// Checks that the view of a converged core stays as it is.
    private func checkStability() throws(Violation) {
        let view: Epoch? = core().first?.view?.epoch
        let stability: Duration = options.seed % 16 == 0 ? Self.longStability : Self.stability
        try advance(to: max(end, world.time + stability))
        guard core().allSatisfy({ $0.view?.epoch == view }) else {
            throw Violation(Convergence.stability, "view \(view ?? .zero) was replaced")
        }
    }

    /// Returns when the heal and all leaves were over; until then, the view may change for a leaver.
    private func awaitLeavers(since healed: Instant) throws(Violation) -> Instant {
        while true {
            if let lastLeave { return max(lastLeave, healed) }
            guard world.time < healed + Self.healLimit else {
                throw Violation(Convergence.invariant, "a leave does not finish; \(diagnosis)")
            }
            try advance(to: world.time + .milliseconds(20))
        }
    }

    /// Lets a person make a `majority` room primary again, whose voters are gone for good.
    ///
    /// Any other room gets the same time, because one without disks may become primary by itself.
    private func adoptIfLost() throws(Violation) {
        guard let first = core().first, first.view?.primary == false else { return }
        if policy.isMajority {
            world.note("no component has the weight")
            try adoptPrimary(first.life.node)
        }
        try advance(to: world.time + .seconds(1))
        try converge(since: world.time, needsPrimary: policy.isMajority)
    }

    /// Waits until the live core is one room with nothing unfinished.
    private func converge(since healed: Instant, needsPrimary: Bool = false) throws(Violation) {
        func lackOfPrimary() -> String? {
            guard core().first?.view?.primary == false, needsPrimary || !weight.lacksQuorum else {
                return nil
            }
            return "the room has the votes, but is not primary"
        }
        let limit: Instant = healed + Self.healLimit
        while let obstacle = Convergence().obstacle(core()) ?? lackOfPrimary() ?? unfinished()
            ?? (world.time < limit ? awaitingGrace() : nil)
        {
            guard world.time < limit else {
                throw Violation(Convergence.invariant, "\(obstacle); \(diagnosis)")
            }
            try advance(to: world.time + .milliseconds(20))
        }
    }

    // MARK: - Steps

    /// Lets the world go on until `time`.
    ///
    /// Overridden by a run that wants this loop compiled for its own process: unspecialised, it
    /// spends more time in metadata than in the process.
    func advance(to time: Instant) throws(Violation) { try advanceInline(to: time) }

    /// Hands a step's events out and checks the invariants of the process that acted.
    func check(_ step: Step) throws(Violation) { try checkInline(step) }

    @inline(__always)
    final func advanceInline(to time: Instant) throws(Violation) {
        while let step = world.step(until: time) { try checkInline(step) }
    }

    @inline(__always)
    final func checkInline(_ step: Step) throws(Violation) {
        guard let index = step.node else { return }
        guard let process = world.nodes[index].process else { return end(life(index)) }
        let life = Life(node: index, incarnation: world.nodes[index].incarnation)
        try count(index)
        // What it holds now is noted before what it tells.
        let seen = observe(index, process, life)
        if let seen {
            if let view = seen.view, let before = seen.follows {
                for (epoch, parent) in seen.earlier { history.branches.note(epoch, after: parent) }
                history.branches.note(view.epoch, after: before)
            }
            holders.check(seen)
            try primaries.check(seen, history.branches)
            if seen.view?.forced == true || cluster.hasRolledBack { finals.end() }
            if let view = seen.view, view.isDurable { durableViews.insert(view.epoch) }
        }
        for event in step.events { try handle(event, of: life) }
        try Bounds().check(life, spins: world.nodes[index].spins)
        guard let seen else { return }
        if let view = seen.view, epochsSeen.insert(view.epoch).inserted {
            world.note("view \(view.epoch) of \(view.members.count) at \(view.start)", node: index)
        }
        try cluster.check(seen)
    }

    /// What is to be seen of a process, if that changed.
    @inline(__always)
    private final func observe(_ index: Int, _ process: Process, _ life: Life) -> Observation? {
        guard let marks = process.marks else { return nil }
        while lastMarks.count <= index { lastMarks.append(nil) }
        let last = lastMarks[index].flatMap { $0.incarnation == life.incarnation ? $0.marks : nil }
        guard marks != last else { return nil }
        lastMarks[index] = (life.incarnation, marks)
        return process.observation(of: life, hashingState: marks.applied != last?.applied)
    }

    @inline(__always)
    private final func count(_ index: Int) throws(Violation) {
        let now = world.time.nanoseconds / 1_000_000_000
        if now != second {
            second = now
            for index in stepsInSecond.indices {
                stepsInSecond[index] = 0
                transfersBefore[index] = world.nodes[index].process?.transfers ?? 0
            }
        }
        while stepsInSecond.count <= index {
            stepsInSecond.append(0)
            transfersBefore.append(0)
            countedIncarnations.append(0)
        }
        // A process counts its transfers from zero, so it cannot answer for its predecessor's steps.
        let incarnation: UInt32 = world.nodes[index].incarnation
        if exchange(&countedIncarnations[index], with: incarnation) != incarnation {
            (stepsInSecond[index], transfersBefore[index]) = (0, 0)
        }
        stepsInSecond[index] += 1
        guard stepsInSecond[index] > Bounds.stepsPerSecond else { return }
        // What a large message holds must pass; and no more than a link's worth in a second.
        let transfers = world.nodes[index].process?.transfers ?? 0
        let pieces = max(transfers - transfersBefore[index], 0)
        let moved = min(pieces, Bounds.piecesPerSecond(nodes: swarm.nodes))
        guard stepsInSecond[index] - moved > Bounds.stepsPerSecond else { return }
        try Bounds().check(
            life(index),
            stepsInSecond: stepsInSecond[index] - moved,
            nodes: swarm.nodes
        )
    }

    /// Whether all writes and reads are final.
    var isFinal: Bool { policy == .majority }

    /// Checks the answer to a final write or read.
    func answerFinal(_ request: UInt64, at position: Position, to life: Life) throws(Violation) {
        // A process that commits and leaves in one step is not observed in between.
        let isUnobserved: Bool = world.nodes[life.node].process?.marks == nil
        let isCommitted: Bool = isUnobserved || primaries.hasCommitted(position, history.branches)
        try finals.answer(request, at: position, isCommitted: isCommitted)
    }

    /// Covers a process that forms a view alone, and leaves it in the same step, so that it is never observed.
    func noteSoleView(_ epoch: Epoch, of life: Life) {
        if world.nodes[life.node].process?.marks?.view != epoch {
            holders.noteSoleMember(of: epoch)
        }
        guard world.nodes[life.node].process?.marks == nil, life.node < lastMarks.count,
            let head = lastMarks[life.node]?.marks.head
        else { return }
        history.branches.note(epoch, after: head)
    }

    /// A write took effect; answers who holds it. `isStored` if the writer's view has disks.
    func acknowledged(
        _ position: Position,
        to writer: Life,
        isStored: Bool = false
    ) throws(Violation) -> [Life] {
        let view: View? = world.nodes[writer.node].process?.observation(
            of: writer,
            hashingState: false
        )?.view
        // A side that has split off can commit an entry of a view that goes on without it.
        let isOnOwnBranch: Bool = view.map { $0.epoch > position.epoch && !$0.primary } ?? false
        if !isOnOwnBranch { reads.acknowledge(position) }
        try holders.acknowledge(position, history.branches)
        if let crash = leaderCrash, position.epoch > crash.epoch {
            report.figures.failovers.append(world.time - crash.time)
            leaderCrash = nil
        }
        let stored: [Life] =
            isStored && durableViews.contains(position.epoch) ? [Self.allDisks] : []
        return stored
            + world.nodes.filter { node in
                guard let head = node.process?.head else { return false }
                return head.epoch == position.epoch && head.index >= position.index
            }.map { life($0.index) }
    }

    /// A branch was merged: what its commands lost is said, and only that may be missing at the end.
    func note(_ report: MergeReport) {
        ancestry.record(mergeAt: report.position, of: report.head)
        if !report.isComplete || report.omitsCommands {
            // Its log was compacted: the states were merged and nobody can tell of single commands.
            let isBrought: (Position) -> Bool = ancestry.entriesBrought(
                byMergeAt: report.position,
                history.branches
            )
            writes.discard { report.covers($0) || isBrought($0) }
            registers.discard { report.covers($0) || isBrought($0) }
        }
        for (place, command) in report.commands.enumerated() {
            switch command.outcome {
            case .conflict: discard(command)
            case .superseded:
                superseded[command.command.origin, default: []].insert(command.command.sequence)
                registers.discard(at: command.position)
                // Superseded by a later one of its writer that was lost.
                let isLost = report.commands[place...].contains {
                    $0.outcome == .conflict
                        && $0.command.origin == command.command.origin
                }
                if isLost { discard(command) }
            case .duplicate:
                // It ran on a branch that was merged before, and what became of it there is its fate.
                if lost[command.command.origin]?.contains(command.command.sequence) == true {
                    discard(command)
                }
                if superseded[command.command.origin]?.contains(command.command.sequence) == true {
                    registers.discard(at: command.position)
                }
            case .applied, .joined: break
            }
        }
    }

    private func discard(_ command: MergedCommand) {
        lost[command.command.origin, default: []].insert(command.command.sequence)
        writes.discard(at: command.position)
        registers.discard(at: command.position)
    }

    // MARK: - Lives

    private func perform(_ fault: FaultAction) throws(Violation) {
        world.note("\(fault)")
        switch cluster.apply(fault) {
        case nil: break
        case .step(let step): try check(step)
        case .crash(let index): crash(index)
        case .restart(let index): try restart(index)
        case .leave(let index): try leave(index)
        case .remove(let index, let author): try remove(index, by: author)
        case .quit(let index): try quit(index)
        case .invite(let index, let author): try invite(index, by: author)
        }
    }

    func start(_ index: Int) throws(Violation) { try check(cluster.start(index, makeProcess)) }

    func restart(_ index: Int) throws(Violation) {
        if world.nodes[index].process != nil { crash(index) }
        try start(index)
        try rejoin(index)
    }

    func crash(_ index: Int) {
        let node = world.nodes[index]
        guard let process = node.process else { return }
        if process.role == .leader {
            let seen = process.observation(of: life(index), hashingState: false)
            leaderCrash = (world.time, seen?.view?.epoch ?? .zero)
        }
        end(life(index))
        world.crash(index)
    }

    // MARK: - Who is who

    func life(_ index: Int) -> Life { cluster.life(index) }

    /// Whether this life runs and has not left for good.
    func isAlive(_ life: Life) -> Bool {
        guard life != Self.allDisks else {
            return swarm.disks.allSatisfy { isAlive(self.life($0)) }
        }
        guard let process = world.nodes[life.node].process, self.life(life.node) == life else {
            return false
        }
        return process.role != nil && process.role != .left
    }

    /// Whether those who run could form a view.
    private var weight: Weight {
        Weight(core().map { ($0, world.nodes[$0.life.node].process?.required) })
    }

    /// The processes that run and have not left for good.
    func core() -> [Observation] {
        world.nodes.compactMap { node in
            guard let process = node.process, process.role != .left else { return nil }
            return process.observation(of: life(node.index), hashingState: false)
        }
    }
}
