package import MeshFaults
package import MeshWire

/// Virtual time, a virtual network and the nodes on it; one thread, one agenda, one seed.
///
/// A world does one thing at a time: ``step(until:)`` takes the next event of the agenda, lets the
/// node it concerns handle it, and sends what that node wants to send through ``faults``. The same
/// seed and the same calls give the same ``trace``.
package final class World<Process: SimulatedProcess> {
    /// What a step did.
    package struct Step {
        /// When, on the world's clock.
        package var time: Instant
        /// The node that acted, if one did.
        package var node: Int?
        /// What its process told the application, in order.
        package var events: [Process.Event] = []
    }

    /// The world's time.
    package var time: Instant { network.schedule.now }
    /// The nodes, by their number.
    package private(set) var nodes: [SimulatedNode<Process>] = []
    /// The network's faults; may be changed between steps.
    package var faults: FaultEngine<Int> {
        get { network.faults }
        _modify { yield &network.faults }
    }
    /// The record of the run.
    package var trace = Trace()
    /// How many datagrams were delivered, and how many bytes.
    package private(set) var delivered: (datagrams: UInt64, bytes: UInt64) = (0, 0)
    /// The size of all datagrams sent, including those that were lost.
    private(set) var sentBytes: UInt64 = 0
    /// Whether datagrams are remembered for ``flood(_:count:isReplay:)``.
    package var keepsRecent = false
    /// One kind of message that is lost, as if the network hated it.
    package var drops: Drops?

    /// `nil` if hosts are silent about closed ports; otherwise the share of delivered datagrams that get a forged error.
    var forgedErrors: Double?

    /// Messages of some codes are lost with this probability; all others pass.
    package struct Drops: Hashable, Sendable {
        package var codes: [UInt8]
        package var probability: Double

        package init(codes: [UInt8], probability: Double) {
            self.codes = codes
            self.probability = probability
        }
    }

    /// What every datagram spends on the way besides the faults.
    package var baseDelay: Duration {
        get { network.latency }
        set { network.latency = newValue }
    }
    /// Says of a datagram, and from and to whom it goes, whether it reaches the links at all.
    package var gate: ((_ bytes: [UInt8], _ from: Int, _ to: Int) -> Bool)?

    private var network: VirtualNetwork<WorldEvent>
    private var commands: [Process.Command] = []
    private var moves: UInt8 = 0
    /// The chance of drops and floods.
    private var mischief: SeededGenerator
    /// The last datagrams that were sent, for a flood that replays them.
    private var recent: [(bytes: [UInt8], from: Int, to: Int)] = []
    private static var recentCount: Int { 256 }

    /// An empty world of this seed.
    package init(seed: UInt64) {
        network = VirtualNetwork(seed: seed)
        mischief = SeededGenerator(seed: seed).stream("mischief")
    }

    /// Adds a machine without a process and answers its number.
    package func addNode(clock: VirtualClock = VirtualClock()) -> Int {
        let index = nodes.count
        let address = address(of: index)
        nodes.append(SimulatedNode(index: index, address: address, clock: clock))
        faults.resetTimedFaults()
        return index
    }

    /// Where the node of this number receives, whether it was added yet or not.
    package func address(of index: Int) -> SocketAddress { SocketAddress(node: index) }

    /// Gives a node a new address; what is sent to the old one is lost.
    @discardableResult
    package func move(_ index: Int) -> Step {
        let node = nodes[index]
        let lost: SocketAddress = node.address.with(port: 0)
        // A network of its own for each move: 10.1, 10.2 and so on.
        repeat { moves &+= 1 } while moves == node.network || moves == .max
        node.network = moves
        node.address = SocketAddress(node: index, subnet: moves)
        return announceAddresses(of: node, lost: [lost])
    }

    /// Gives a node a second address, in the network 10.255.
    func addAddress(_ index: Int) -> Step {
        nodes[index].secondAddress = SocketAddress(node: index, subnet: .max)
        return announceAddresses(of: nodes[index], lost: [])
    }

    private func announceAddresses(of node: SimulatedNode<Process>, lost: [SocketAddress]) -> Step {
        Process.networkChanged(own: node.addresses, lost: lost).flatMap { drive(node, $0) }
            ?? Step(time: time, node: nil)
    }

    /// Starts a process on a node that has none, and answers what it says first.
    @discardableResult
    package func start(_ process: Process, on index: Int) -> Step {
        let node = nodes[index]
        precondition(node.process == nil, "node \(index) runs a process already")
        node.incarnation += 1
        node.process = process
        record(index, .start)
        if let command = Process.networkChanged(own: node.addresses, lost: []) {
            process.handle(command: command, now: node.clock.local(time))
        }
        node.drive(now: time)
        return settle(node)
    }

    /// Ends a node's process without a word, as SIGKILL does.
    package func crash(_ index: Int) {
        let node = nodes[index]
        node.diesBeforeSending = false
        node.batch.removeAll()
        node.events.removeAll()
        node.process = nil
        node.deadline = nil
        node.armed = nil
        node.planned = nil
        node.isPaused = false
        node.waiting.removeAll()
        record(index, .crash)
    }

    /// Stops a node's process for `duration`, as SIGSTOP and SIGCONT do.
    package func pause(_ index: Int, for duration: Duration) {
        let node = nodes[index]
        guard node.process != nil, !node.isPaused else { return }
        node.isPaused = true
        record(index, .pause, "for \(duration)")
        plan(.resume(node.incarnation), for: index, at: time + duration)
    }

    /// Lets a node's process die after its next stimulus, before it has sent or said anything.
    package func crashBeforeSending(_ index: Int) {
        guard nodes[index].process != nil else { return }
        nodes[index].diesBeforeSending = true
    }

    /// Moves a node's clock by `offset`, forward or, while the node stood still, back by at most the
    /// time it stood: no clock of a process runs backwards.
    package func moveClock(_ index: Int, by offset: Duration) {
        let node = nodes[index]
        node.clock.offset += offset
        node.arm(now: time)
        arm(node)
    }

    /// Throws `count` datagrams at a node within a millisecond: bytes without meaning, or such as
    /// were sent before, to it or to others.
    package func flood(_ index: Int, count: Int, isReplay: Bool) {
        let addressed = recent.filter { $0.to == index }
        for _ in 0..<count {
            var bytes: [UInt8] = []
            var from = Int(mischief.next() % UInt64(nodes.count))
            if isReplay,
                let old = (mischief.happens(0.8) ? addressed : recent).randomElement(
                    using: &mischief
                )
            {
                bytes = old.bytes
                from = old.from
            } else {
                for _ in 0..<Int(mischief.next() % 1200) {
                    bytes.append(UInt8(truncatingIfNeeded: mischief.next()))
                }
            }
            let late = mischief.duration(in: .zero...(.milliseconds(1)))
            inject(bytes, from: from, to: index, after: late)
        }
    }

    /// Gives a command to a node's process at `instant`; a process started later never gets it.
    package func submit(_ command: Process.Command, to index: Int, at instant: Instant) {
        plan(.command(commands.count, nodes[index].incarnation), for: index, at: max(time, instant))
        commands.append(command)
    }

    /// Gives a command to a node's process now, and answers what it says to that.
    ///
    /// Between steps only. A stopped process gets it when it resumes, a dead one never.
    package func perform(_ command: Process.Command, on index: Int) -> Step {
        drive(nodes[index], command) ?? Step(time: time, node: index)
    }

    /// Does the next thing on the agenda; `nil` when nothing is left until `limit`.
    ///
    /// The world's time is then `limit`.
    package func step(until limit: Instant) -> Step? {
        while let (_, event) = network.schedule.pop(until: limit) {
            if let step = perform(event) { return step }
        }
        return nil
    }

    /// Records a remark of the run in the trace.
    package func note(_ text: String, node: Int? = nil) {
        record(node, .note, text)
    }

    // 1. Wait for readiness, deadline or command: the agenda's next entry.
    private func perform(_ event: WorldEvent) -> Step? {
        let node = nodes[event.node]
        switch event.kind {
        case .datagram(let bytes, let from, let path):
            if node.firewall?.admits(path, now: time) == false || mustWait(node, event) {
                return nil
            }
            return deliver(bytes, from: from, on: path, to: node)
        case .timer(node.incarnation): return wake(node)
        case .command(let index, node.incarnation): return drive(node, commands[index])
        case .resume(node.incarnation) where node.isPaused: return resume(node)
        case .timer, .command, .resume: return nil
        }
    }

    private func plan(_ kind: WorldEvent.Kind, for node: Int, at instant: Instant) {
        network.schedule.plan(WorldEvent(node: node, kind: kind), at: instant)
    }

    /// Whether a slow node is busy still, so that the datagram was put off or, behind too many
    /// others, lost.
    private func mustWait(_ node: SimulatedNode<Process>, _ event: WorldEvent) -> Bool {
        guard node.cost > .zero || node.backlog > 0 else { return false }
        if event.isDeferred { node.backlog -= 1 }
        guard node.busyUntil > time else {
            node.busyUntil = time + node.cost
            return false
        }
        guard node.backlog < SimulatedNode<Process>.socketBuffer else { return true }
        node.backlog += 1
        var later = event
        later.isDeferred = true
        network.schedule.plan(later, at: node.busyUntil)
        return true
    }

    private func deliver(
        _ bytes: [UInt8],
        from: Int,
        on path: NetworkPath,
        to node: SimulatedNode<Process>
    ) -> Step? {
        if let share = forgedErrors, node.process == nil || mischief.happens(share),
            let address = path.local?.with(port: node.address.port),
            let error = Process.portUnreachable(address, quote: Array(bytes.prefix(64)))
        {
            submit(error, to: from, at: time + baseDelay)
        }
        guard node.process != nil else { return nil }
        delivered.datagrams &+= 1
        delivered.bytes &+= UInt64(bytes.count)
        guard !node.isPaused else {
            keep(.datagram(bytes, on: path), for: node)
            return nil
        }
        let event = TraceEvent(
            time: time,
            node: node.index,
            kind: .datagram,
            byteCount: bytes.count,
            from: from
        )
        trace.record(event, bytes: bytes)
        // 2. Read the clock once: the node asks its own inside `drive` and nowhere else.
        node.drive(datagram: bytes.raw, on: path, now: time)
        return settle(node)
    }

    /// Handles the pending wake-up of a node; its deadline may have moved to later meanwhile.
    private func wake(_ node: SimulatedNode<Process>) -> Step? {
        guard node.planned == time else { return nil }
        node.planned = nil
        guard let armed = node.armed, !node.isPaused else { return nil }
        if armed > time {
            arm(node)
            return nil
        }
        if node.cost > .zero {
            guard node.busyUntil <= time else {
                node.armed = node.busyUntil
                arm(node)
                return nil
            }
            node.busyUntil = time + node.cost
        }
        node.spins = node.lastWake == time ? node.spins + 1 : 0
        node.lastWake = time
        record(node.index, .timer)
        node.driveTimer(now: time)
        return settle(node)
    }

    private func arm(_ node: SimulatedNode<Process>) {
        guard let armed = node.armed, armed < node.planned ?? .distantFuture else { return }
        node.planned = armed
        plan(.timer(node.incarnation), for: node.index, at: armed)
    }

    private func drive(_ node: SimulatedNode<Process>, _ command: Process.Command) -> Step? {
        guard node.process != nil else { return nil }
        guard !node.isPaused else {
            keep(.command(command), for: node)
            return nil
        }
        record(node.index, .command)
        node.drive(command: command, now: time)
        return settle(node)
    }

    /// Keeps a stimulus for a stopped process: datagrams as its socket's buffer would, commands all.
    private func keep(_ stimulus: Stimulus<Process.Command>, for node: SimulatedNode<Process>) {
        if case .datagram = stimulus, node.waiting.count >= SimulatedNode<Process>.socketBuffer {
            return
        }
        node.waiting.append(stimulus)
    }

    /// Handles one waiting stimulus in each step, so that checkers see every state in between.
    private func resume(_ node: SimulatedNode<Process>) -> Step {
        if !node.waiting.isEmpty {
            switch node.waiting.removeFirst() {
            case .datagram(let bytes, let path):
                node.drive(datagram: bytes.raw, on: path, now: time)
            case .command(let command): node.drive(command: command, now: time)
            }
        }
        guard node.waiting.isEmpty else {
            plan(.resume(node.incarnation), for: node.index, at: time)
            return settle(node)
        }
        node.isPaused = false
        record(node.index, .resume)
        // A deadline that passed meanwhile is handled late, as by a real timer.
        if let armed = node.armed, armed <= time { node.driveTimer(now: time) }
        return settle(node)
    }

    // 5. Send the batch, hand out the events, arm the deadline, go to 1.
    private func settle(_ node: SimulatedNode<Process>) -> Step {
        if node.diesBeforeSending {
            crash(node.index)
            return Step(time: time, node: node.index)
        }
        if !node.batch.isEmpty {
            for entry in node.batch.entries {
                route(entry, from: node)
            }
            node.batch.removeAll()
        }
        var step = Step(time: time, node: node.index)
        if !node.events.isEmpty {
            step.events = node.events
            node.events.removeAll(keepingCapacity: true)
        }
        arm(node)
        return step
    }

    /// Sends bytes in the name of a node, as somebody who kept or forged a datagram could.
    package func inject(_ bytes: [UInt8], from: Int, to: Int, after delay: Duration? = nil) {
        let arrival: Instant = time + (delay ?? baseDelay)
        let path: NetworkPath = NetworkPath(
            nodes[from].address,
            from: nodes[to].address.with(port: 0)
        )
        plan(.datagram(bytes, from: from, on: path), for: to, at: arrival)
    }

    /// Sends a datagram to the nodes at its destination, unless the node has lost its source address.
    private func route(_ entry: DatagramBatch.Entry, from node: SimulatedNode<Process>) {
        let source: SocketAddress = entry.source?.with(port: node.address.port) ?? node.address
        guard source == node.address || source == node.secondAddress else { return }
        var target: SocketAddress?
        if case .address(let address) = entry.destination {
            node.firewall?.sent(on: NetworkPath(address, from: source.with(port: 0)), now: time)
            target = address
        }
        let bytes: [UInt8] = node.batch.bytes(of: entry)
        entry.destination.forEachNode(
            of: nodes.count,
            from: node.index,
            address: {
                nodes[$0].secondAddress == target ? target ?? nodes[$0].address : nodes[$0].address
            },
            {
                send(
                    bytes,
                    from: node,
                    to: $0,
                    on: NetworkPath(source, from: target?.with(port: 0))
                )
            }
        )
    }

    /// `path` is as the receiver sees it.
    private func send(
        _ bytes: [UInt8],
        from node: SimulatedNode<Process>,
        to: Int,
        on path: NetworkPath
    ) {
        sentBytes += UInt64(bytes.count)
        nodes[to].addressedBytes += UInt64(bytes.count)
        if let gate, !gate(bytes, node.index, to) { return }
        if let drops, let code = Process.messageCode(in: bytes), drops.codes.contains(code) {
            if mischief.happens(drops.probability) { return }
        }
        if keepsRecent {
            if recent.count >= Self.recentCount { recent.removeFirst(Self.recentCount / 2) }
            recent.append((bytes, node.index, to))
        }
        network.send(bytes, from: node.index, to: to) {
            WorldEvent(node: to, kind: .datagram($0, from: node.index, on: path))
        }
    }

    private func record(_ node: Int?, _ kind: TraceEvent.Kind, _ text: String = "") {
        trace.record(TraceEvent(time: time, node: node, kind: kind, text: text))
    }
}

/// Declared outside the generic class, so that the schedule is always specialized.
private struct WorldEvent {
    enum Kind {
        case datagram([UInt8], from: Int, on: NetworkPath)
        case timer(_ incarnation: UInt32)
        case command(_ index: Int, _ incarnation: UInt32)
        case resume(_ incarnation: UInt32)
    }

    let node: Int
    let kind: Kind
    /// Whether the event is part of a slow node's backlog.
    var isDeferred: Bool = false
}
