package import Huddle
package import HuddleClient
import MeshEngine
import MeshNet
import MeshTransport
import MeshWire

/// Answers the probes of other members, and passes replies to the measurements of this node.
package actor ProbeService {
    /// Bulk data for a peer stops this long after its last request, so it cannot outlive a client.
    private static let lease: Duration = .seconds(3)

    let node: Node
    nonisolated let loop: EventLoop
    private var lastNumber: UInt64 = .random(in: 0...UInt64.max)
    private var awaited: [UInt64: (from: NodeID, handler: (Probe.Counters) -> Void)] = [:]
    private var receivedBytes: [NodeID: UInt64] = [:]
    private var loads: [NodeID: (expiry: Instant, task: Task<Void, Never>)] = [:]
    /// The directions in which this node is measuring goodput.
    private var measuredLoads: [NodeID: Set<ProbePlan.Load>] = [:]

    package nonisolated var unownedExecutor: UnownedSerialExecutor {
        unsafe loop.asUnownedSerialExecutor()
    }

    package init(node: Node) {
        self.node = node
        loop = node.loop
    }

    /// Serves each room that the node enters, until the task is cancelled.
    package func run() async {
        let updates: MailboxSequence<RoomUpdate> = await node.updates()
        await serveRoom()
        for await _ in updates { await serveRoom() }
    }

    /// Registers a handler for one reply from `peer`, and returns the number for the request.
    func expect(from peer: NodeID, _ handler: @escaping (Probe.Counters) -> Void) -> UInt64 {
        lastNumber &+= 1
        awaited[lastNumber] = (peer, handler)
        return lastNumber
    }

    func forget(_ number: UInt64) { awaited[number] = nil }

    /// This node's totals for the link to `peer`.
    func counters(of peer: NodeID) -> Probe.Counters {
        let link: TransportStatistics? = node.assumeIsolated {
            $0.read(\.network.status).links.first { $0.process.nodeID == peer }?.transport
        }
        return Probe.Counters(
            nanoseconds: SystemClock.now().nanoseconds,
            receivedBytes: receivedBytes[peer] ?? 0,
            retransmittedBytes: link?.retransmittedBytes ?? 0
        )
    }

    /// This node's side of the link to `peer`.
    func status(of peer: NodeID) -> Probe.Status {
        Probe.Status(
            loads: measuredLoads[peer] ?? [],
            fast: node.assumeIsolated { $0.fastTotals[peer] } ?? FastTotals()
        )
    }

    func isMeasuring(_ load: ProbePlan.Load, with peer: NodeID) -> Bool {
        measuredLoads[peer]?.contains(load) == true
    }

    /// Measures the link to `peer`, and passes each sample to `report` on the node's thread.
    package func measure(
        _ plan: ProbePlan,
        peer: Participant,
        in session: Session,
        report: @escaping @Sendable (ProbeSample) -> Void
    ) async throws(ControlFailure) {
        // The receiver counts bytes per sender, so two runs in one direction would each report both.
        if let load = plan.load, !measuredLoads[peer.node, default: []].insert(load).inserted {
            throw plan.linkIsBusy
        }
        defer {
            if let load = plan.load { measuredLoads[peer.node]?.remove(load) }
            if measuredLoads[peer.node]?.isEmpty == true { measuredLoads[peer.node] = nil }
        }
        try await ProbeRun(plan, peer: peer, session: session, report: report).run(on: self)
    }

    /// Sends a probe; one for a peer that is unreachable counts as lost.
    func send(
        _ bytes: [UInt8],
        mode: DeliveryMode,
        to peer: ParticipantID,
        in session: Session
    ) async {
        if mode == .unreliable {
            try? await session.sendFast(bytes, on: Probe.channel, to: .only([peer]))
        } else {
            try? await session.send(
                bytes,
                on: Probe.channel,
                to: .only([peer]),
                confirm: .accepted,
                deadline: .seconds(30)
            )
        }
    }

    private func serveRoom() async {
        guard let session = await node.room?.shared else { return }
        async let reliable: Void = answer(.reliable, in: session)
        async let fast: Void = answer(.unreliable, in: session)
        for await message in await session.messages(on: Probe.loadChannel) {
            receivedBytes[message.sender.node, default: 0] += UInt64(message.payload.count)
        }
        _ = await (reliable, fast)
        for load in loads.values { load.task.cancel() }
        (loads, receivedBytes) = ([:], [:])
    }

    private func answer(_ mode: DeliveryMode, in session: Session) async {
        for await message in await session.messages(on: Probe.channel, mode: mode) {
            guard var probe = try? Probe(decoding: message.payload) else { continue }
            let peer: NodeID = message.sender.node
            if probe.kind == .reply {
                guard awaited[probe.number]?.from == peer else { continue }
                awaited.removeValue(forKey: probe.number)?.handler(probe.counters)
                continue
            }
            if probe.kind == .requestLoad { renewLoad(for: message.sender, in: session) }
            if probe.kind == .requestCounters { loads.removeValue(forKey: peer)?.task.cancel() }
            if probe.kind == .requestStatus {
                probe.counters = status(of: peer).counters
            } else if probe.kind != .request {
                probe.counters = counters(of: peer)
            }
            probe.kind = .reply
            let size: Int = min(message.payload.count, ProbePlan.sizes.upperBound)
            await send(probe.encoded(size: size), mode: mode, to: message.from, in: session)
        }
    }

    private func renewLoad(for peer: Participant, in session: Session) {
        let task: Task<Void, Never> =
            loads[peer.node]?.task
            ?? Task {
                let generator = LoadGenerator(session: session, recipient: peer.participantID)
                async let _: Void = generator.run()
                while !Task.isCancelled, let left = loads[peer.node].map({ $0.expiry - loop.now }) {
                    if left <= .zero { loads[peer.node] = nil }
                    await loop.sleep(for: left)
                }
            }
        loads[peer.node] = (loop.now + Self.lease, task)
    }
}
