import Huddle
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
    }

    private let plan: ProbePlan
    private let peer: Participant
    private let session: Session
    private let report: (ProbeSample) -> Void
    private let ticks: AsyncStream<Void>
    private let wake: AsyncStream<Void>.Continuation
    /// In the order of sending.
    private var pending: Queue<Pending> = Queue()
    private var answered: Set<Int> = []
    private var start: Instant = .zero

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
        }
        var iterator: AsyncStream<Void>.Iterator = ticks.makeAsyncIterator()
        try await greet(on: service, timer: timer, ticks: &iterator)
        let generator = LoadGenerator(session: session, recipient: peer.participantID)
        let load: Task<Void, Never>? = plan.load == .send ? Task { await generator.run() } : nil
        defer { load?.cancel() }

        let interval: Duration = .microseconds(Int64(plan.intervalMilliseconds * 1000))
        var next: Int = 0
        start = SystemClock.now() + .milliseconds(1)
        repeat {
            while next < plan.count, start + interval * next <= SystemClock.now() {
                await send(next, due: start + interval * next, on: service)
                next += 1
            }
            expire(on: service)
            let due: Instant? = next < plan.count ? start + interval * next : nil
            guard let deadline = earliest(due, pending.first.map { $0.due + plan.timeout }) else {
                return
            }
            service.loop.arm(timer, at: deadline)
        } while await iterator.next(isolation: service) != nil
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
        service.loop.arm(timer, at: SystemClock.now() + .seconds(10))
        let bytes: [UInt8] = Probe(.request, number: number).encoded(size: 0)
        if plan.lane == .fast {
            let unawaited: [UInt8] = Probe(.request, number: ~number).encoded(size: 0)
            await service.send(unawaited, mode: .unreliable, to: peer.participantID, in: session)
        }
        await service.send(bytes, mode: .reliable, to: peer.participantID, in: session)
        await ticks.next(isolation: service)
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
            report(sample)
            wake.yield()
        }
        pending.append(Pending(number: number, sequence: sequence, due: due))
        let wantsLoad: Bool = plan.load == .receive && sequence + 1 < plan.count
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
            if answered.remove(probe.sequence) == nil {
                guard probe.due + plan.timeout <= SystemClock.now() else { return }
                service.forget(probe.number)
                report(sample(probe.sequence, due: probe.due))
            }
            pending.popFirst()
        }
    }

    private func sample(_ sequence: Int, due: Instant) -> ProbeSample {
        ProbeSample(sequence: sequence, seconds: (due - start).milliseconds / 1000)
    }
}

extension ProbeService {
    /// Measures the link to `peer`, and passes each sample to `report` on the node's thread.
    func measure(
        _ plan: ProbePlan,
        peer: Participant,
        in session: Session,
        report: @escaping @Sendable (ProbeSample) -> Void
    ) async throws(ControlFailure) {
        try await ProbeRun(plan, peer: peer, session: session, report: report).run(on: self)
    }
}
