import Huddle
import HuddleClient
import HuddleConsole
import MeshFaults
import MeshWire
import Synchronization

/// Performs one run: forms the room, follows the timeline, and collects what the nodes report.
struct Runner {
    private let experiment: Experiment
    private let backend: any Backend
    private let progress: @Sendable (String) -> Void
    private let recorder: Recorder
    private let files: RunFiles?
    private let longestDelay: Duration
    private var plans: [AgentPlan]
    private var agents: [(any AgentHandle)?]
    private var linkSwitch: SwitchHandle?
    private var contacts: [AgentContact] = []
    /// What each agent's clock is ahead of the runner's, in nanoseconds.
    private var offsets: [Int64]
    private var origin: Instant?
    /// Whether the nodes have been told to enter the room.
    private var hasRoom: Bool = false
    private var active: ActiveFaults

    init(
        _ experiment: Experiment,
        links: LinkSchedule,
        seed: UInt64,
        backend: any Backend,
        files: RunFiles?,
        progress: @escaping @Sendable (String) -> Void
    ) {
        self.experiment = experiment
        self.backend = backend
        self.progress = progress
        self.files = files
        recorder = Recorder(nodeCount: experiment.nodeCount)
        active = ActiveFaults(of: experiment.timeline, nodeCount: experiment.nodeCount)
        longestDelay = links.longestDelay
        plans = experiment.nodes.all.indices.map { node in
            AgentPlan(
                node: node,
                of: experiment,
                links: links,
                seed: seed,
                identitySeed: backend.identitySeed(of: node),
                capturesPackets: files?.capturesPackets == true
            )
        }
        agents = plans.map { _ in nil }
        offsets = plans.map { _ in 0 }
    }

    /// Returns the records in order of time; no node is left running, whatever the outcome.
    mutating func run() async -> Result<[Record], Failure> {
        var failure: Failure?
        do {
            try await setUp()
            try await followTimeline()
            try await finish()
        } catch {
            failure = error
        }
        // A run that never began still has its handshakes to show.
        if origin == nil { beginCapture(at: backend.now) }
        recorder.state.withLock { $0.isOver = true }
        for node in agents.indices { await kill(node) }
        await linkSwitch?.close()
        let records: [Record] = recorder.state.withLock { $0.records }
        return failure.map { .failure($0) } ?? .success(records.sorted { $0.time < $1.time })
    }

    private var elapsed: Double { origin.map { (backend.now - $0).milliseconds / 1000 } ?? 0 }

    private mutating func setUp() async throws(Failure) {
        linkSwitch = try await backend.startSwitch(for: plans) { [recorder, backend, files] in
            files?.add($0)
            recorder.add($0, incarnation: Recorder.outsider, now: backend.now)
        }
        for node in agents.indices { try await launch(node) }
        contacts = recorder.nodes.compactMap(\.contact)
        if experiment.formsRoomOnDemand {
            for agent in agents { await agent?.send(.standBy) }
        } else {
            try await formRoom(of: Array(agents.indices))
        }
        try await wait(
            for: "all nodes to join; check the links and any firewall",
            within: .seconds(60)
        ) {
            $0.nodes.allSatisfy(\.hasJoined)
        }
        try await prepare(servers: true)
        try await prepare(servers: false)
        let begin: Instant = backend.now + .milliseconds(200)
        origin = begin
        beginCapture(at: begin)
        linkSwitch?.start(at: begin)
        for node in agents.indices { await start(node) }
    }

    /// Lets the first of some nodes create the room, and tells the others to enter it.
    private mutating func formRoom(of nodes: [Int]) async throws(Failure) {
        hasRoom = true
        await connect(nodes[0], members: nodes.count)
        try await wait(for: "the room to be created", within: .seconds(10)) { $0.ticket != nil }
        for node in nodes.dropFirst() { await connect(node, members: nodes.count) }
    }

    /// Forms the room once a program has connected to its node; that program waits meanwhile.
    private mutating func formRoomOnDemand() async throws(Failure) {
        guard !hasRoom, recorder.state.withLock({ $0.isRoomWanted }), case let awake = awakeNodes,
            !awake.isEmpty
        else { return }
        // The room is meant to have been there from the start, so the faults do not hinder its forming.
        try await linkSwitch?.exemptRoom(true)
        try await formRoom(of: awake)
        for node in agents.indices {
            plans[node].standsBy = false
            if !awake.contains(node), !recorder.nodes[node].isDown {
                await connect(node, members: 2)
            }
        }
        try await wait(for: "the room to form", within: .seconds(60)) { state in
            awake.allSatisfy { state.nodes[$0].isServing }
        }
        try await linkSwitch?.exemptRoom(false)
    }

    /// The nodes that run and are not paused.
    private var awakeNodes: [Int] {
        let nodes: [Recorder.Status] = recorder.nodes
        return agents.indices.filter { !nodes[$0].isDown && !active.isPaused($0) }
    }

