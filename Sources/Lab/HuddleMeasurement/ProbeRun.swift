import Huddle
import HuddleClient
import MeshNet
import MeshWire

/// One measurement, which sends probes on a fixed schedule and reports each reply or timeout.
///
/// Round trips count from the scheduled time, so a stall of either node shows in every probe it delays.
/// Apart from its initializer, the type is used only on the service's executor.
final class ProbeRun {
    private struct Pending {
        let number: UInt64
        let sequence: Int
        let due: Instant
        /// Timeouts count from here, so that a sender that falls behind does not cause loss.
        let sent: Instant
        let recipient: ParticipantID
    }

    private static let reviewInterval: Duration = .milliseconds(50)
    private static let statusInterval: Duration = .milliseconds(500)

    private let plan: ProbePlan
    /// A peer that restarts becomes another participant.
    private var peer: Participant
    private let session: Session
    private let report: (ProbeSample) -> Void
    private let ticks: AsyncStream<Void>
    private let wake: AsyncStream<Void>.Continuation
    /// In the order of sending.
    private var pending: Queue<Pending> = Queue()
    private var answered: Set<Int> = []
    private var start: Instant = .zero
    private var ownID: ParticipantID?
    private var sentCount: Int = 0
    private var lastReview: Instant = .zero
    private var drops: ProbeDrops = ProbeDrops()
    /// When replies arrived, since the oldest pending probe was sent.
    private var replyTimes: Queue<Instant> = Queue()
    private var greetingTime: Duration = .zero
    private var statusRequest: UInt64?
    private var nextStatus: Instant = .zero
    private var peerLoads: Set<ProbePlan.Load> = []

    init(
        _ plan: ProbePlan,
        peer: Participant,
        session: Session,
        report: @escaping (ProbeSample) -> Void
    ) {
        self.plan = plan
        self.peer = peer
        self.session = session
        self.report = report
        (ticks, wake) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
    }

    /// Runs until every probe has an outcome, or the task is cancelled.
    func run(on service: isolated ProbeService) async throws(ControlFailure) {
        // The loop's timer is more punctual than a sleeping task.
        let timer: LoopTimer = service.loop.makeTimer { [wake] in wake.yield() }
        defer {
            service.loop.remove(timer)
            while let probe = pending.popFirst() { service.forget(probe.number) }
            if let statusRequest { service.forget(statusRequest) }
        }
        ownID = await session.localParticipant?.participantID
        var iterator: AsyncStream<Void>.Iterator = ticks.makeAsyncIterator()
        let began: Instant = SystemClock.now()
        try await greet(on: service, timer: timer, ticks: &iterator)
        greetingTime = SystemClock.now() - began
        if let load = plan.load, peerLoads.contains(load == .send ? .receive : .send) {
            throw plan.linkIsBusy
        }
        let generator = LoadGenerator(session: session, recipient: peer.participantID)
        let load: Task<Void, Never>? = plan.load == .send ? Task { await generator.run() } : nil
        defer { load?.cancel() }

        let interval: Duration = .microseconds(Int64(plan.intervalMilliseconds * 1000))
        start = SystemClock.now() + .milliseconds(1)
        repeat {
            try await review(on: service)
            while sentCount < plan.count, start + interval * sentCount <= SystemClock.now() {
                await send(sentCount, due: start + interval * sentCount, on: service)
                sentCount += 1
                try await review(on: service)
            }
            expire(on: service)
            let due: Instant? = sentCount < plan.count ? start + interval * sentCount : nil
            guard let deadline = earliest(due, pending.first.map { $0.sent + plan.timeout }) else {
                return
            }
            service.loop.arm(timer, at: min(deadline, statusDue ?? deadline))
        } while await iterator.next(isolation: service) != nil
    }

    /// When to ask the peer whether it has dropped replies; only while a fast probe is overdue.
    private var statusDue: Instant? {
        guard plan.lane == .fast, statusRequest == nil, let oldest = pending.first else {
            return nil
        }
        return max(oldest.sent + Self.statusInterval, nextStatus)
    }

    private func requestStatus(on service: isolated ProbeService) async {
        let number: UInt64 = service.expect(from: peer.node) { [unowned self] counters in
            let status: Probe.Status = Probe.Status(counters)
            drops.updateRemote(status.fast)
            replyTimes.append(SystemClock.now())
            (peerLoads, statusRequest) = (status.loads, nil)
            wake.yield()
        }
        (statusRequest, nextStatus) = (number, SystemClock.now() + Self.statusInterval)
        let bytes: [UInt8] = Probe(.requestStatus, number: number).encoded(size: 0)
        await service.send(bytes, mode: .reliable, to: peer.participantID, in: session)
    }

