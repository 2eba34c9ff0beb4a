import GroupActivities
import Huddle
import HuddleTesting
import Testing

@Suite("Delivery under a random workload")
struct RandomDeliveryTests {
    /// `HUDDLE_DELIVERY_SEEDS=A..B` selects other seeds.
    @Test("every send finishes, and its message is read or reported")
    func workload() async throws {
        let range: String = ProcessInfo.processInfo.environment["HUDDLE_DELIVERY_SEEDS"] ?? "1..3"
        let bounds: [UInt64] = range.split(separator: "..").compactMap { UInt64($0) }
        try #require(bounds.count == 2 && bounds[0] <= bounds[1], "expected seeds as A..B")
        for seed in bounds[0]...bounds[1] {
            let simulation: Simulation = Simulation(seed: seed)
            let faults: [String] = try await Workload(simulation).run(in: simulation)
            if !faults.isEmpty { Issue.record("seed \(seed): \(faults.joined(separator: "\n"))") }
        }
    }
}

/// Hosts that join every session on offer and send in it, while sessions and the network change.
@MainActor
private final class Workload {
    @MainActor
    private final class Participation {
        let client: DeliveryClient
        let id: ParticipantID
        /// For each message number, the participants at the time.
        var sends: [[ParticipantID]] = []
        var reader: Task<Void, Never>?
        var hasLeft: Bool = false

        init(_ client: DeliveryClient, _ id: ParticipantID) {
            self.client = client
            self.id = id
        }
    }

    private let clock: SimulationClock
    private var generator: UInt64
    private var participations: [Participation] = []
    /// The participations that are still sending.
    private var active: [Participation] = []
    private var pendingCalls: [String: Int] = [:]
    private var isDraining: Bool = false

    // Tasks retain the workload, so retaining the simulation here would keep it from shutting down.
    init(_ simulation: Simulation) {
        clock = simulation.clock
        generator = simulation.seed
    }

    /// Returns a description of each violation of the delivery contract.
    func run(in simulation: Simulation) async throws -> [String] {
        for index in 0..<pick([3, 4, 5]) {
            let host: SimulatedParticipant = try await simulation.participant("host\(index)")
            try await host.run { await self.joinSessions(on: host) }
        }
        simulation.network.set(
            loss: pick([0, 0.01, 0.05]),
            delay: .milliseconds(pick([2, 10, 40])),
            jitter: .milliseconds(1)
        )
        for step in 0..<30 {
            try await perform(step < 2 ? step : random(12), in: simulation)
            await simulation.advance(by: .milliseconds(random(800)))
            if random(3) > 0 || step % 3 == 2 { simulation.network.heal() }
        }
        isDraining = true
        for _ in 0..<24 {
            await simulation.advance(by: .seconds(5))
            if await violations().isEmpty { break }
        }
        return await violations()
    }

    private func perform(_ action: Int, in simulation: Simulation) async throws {
        let host: SimulatedParticipant = pick(simulation.participants)
        switch action {
        case 0:
            return try await call("start", on: host) { _ = try await host.node.room?.start("load") }
        case 1:
            return try await call("activate", on: host) {
                _ = try await Canvas(title: "\(self.random(1000))").activate()
            }
        case 2: return simulation.network.partition([host])
        default: if active.isEmpty { return try await perform(random(2), in: simulation) }
        }
        let target: Participation = pick(active)
        let client: DeliveryClient = target.client
        guard !target.hasLeft else { return }
        switch action {
        case 3: try await call("end", on: client.host) { try await client.end() }
        case 4...6:
            target.hasLeft = true
            try await call("leave", on: client.host) {
                target.reader?.cancel()
                try await client.leave()
                await client.sleep(milliseconds: 1 + self.random(2000))
                try await client.session.rejoin()
            }
        default: try await client.start { _ in self.replaceReader(of: target) }
        }
    }

