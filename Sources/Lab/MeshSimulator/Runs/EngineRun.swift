import MeshConsensus
import MeshEngine
import MeshSession
import MeshWire

/// One run of whole engines: rooms by invitation, shared values, and a client on each node.
package final class EngineRun: SimulationRun<EngineProcess> {
    enum Request {
        case write(AcknowledgedWrites.Write)
        case compareAndSet(expected: UInt64, value: UInt64)
        case read
        /// The two writes to a key that ``UncontestedChanges`` follows.
        case create(String)
        case change(String, ValueContent?)
        case withdraw(AttachmentID)
        /// The answer to this one is looked for in ``answers``.
        case control

        var isValueWrite: Bool {
            switch self {
            case .write, .compareAndSet, .create, .change: true
            case .read, .withdraw, .control: false
            }
        }
    }

    var pending: [UInt64: (life: Life, request: Request)] = [:]
    var nextRequest: UInt64 = 1
    var nextNumber: UInt64 = 1
    /// The request that writes this number; each number is written once.
    var requests: [UInt64: UInt64] = [:]
    /// Which life a process is.
    var lives: [ProcessID: Life] = [:]
    /// What each node's disk keeps of the room.
    var records: [Int: RoomRecord] = [:]
    /// The nodes that left the room of their own will and have not come back.
    var leavers: Set<Int> = []
    /// The processes that were asked to leave and are not out yet.
    private(set) var departing: Set<Life> = []
    private var departedAt: Instant = .zero
    /// The nodes whose session join is on its way.
    var joining: [Int: UInt64] = [:]
    /// The nodes whose way back into the room failed and that try again.
    var retries: Set<Int> = []
    /// The last answer to a request that the setup waits for.
    var answers: [UInt64: Event] = [:]
    /// The leavers that the workload restarts once they have left.
    var visitors: Set<Int> = []
    let clients: ClientRecords
    var lifecycle = ParticipantLifecycle()
    var removals: Removals = Removals()
    var votes: ServerVotes = ServerVotes()
    /// The vote of the node that created the room, which stays the first in rank.
    var founderVote: UInt64?
    /// The key of each node that has run.
    var keys: [Int: NodeID] = [:]
    /// The nodes that a member has begun to remove, or that have begun to leave for good.
    var outcasts: Set<Int> = []
    /// Whether any member has begun a removal, which may also revoke the target's guests.
    private(set) var hasRemovals: Bool = false
    var returning: ReturningMembers = ReturningMembers()
    /// Whether the nodes enter by invitation, or else by a copy of the founder's record.
    let usesCodes: Bool
    var conflicts: ListedConflicts = ListedConflicts()
    var changes: UncontestedChanges = UncontestedChanges()
    /// The newest merge that each life has applied.
    var lastMerges: [Life: (position: Position, time: Instant)] = [:]
    let session: SessionID

    static let sharedKey = "shared"

    override class var start: Instant { .zero + .seconds(6) }

    /// Prepares the run of `options`; `observer` sees every event of the trace.
    package override init(_ options: RunOptions, observer: ((TraceEvent) -> Void)? = nil) {
        var stream = SeededGenerator(seed: options.seed).stream("run.session")
        session = SessionID((0..<16).map { _ in UInt8(truncatingIfNeeded: stream.next()) }) ?? .zero
        clients = ClientRecords(seed: options.seed)
        usesCodes = stream.happens(0.5)
        super.init(options, observer: observer)
    }

    override class var shape: Swarm.Shape { .hosts }
    override class var layer: SimulatedLayer { .engine }

    override func makeProcess(_ life: Life, now: Instant) -> EngineProcess {
        let process = cluster.makeEngine(
            life,
            seed: options.seed,
            isOpen: !usesCodes,
            retention: swarm.retention,
            now: now
        )
        (lives[process.process], keys[life.node]) = (life, process.process.nodeID)
        process.client = SimulatedClient(
            life,
            node: process.process.nodeID,
            records: clients,
            seed: options.seed
        )
        return process
    }

    override func formRoom() throws(Violation) { try makeRoom() }

    override func work(_ index: Int) throws(Violation) {
        if visitors.contains(index), leavers.contains(index),
            let process = world.nodes[index].process,
            process.role == nil, unfinishedCall(of: process) == nil
        {
            try restart(index)
        }
        if retries.remove(index) != nil { try rejoin(index) }
        try workOnce(index)
    }

    override func handle(_ event: Event, of life: Life) throws(Violation) {
        if let violation = clients.violation { throw violation }
        try take(event, of: life)
    }

    override func advance(to time: Instant) throws(Violation) {
        while let step = world.step(until: time) { try check(step) }
    }

    override func check(_ step: Step) throws(Violation) {
        try checkInline(step)
        guard let index = step.node, outcasts.contains(index), !leavers.contains(index) else {
            return
        }
        try Departures.check(staying: world.nodes[index].process, life(index))
    }

    override func rejoin(_ index: Int) throws(Violation) {
        joining[index] = nil
        guard let record = records[index] else {
            leavers.insert(index)
            return
        }
        leavers.remove(index)
        let state: RecoveredState? = try cluster.storedState(of: index, retention: swarm.retention)
        try perform(.resumeRoom(takeRequest(index, .control), record, state: state), on: index)
    }

    override func remove(_ index: Int, by author: Int) throws(Violation) {
        guard let key = keys[index], world.nodes[author].process != nil,
            !world.nodes[author].isPaused
        else { return }
        outcasts.insert(index)
        // A removal also revokes the member's guests of whom its author has not heard.
        let known: Set<NodeID> = world.nodes[author].process?.roster?.members ?? []
        // order: they go into a set
        for (guest, inviter) in returning.inviters where inviter == index {
            if keys[guest.node].map(known.contains) == false { outcasts.insert(guest.node) }
        }
        hasRemovals = true
        try perform(.remove(takeRequest(author, .control), key), on: author)
    }

    override func quit(_ index: Int) throws(Violation) { try beginQuit(index) }

    override func invite(_ index: Int, by author: Int) throws(Violation) {
        try beginInvitation(of: index, by: author)
    }

    override func adoptPrimary(_ index: Int) throws(Violation) {
        try perform(.adoptPrimary, on: index)
    }

    override var lastLeave: Instant? { departing.isEmpty ? departedAt : nil }

    override func leave(_ index: Int) throws(Violation) {
        leavers.insert(index)
        if world.nodes[index].process?.role != nil { departing.insert(life(index)) }
        let isFinal: Bool = returning.isQuitting(life(index))
        try perform(.leaveRoom(takeRequest(index, .control), isFinal: isFinal), on: index)
    }

    override func end(_ life: Life) {
        // order: a set keeps none
        for (process, owner) in lives where owner == life { clients.ledger.noteCrash(process) }
        forgetRequests(of: life)
    }

    func forgetRequests(of life: Life) {
        // order: a filter keeps none
        pending = pending.filter { $0.value.life != life }
        joining[life.node] = nil
        retries.remove(life.node)
        if departing.remove(life) != nil { departedAt = world.time }
    }

    override var diagnosis: String {
        world.nodes.compactMap { node in
            node.process?.inspect {
                "n\(node.index) \($0.role) in \($0.view?.epoch ?? .zero): \($0.diagnostics)"
            }
        }
        .joined(separator: " | ")
    }

    override func heal() {
        clients.isHurried = true
        // A guest whose inviter is gone would wait for longer than a heal may take, so its user ends it.
        for guest in returning.guests where guest == life(guest.node) { crash(guest.node) }
    }

    override func unfinished() -> String? {
        for node in world.nodes where node.process != nil && !leavers.contains(node.index) {
            guard let role = node.process?.role, role == .member || role == .leader else {
                return "n\(node.index) is running but is not in the room"
            }
        }
        for node in world.nodes {
            guard let process = node.process, process.role == .leader else { continue }
            let absent: [ProcessID] = process.inspect { $0.estranged } ?? []
            if absent.contains(where: { process.roster?.revoked.contains($0.nodeID) == true }) {
                return "n\(node.index) still expects a removed member to return"
            }
        }
        if let obstacle = roleObstacle { return obstacle }
        if let waiting = pending.min(by: { $0.key < $1.key }) {
            return "\(waiting.value.life) is waiting for a response to request "
                + "\(waiting.value.request)"
        }
        return clients.staleValue
            ?? (clients.sendsLargest ? nil : clients.ledger.obstacle(stayersOnly: true))
    }

    override func awaitingGrace() -> String? {
        clients.sendsLargest ? nil : clients.ledger.messageAwaitingGrace
    }

    private func unfinishedCall(of process: EngineProcess?) -> String? {
        let calls: [ClientCalls.Call] =
            process?.client?.calls.pending.sorted { $0.key < $1.key }.map(\.value) ?? []
        return calls.first.map { "\($0)" }
    }

    /// Waits for the calls that end only after a grace period, such as sends to a crashed node.
    private func finishCalls() throws(Violation) {
        let limit: Instant = world.time + Limits.grace * 2 + .seconds(5)
        while let node = world.nodes.first(where: { unfinishedCall(of: $0.process) != nil }) {
            guard world.time < limit else {
                let call: String = unfinishedCall(of: node.process) ?? ""
                throw Violation(ClientCalls.invariant, "\(life(node.index)) waits for \(call)")
            }
            try advance(to: world.time + .milliseconds(250))
        }
        if let violation = clients.violation { throw violation }
    }

    override func finish() throws(Violation) {
        try finishCalls()
        try checkFounderRank()
        var trial: LinkTrial = LinkTrial(self)
        if options.hasFaults { try trial.perform() }
        let limit: Instant = world.time + Limits.grace
        while clients.ledger.messageAwaitingGrace != nil, world.time < limit {
            try advance(to: world.time + .milliseconds(250))
        }
        report.figures.reliable = clients.ledger.readCount
        report.figures.fast = clients.fast.deliveredCount
        try clients.ledger.finish()
        try removals.finish(
            world.nodes.compactMap { node in node.process?.roster.map { (life(node.index), $0) } }
        )
        for node in world.nodes {
            guard let list = node.process?.room?.conflicts else { continue }
            try conflicts.finish(list, at: life(node.index))
        }
    }

    override func finish(_ survivor: EngineProcess) throws(Violation) {
        guard let values = survivor.room?.session(session)?.values else { return }
        try writes.finish(isAlive: isAlive) { life, key in
            guard case .bytes(let bytes)? = values[Self.key(life, key)]?.content else {
                return nil
            }
            return Self.number(bytes)
        }
        try registers.finish(isAlive: isAlive)
        // A disk that lost writes may be older than what the others remember of it.
        let isExact: Bool = swarm.retention.absences >= swarm.nodes && !cluster.hasRolledBack
        try changes.finish(values, isExact: isExact, isAlive: isAlive)
        if isExact, let journal = survivor.room?.session(session)?.journal {
            try changes.finish(journal, isAlive: isAlive)
        }
        // What the survivor holds is what a last read would give.
        let known = Set(history.registers)
        var numbers: [UInt64: UInt64] = [:]
        for entry in values.entries {
            guard case .bytes(let bytes) = entry.value.content else { continue }
            numbers[Self.register(entry.key)] = Self.number(bytes)
        }
        let reader = Life(node: -1, incarnation: 0)
        for register in known.sorted() {
            let number = numbers[register] ?? 0
            history.look(
                takeRequest(0, .read),
                number,
                in: register,
                by: reader,
                at: survivor.applied
            )
        }
    }

    func perform(_ command: MeshEngine.Command, on index: Int) throws(Violation) {
        try check(world.perform(command, on: index))
    }

    /// A new request of the process on a node.
    func takeRequest(_ index: Int, _ request: Request) -> UInt64 {
        defer { nextRequest += 1 }
        pending[nextRequest] = (life(index), request)
        return nextRequest
    }

    func takeNumber() -> UInt64 {
        defer { nextNumber += 1 }
        return nextNumber
    }

    /// The key that only this life writes.
    static func key(_ life: Life, _ key: Int) -> String {
        "n\(life.node).\(life.incarnation).k\(key)"
    }

    /// The life and number of such a key.
    static func owner(_ key: String) -> (life: Life, key: Int)? {
        let parts = key.split(separator: ".")
        guard parts.count == 3, let node = Int(parts[0].dropFirst()),
            let incarnation = UInt32(parts[1]), let number = Int(parts[2].dropFirst())
        else { return nil }
        return (Life(node: node, incarnation: incarnation), number)
    }

    /// The number of a key's register in the history.
    static func register(_ key: String) -> UInt64 { SipHash.hash(key.utf8) }

    static func bytes(_ number: UInt64) -> [UInt8] {
        var writer = ByteWriter(capacity: 8)
        writer.write(number)
        return writer.bytes
    }

    static func number(_ bytes: [UInt8]) -> UInt64? {
        var reader = ByteReader(bytes.raw)
        return try? reader.read(UInt64.self)  // another length is no number of ours
    }
}
