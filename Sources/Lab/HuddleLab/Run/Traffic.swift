import Huddle
import HuddleMeasurement
import MeshNet
import MeshWire

/// Generates and receives the workloads of one node.
///
/// A message carries its number, from which both ends derive when it was due. A stall therefore counts
/// against every message that it delays.
actor Traffic {
    private let plan: AgentPlan
    private let session: Session
    private let identities: [NodeID]
    private let clock: RunClock
    private let output: @Sendable (Record) -> Void
    private nonisolated var loop: EventLoop { clock.loop }
    private var tasks: [Task<Void, Never>] = []
    private var writers: [Int: KeyWriter] = [:]
    private var isStopped: Bool = false

    nonisolated var unownedExecutor: UnownedSerialExecutor {
        unsafe loop.asUnownedSerialExecutor()
    }

    init(
        _ plan: AgentPlan,
        session: Session,
        identities: [NodeID],
        clock: RunClock,
        output: @escaping @Sendable (Record) -> Void
    ) {
        (self.plan, self.session, self.identities) = (plan, session, identities)
        (self.clock, self.output) = (clock, output)
    }

    func start() {
        for (index, workload) in plan.workloads.enumerated() where workload.lane != .tcp {
            let isSender: Bool = workload.senders.contains(plan.index)
            if workload.kind == .state {
                if isSender { tasks.append(Task { await generateWrites(index) }) }
                continue
            }
            tasks.append(Task { await receive(index, on: "lab.\(index)") })
            tasks.append(Task { await receive(index, on: "lab.\(index).reply") })
            for receiver in workload.receivers where isSender && receiver != plan.index {
                tasks.append(Task { await generate(index, to: receiver) })
            }
        }
    }

    func stop() {
        isStopped = true
        for task in tasks { task.cancel() }
    }

    private func emit(_ event: Record.Event) {
        if !isStopped { output(Record(node: plan.index, time: clock.now, event: event)) }
    }

    private func payload(_ number: Int, of workload: Workload) -> [UInt8] {
        NumberedPayload.make(number: number, size: workload.size(of: number))
    }

    /// The time before which nothing is due; a restarted node skips what it has missed.
    private var resumption: Double { plan.incarnation == 0 ? 0 : clock.now }

    private func generate(_ index: Int, to receiver: Int) async {
        let workload: Workload = plan.workloads[index]
        let begin: Double = resumption
        guard let count = workload.count else {
            if workload.start >= begin { await fillLink(index, to: receiver) }
            return
        }
        for number in 0..<count where workload.dueTime(of: number) >= begin {
            await clock.sleep(until: workload.dueTime(of: number))
            guard !isStopped else { return }
            emit(.sent(workload: index, number: number, to: receiver))
            _ = await send(
                payload(number, of: workload),
                on: "lab.\(index)",
                to: receiver,
                workload
            )
        }
    }

    /// Sends consecutive messages as fast as they are accepted, until the workload ends.
    private func fillLink(_ index: Int, to receiver: Int) async {
        let workload: Workload = plan.workloads[index]
        await clock.sleep(until: workload.start)
        var number: Int = 0
        while !isStopped, clock.now < workload.end {
            if await send(payload(number, of: workload), on: "lab.\(index)", to: receiver, workload)
            {
                number += 1
            } else {
                await clock.sleep(until: clock.now + 0.1)
            }
        }
    }

    /// Returns whether the message was accepted; the runner counts those that never arrive.
    private func send(
        _ payload: [UInt8],
        on channel: String,
        to node: Int,
        _ workload: Workload
    ) async -> Bool {
        guard let peer = await session.participants.last(where: { $0.node == identities[node] })
        else {
            return false
        }
        let recipient: MessageRecipients = .only([peer.participantID])
        do {
            if workload.lane == .fast {
                try await session.sendFast(payload, on: channel, to: recipient)
            } else {
                let left: Duration? =
                    workload.count == nil
                    ? .milliseconds(Int((workload.end - clock.now) * 1000) + 1) : nil
                try await session.send(
                    payload,
                    on: channel,
                    to: recipient,
                    confirm: .accepted,
                    deadline: left
                )
            }
            return true
        } catch {
            return false
        }
    }

    private func receive(_ index: Int, on channel: String) async {
        let workload: Workload = plan.workloads[index]
        let mode: DeliveryMode = workload.lane == .fast ? .unreliable : .reliable
        for await message in await session.messages(on: channel, mode: mode) {
            guard let sender = identities.firstIndex(of: message.sender.node),
                let number = NumberedPayload.number(in: message.payload)
            else { continue }
            if workload.kind == .echo, !channel.hasSuffix("reply") {
                _ = await send(message.payload, on: channel + ".reply", to: sender, workload)
            } else {
                let isIntact: Bool = NumberedPayload.isIntact(
                    message.payload,
                    number: number,
                    size: workload.size(of: number)
                )
                emit(.received(workload: index, number: number, from: sender, isIntact: isIntact))
            }
        }
    }

    private func generateWrites(_ index: Int) async {
        let workload: Workload = plan.workloads[index]
        writers[index] = KeyWriter(session, workload: index, of: plan)
        let begin: Double = resumption
        for number in 0..<(workload.count ?? 0) where workload.dueTime(of: number) >= begin {
            await clock.sleep(until: workload.dueTime(of: number))
            guard !isStopped, let writer = writers[index] else { return }
            let key: String = writer.key(for: number)
            if await writer.isReverted(key) { emit(.reverted(key: key)) }
            Task {
                await writers[index]?.write(
                    payload(number, of: workload),
                    number: number,
                    workload: index,
                    emit: emit
                )
            }
        }
    }
}