    /// Follows the peer across a restart, and keeps the drops of both nodes current.
    private func review(on service: isolated ProbeService) async throws(ControlFailure) {
        if let statusDue, statusDue <= SystemClock.now() { await requestStatus(on: service) }
        guard SystemClock.now() >= lastReview + Self.reviewInterval else { return }
        lastReview = SystemClock.now()
        if plan.lane == .fast { drops.updateLocal(service.status(of: peer.node).fast) }
        let node: NodeID = peer.node
        guard let current = await session.participants.last(where: { $0.node == node }) else {
            // A peer that has stopped may return. If this node has left the room, the caller says so.
            if await session.localParticipant?.participantID == ownID { return }
            let members: [Member] = await service.node.read(\.stay.members.all)
            if members.isEmpty || members.contains(where: { $0.node == node }) { return }
            throw interruption("is no longer in this node's room")
        }
        guard current.participantID != peer.participantID else { return }
        guard plan.load == nil else {
            throw interruption("restarted or rejoined during the measurement")
        }
        peer = current
        if let number = statusRequest.take() { service.forget(number) }
    }

    private func interruption(_ cause: String) -> ControlFailure {
        ControlFailure(
            "noPeer",
            "'\(plan.peer)' \(cause)",
            hint: "run 'huddle peers' to check the link, then measure again",
            exit: 4
        )
    }

    /// Exchanges one unreported probe, which shows that the peer answers and opens the channels.
    private func greet(
        on service: isolated ProbeService,
        timer: LoopTimer,
        ticks: inout AsyncStream<Void>.Iterator
    ) async throws(ControlFailure) {
        var isAnswered: Bool = false
        let number: UInt64 = service.expect(from: peer.node) { [wake] _ in
            isAnswered = true
            wake.yield()
        }
        defer { service.forget(number) }
        let deadline: Instant = SystemClock.now() + .seconds(10)
        // The channel keeps order, so the status arrives before the answer.
        await requestStatus(on: service)
        let bytes: [UInt8] = Probe(.request, number: number).encoded(size: 0)
        if plan.lane == .fast {
            let unawaited: [UInt8] = Probe(.request, number: ~number).encoded(size: 0)
            await service.send(unawaited, mode: .unreliable, to: peer.participantID, in: session)
        }
        await service.send(bytes, mode: .reliable, to: peer.participantID, in: session)
        while !isAnswered, SystemClock.now() < deadline {
            service.loop.arm(timer, at: deadline)
            guard await ticks.next(isolation: service) != nil else { break }
        }
        guard !isAnswered else { return }
        throw ControlFailure(
            "noAnswer",
            "'\(plan.peer)' did not answer within 10 s",
            hint:
                "only nodes started with 'huddle up' answer; run 'huddle peers' to check the link",
            exit: 4
        )
    }

    private func send(_ sequence: Int, due: Instant, on service: isolated ProbeService) async {
        let number: UInt64 = service.expect(from: peer.node) { [unowned self] remote in
            var sample: ProbeSample = sample(sequence, due: due)
            sample.rttMilliseconds = (SystemClock.now() - due).milliseconds
            sample.progress = plan.load.map { load in
                let local: Probe.Counters = service.counters(of: peer.node)
                let (sender, receiver) = load == .send ? (local, remote) : (remote, local)
                return ProbeSample.Progress(
                    seconds: Double(receiver.nanoseconds) / 1e9,
                    bytes: receiver.receivedBytes,
                    retransmittedBytes: sender.retransmittedBytes
                )
            }
            answered.insert(sequence)
            replyTimes.append(SystemClock.now())
            report(sample)
            wake.yield()
        }
        pending.append(
            Pending(
                number: number,
                sequence: sequence,
                due: due,
                sent: SystemClock.now(),
                recipient: peer.participantID
            )
        )
        // A request for counters ends the peer's load, which a run in the other direction may need.
        let wantsLoad: Bool =
            plan.load == .receive
            ? sequence + 1 < plan.count
            : plan.load == .send && service.isMeasuring(.receive, with: peer.node)
        let kind: Probe.Kind =
            wantsLoad ? .requestLoad : plan.load == nil ? .request : .requestCounters
        await service.send(
            Probe(kind, number: number).encoded(size: plan.size),
            mode: plan.lane == .fast ? .unreliable : .reliable,
            to: peer.participantID,
            in: session
        )
    }

    /// Removes the oldest probes that were answered, and reports those that have timed out.
    private func expire(on service: isolated ProbeService) {
        while let probe = pending.first {
            while let time = replyTimes.first, time < probe.sent { replyTimes.popFirst() }
            if answered.remove(probe.sequence) == nil {
                // A restarted peer does not answer what its predecessor was sent.
                let isOrphaned: Bool = probe.recipient != peer.participantID
                guard isOrphaned || probe.sent + plan.timeout <= SystemClock.now() else { return }
                service.forget(probe.number)
                var unanswered: ProbeSample = sample(probe.sequence, due: probe.due)
                if plan.lane == .fast {
                    // On a working link, at least the status request has been answered by then.
                    let limit: Instant = probe.sent + Self.statusInterval * 2 + greetingTime
                    drops.noteTimeout(
                        probesSent: sentCount,
                        wasLinkAlive: replyTimes.first.map { $0 <= limit } ?? false
                    )
                    unanswered.droppedSoFar = drops.count
                }
                report(unanswered)
            }
            pending.popFirst()
        }
    }

    private func sample(_ sequence: Int, due: Instant) -> ProbeSample {
        ProbeSample(sequence: sequence, seconds: (due - start).milliseconds / 1000)
    }
}
