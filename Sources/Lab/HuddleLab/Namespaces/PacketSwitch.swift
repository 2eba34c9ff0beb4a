import HuddleConsole
import MeshFaults
import MeshNet
import MeshWire
import Synchronization

/// Forwards the frames between the hosts of a run through their links, on a thread of its own.
final class PacketSwitch: Sendable {
    private struct State: ~Copyable {
        var ring: FrameRing
        var ports: [SwitchPort]
        /// A frame passes those that carry it in this order, and then its port.
        var queues: [SharedQueue]
        /// The interface that leads to each host; `nil` while the host has no power.
        var interfaces: [Int32?]
        var captures: [Record] = []
        var missedCaptures: Int = 0
        /// Whether Huddle's own packets bypass the links.
        var isRoomExempt: Bool = false
    }

    /// The captured frames that may wait to be written, which is about 100 MB.
    private static let captureLimit: Int = 65_536
    /// The frames that are read before those that are due get their turn.
    private static let batch: Int = 64

    private let state: Mutex<State>

    init(_ plans: [AgentPlan]) throws(SystemError) {
        let ring: FrameRing = try FrameRing()
        let descriptor: Int32 = ring.descriptor
        let traces: TraceLibrary = TraceLibrary(plans[0].traces)
        let queues: [SharedQueue] = plans[0].bottlenecks.map { SharedQueue($0, traces: traces) }
        state = Mutex(
            State(
                ring: ring,
                ports: plans.map(SwitchPort.init),
                queues: queues,
                interfaces: plans.map { _ in nil }
            )
        )
        onThread { [self] in
            while true {
                let deadline: Instant = state.withLock { Self.forward(&$0) }
                _ = waitReadable([descriptor], until: deadline)
            }
        }
    }

    func connect(_ node: Int, to interface: Int32?) {
        state.withLock { $0.interfaces[node] = interface }
    }

    func start(at origin: Instant) {
        state.withLock { state in
            _ = state.ring.takeDrops()
            for index in state.ports.indices { state.ports[index].start(at: origin) }
            for index in state.queues.indices { state.queues[index].start(at: origin) }
        }
    }

    func exemptRoom(_ isExempt: Bool) { state.withLock { $0.isRoomExempt = isExempt } }

    func impair(_ pairs: [NodePair], with conditions: LinkConditions) {
        state.withLock { state in
            for pair in pairs { state.ports[pair.to].impair(from: pair.from, with: conditions) }
        }
    }

    func block(_ blockages: [Blockage], toward node: Int) -> [Record] {
        state.withLock { $0.ports[node].block(blockages) }
    }

    func takeCaptures() -> [Record] { state.withLock { exchange(&$0.captures, with: []) } }

    /// Returns what the links have done, and what the switch itself has lost.
    func finish() -> [Record] {
        state.withLock { state in
            let loss: Record.Event = .overloaded(
                drops: state.ring.takeDrops(),
                missedCaptures: state.missedCaptures
            )
            var records: [Record] = [Record(node: 0, time: 0, event: loss)]
            for index in state.ports.indices { records += state.ports[index].finish() }
            return records
                + state.queues.enumerated().map {
                    Record(node: 0, time: 0, event: .queue(bottleneck: $0, $1.log))
                }
        }
    }

    /// Moves the frames that have arrived or are due, and returns when to do that again.
    private static func forward(_ state: inout State) -> Instant {
        var count: Int = 0
        while count < batch, let frame = state.ring.receive() {
            count += 1
            submit(frame, &state)
        }
        let now: Instant = SystemClock.now()
        // Nothing wakes this thread when the run starts.
        var deadline: Instant = now + .milliseconds(50)
        for index in state.queues.indices {
            while let (bytes, pair, time) = state.queues[index].popDue(now: now) {
                carry(bytes, over: pair, from: index + 1, at: time, &state)
            }
            deadline = min(deadline, state.queues[index].deadline ?? deadline)
        }
        for node in state.ports.indices {
            // Unread frames arrived under the earlier conditions.
            if count < batch { state.ports[node].advance(to: now) }
            while let bytes = state.ports[node].popDue(now: now) { send(bytes, to: node, &state) }
            deadline = min(deadline, state.ports[node].deadline ?? deadline)
        }
        return deadline
    }

    private static func submit(_ raw: FrameRing.Frame, _ state: inout State) {
        guard let sender = state.interfaces.firstIndex(of: raw.interface),
            let frame = EthernetFrame(raw.bytes, nodeCount: state.ports.count)
        else { return }
        for node in frame.receiver.map({ $0..<$0 + 1 }) ?? state.ports.indices where node != sender
        {
            if frame.origin == .huddle, state.isRoomExempt {
                send(raw.bytes, to: node, &state)
            } else {
                carry(
                    raw.bytes,
                    over: NodePair(from: sender, to: node),
                    from: 0,
                    at: raw.arrival,
                    &state
                )
            }
        }
    }

    /// Gives a frame to the next queue on its way, beginning with the one at `first`, or else to its port.
    private static func carry(
        _ bytes: [UInt8],
        over pair: NodePair,
        from first: Int,
        at time: Instant,
        _ state: inout State
    ) {
        for index in first..<state.queues.count where state.queues[index].carries(pair) {
            guard state.queues[index].submit(bytes, of: pair, at: time) else { return }
        }
        guard let frame = EthernetFrame(bytes, nodeCount: state.ports.count) else { return }
        let (passes, capture) = state.ports[pair.to].submit(bytes, frame, from: pair.from, at: time)
        if passes { send(bytes, to: pair.to, &state) }
        guard let capture else { return }
        if state.captures.count < captureLimit {
            state.captures.append(Record(node: pair.to, time: -1, event: .frame(capture)))
        } else {
            state.missedCaptures += 1
        }
    }

    private static func send(_ bytes: [UInt8], to node: Int, _ state: inout State) {
        if let interface = state.interfaces[node] { state.ring.send(bytes, on: interface) }
    }
}