    /// Starts the servers, or the programs that say when they are ready, and waits until they are.
    private mutating func prepare(servers: Bool) async throws(Failure) {
        for (agent, plan) in zip(agents, plans) where !plan.programs.isEmpty {
            await agent?.send(.prepare(servers: servers))
        }
        let startup: ProgramStartup = ProgramStartup(of: plans, servers: servers)
        do {
            try await waitForPrograms("the programs", within: ProgramStartup.timeLimit) {
                startup.isSettled($0.nodes)
            }
        } catch {
            guard error.code == "timeOut" else { throw error }
        }
        try startup.check(recorder.nodes)
    }

    private func beginCapture(at time: Instant) {
        files?.beginCapture(
            addresses: contacts.compactMap { SocketAddress($0.address) },
            origins: offsets.map { time.nanoseconds &+ $0 }
        )
    }

    private mutating func launch(_ node: Int) async throws(Failure) {
        let incarnation: Int = plans[node].incarnation
        recorder.state.withLock { $0.nodes[node] = Recorder.Status(incarnation: incarnation) }
        agents[node] = try await backend.launch(plans[node]) { [recorder, backend, files] in
            files?.add($0)
            recorder.add($0, incarnation: incarnation, now: backend.now)
        }
        try await wait(for: "\(plans[node].name) to start", within: .seconds(30)) {
            $0.nodes[node].contact != nil
        }
        plans[node].port =
            recorder.nodes[node].contact.flatMap { SocketAddress($0.address)?.port } ?? 0
        // A monotonic clock belongs to the machine, so a restart keeps the offset.
        if incarnation == 0 { try await measureOffset(node) }
    }

    /// Reads the agent's clock several times, and trusts the quickest exchange.
    private mutating func measureOffset(_ node: Int) async throws(Failure) {
        var quickest: Duration = .seconds(60)
        for _ in 0..<8 {
            recorder.state.withLock { $0.nodes[node].clock = nil }
            let sent: Instant = backend.now
            await agents[node]?.send(.readClock)
            try await wait(for: "\(plans[node].name) to respond", within: .seconds(10)) {
                $0.nodes[node].clock != nil
            }
            guard let (remote, local) = recorder.nodes[node].clock, local - sent < quickest else {
                continue
            }
            quickest = local - sent
            offsets[node] = remote &- (sent + quickest / 2).nanoseconds
        }
    }

    private func connect(_ node: Int, members: Int) async {
        let ticket: [UInt8]? = recorder.state.withLock { $0.ticket }
        await agents[node]?.send(.connect(contacts, ticket: ticket, members: members))
    }

    private func start(_ node: Int) async {
        await agents[node]?.send(.start(origin: (origin?.nanoseconds ?? 0) &+ offsets[node]))
    }

    private mutating func kill(_ node: Int) async {
        recorder.state.withLock { $0.nodes[node].isDown = true }
        await agents[node].take()?.kill()
    }

    private mutating func followTimeline() async throws(Failure) {
        let faults: [Fault] = experiment.timeline.faults
        let steps: [(time: Double, fault: Int, isEnd: Bool)] = faults.indices.flatMap { index in
            [(faults[index].start, index, false), (faults[index].end ?? .infinity, index, true)]
        }
        for step in steps.sorted(by: { $0.time < $1.time })
        where step.time <= experiment.duration
            && ![.heal, .restart].contains(faults[step.fault].kind)
        {
            try await sleep(until: step.time)
            if step.isEnd { try await end(step.fault) } else { try await begin(step.fault) }
        }
        try await sleep(until: experiment.duration)
    }

    /// Returns the node that most nodes take for the leader: that of the programs if a fault can ask them, or else Huddle's.
    private func findLeader(for index: Int) async throws(Failure) -> Int? {
        var votes: [Int] = recorder.nodes.filter { !$0.isDown }.compactMap(\.leader)
        if let command = experiment.leaderCommand, experiment.timeline.faults[index].aimsAtLeader {
            let poll: LeaderPoll = LeaderPoll(
                fault: index,
                asked: awakeNodes.filter { !plans[$0].programs.isEmpty },
                names: experiment.nodes.all
            )
            for node in poll.asked { await agents[node]?.send(.findLeader(command, fault: index)) }
            try await wait(for: "the 'leader' command", within: .seconds(30)) {
                poll.isDecided($0.nodes)
            }
            votes = poll.votes(recorder.nodes)
        }
        let nodes: [Recorder.Status] = recorder.nodes
        return votes.filter { !nodes[$0].isDown }.max { one, other in
            votes.count { $0 == one } < votes.count { $0 == other }
        }
    }