    /// Starts a call that may fail but must finish.
    private func call(
        _ name: String,
        on host: SimulatedParticipant,
        _ body: @escaping @MainActor () async throws -> Void
    ) async throws {
        try await host.run { await self.track(name, body) }
    }

    private func track(_ name: String, _ body: @escaping @MainActor () async throws -> Void) {
        pendingCalls[name, default: 0] += 1
        Task {
            try? await body()
            pendingCalls[name, default: 0] -= 1
        }
    }

    private func joinSessions(on host: SimulatedParticipant) {
        Task {
            for await group in Canvas.sessions() {
                participate(DeliveryClient(host, group.session, group: group, clock: clock))
            }
        }
        Task {
            guard let room: Room = await host.node.room else { return }
            for await update in await room.sessionUpdates()
            where update.activity.identifier == "load" {
                participate(DeliveryClient(host, update.session, clock: clock))
            }
        }
    }

    private func participate(_ client: DeliveryClient) {
        track("join or send") { [self] in
            await client.sleep(milliseconds: pick([0, 0, 300, 2000]))
            let own: Participation = Participation(
                client,
                try await client.session.join().participantID
            )
            // A merge and a rejoin can both offer the session, and give the same participant.
            guard !participations.contains(where: { $0.id == own.id }) else { return }
            Task { await client.collectSessionFailures() }
            participations.append(own)
            active.append(own)
            defer { active.removeAll { $0 === own } }
            replaceReader(of: own)
            while !isDraining {
                let audience: [ParticipantID] = await client.session.participants.map(
                    \.participantID
                )
                guard !own.hasLeft, audience.contains(own.id) else { return }
                let largeSize: Int = client.group == nil ? 2_200_000 : 250_000
                let size: Int = random(150) == 0 ? largeSize : pick([2, 2, 60, 900, 5000])
                let confirm: SendConfirmation = pick([
                    .accepted, .accepted, .delivered, .processed,
                ])
                own.sends.append(audience)
                if confirm == .accepted {
                    await client.post(1, size: size)
                } else {
                    await client.send(1, size: size, confirm: confirm)
                }
                await client.sleep(milliseconds: pick([0, 0, 20, 500]))
            }
        }
    }

    private func replaceReader(of target: Participation) {
        target.reader?.cancel()
        target.reader = Task {
            await target.client.sleep(milliseconds: pick([0, 0, 100, 2000]))
            if !Task.isCancelled { await target.client.read(pause: pick([0, 0, 5, 100])) }
        }
    }

    private func violations() async -> [String] {
        var faults: [String] = pendingCalls.filter { $0.value > 0 }.map { "unfinished: \($0.key)" }
        if participations.allSatisfy(\.client.received.isEmpty) {
            faults.append("nothing was read")
        }
        for sender in participations {
            let client: DeliveryClient = sender.client
            let hasEnded: Bool = await client.session.activity == nil
            let label: String =
                "\(client.group == nil ? "session" : "messenger") of \(client.host.name) (left: \(sender.hasLeft), ended: \(hasEnded))"
            if client.pendingSends > 0 { faults.append("\(label): unfinished sends") }
            for recipient in participations where recipient !== sender {
                let route: String = "\(label) to \(recipient.client.host.name)"
                let read: [Int] = recipient.client.received.filter { $0.sender == sender.id }.map(
                    \.number
                )
                if read != Set(read).sorted() { faults.append("\(route): read as \(read)") }
                if recipient.hasLeft || client.reported.contains(recipient.id) { continue }
                let lost: Set<Int> = client.succeeded.subtracting(read).filter {
                    sender.sends[$0].contains(recipient.id)
                }
                if !lost.isEmpty { faults.append("\(route): lost \(lost.sorted())") }
            }
        }
        return faults
    }

    /// A linear congruential generator.
    private func random(_ bound: Int) -> Int {
        generator = generator &* 6_364_136_223_846_793_005 &+ 1
        return Int(generator >> 33) % bound
    }

    private func pick<Value>(_ values: [Value]) -> Value { values[random(values.count)] }
}