    private mutating func begin(_ index: Int) async throws(Failure) {
        let fault: Fault = experiment.timeline.faults[index]
        let leader: Int? = try await findLeader(for: index)
        let nodes: [Recorder.Status] = recorder.nodes
        // A fault of certain links needs no node; any one stands for it in the records.
        guard let node = fault.node ?? leader ?? (fault.aimsAtLeader ? nil : 0),
            fault.kind == .partition || fault.kind == .link || !nodes[node].isDown
        else { return }
        active.begin(index, at: node)
        record(.began(fault: index), node: node)
        switch fault.kind {
        case .partition: await updateCuts()
        case .diskFull, .syncError: await updateDisk(of: node)
        case .kill: await kill(node)
        case .powerCut:
            recorder.state.withLock { $0.nodes[node].isDown = true }
            await agents[node]?.cutPower()
        case .leave:
            recorder.state.withLock { $0.nodes[node].isDown = true }
            await agents[node]?.send(.leave)
        case .pause:
            await agents[node]?.send(
                .pause(seconds: min(fault.end ?? 0, experiment.duration) - fault.start)
            )
        // The nodes change their links by their own clocks.
        case .link, .heal, .restart: break
        }
    }

    private mutating func end(_ index: Int) async throws(Failure) {
        guard let node = active.end(index) else { return }
        record(.ended(fault: index), node: node)
        if experiment.timeline.faults[index].kind.stopsNode {
            await kill(node)
            plans[node].incarnation += 1
            try await launch(node)
            await updateDisk(of: node)
            await start(node)
            if hasRoom {
                await connect(node, members: 2)
            } else {
                await agents[node]?.send(.standBy)
            }
        }
        if experiment.timeline.faults[index].kind.failsDisk { await updateDisk(of: node) }
        await updateCuts()
    }

    private func updateDisk(of node: Int) async {
        guard plans[node].watchesDisk, !plans[node].programs.isEmpty else { return }
        await agents[node]?.send(.setDiskFaults(active.diskFaults(of: node)))
    }

    private func updateCuts() async {
        for node in agents.indices {
            let blockages: [Blockage] = active.blockages(toward: node)
            await agents[node]?.send(.block(blockages))
            linkSwitch?.block(blockages, toward: node)
        }
    }

    private func record(_ event: Record.Event, node: Int) {
        recorder.add(
            Record(node: node, time: elapsed, event: event),
            incarnation: Recorder.outsider,
            now: backend.now
        )
    }

    /// Waits up to a minute for traffic in flight, and collects the final state.
    private mutating func finish() async throws(Failure) {
        let quiet: Double =
            1.5 + (experiment.workloads.isEmpty ? 0 : longestDelay.milliseconds * 6 / 1000)
        var activity: Int = -1
        while activity != recorder.state.withLock({ $0.activity }),
            elapsed < experiment.duration + 60
        {
            activity = recorder.state.withLock { $0.activity }
            try await sleep(until: elapsed + quiet)
        }
        for (agent, status) in zip(agents, recorder.nodes) where !status.isDown {
            await agent?.send(.report)
        }
        let grace: Double = experiment.programs.map(\.grace).max() ?? 0
        try await waitForPrograms("the final reports", within: .seconds(30 + grace)) {
            $0.nodes.allSatisfy { $0.isDown || $0.hasReported }
        }
        try await linkSwitch?.report()
    }

    private mutating func sleep(until seconds: Double) async throws(Failure) {
        while elapsed < seconds {
            try checkHealth()
            await backend.sleep(
                for: .microseconds(
                    Int64((min(seconds - elapsed, hasRoom ? 0.1 : 0.02) * 1e6).rounded(.up))
                )
            )
            try await formRoomOnDemand()
        }
    }

    /// Waits for something that a program cannot do while it waits for the room.
    private mutating func waitForPrograms(
        _ subject: String,
        within limit: Duration,
        _ isDone: (Recorder.State) -> Bool
    ) async throws(Failure) {
        if !hasRoom {
            try await wait(for: subject, within: limit) { isDone($0) || $0.isRoomWanted }
            try await formRoomOnDemand()
        }
        try await wait(for: subject, within: limit, isDone)
    }

    private func wait(
        for subject: String,
        within limit: Duration,
        _ isDone: (Recorder.State) -> Bool
    ) async throws(Failure) {
        let deadline: Instant = backend.now + limit
        while !recorder.state.withLock({ isDone($0) }) {
            try checkHealth()
            guard backend.now < deadline else {
                throw Failure(
                    "timeOut",
                    "timed out waiting for \(subject)",
                    exit: ExitCode.unreachable
                )
            }
            await backend.sleep(for: .milliseconds(2))
        }
    }

    private func checkHealth() throws(Failure) {
        try checkInterruption()
        let time: Int = Int(min(max(elapsed, 0), experiment.duration))
        progress(
            origin == nil
                ? "waiting for the nodes and programs to be ready"
                : "\(time) of \(significant(experiment.duration)) s"
        )
        for (plan, status) in zip(plans, recorder.nodes) {
            if let failure = status.failure {
                throw Failure("lab", "\(plan.name): \(failure)".printable)
            }
        }
    }
}
