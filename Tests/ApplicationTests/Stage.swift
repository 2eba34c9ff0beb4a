import Huddle
import HuddleTesting

/// A simulated room whose members have joined one session, in which the first leads.
@MainActor
final class Stage {
    let simulation: Simulation
    private(set) var members: [SimulatedParticipant] = []

    init(
        _ count: Int,
        _ policy: PartitionPolicy? = nil,
        isDurable: Bool = false
    ) async throws {
        simulation = policy.map { Simulation(seed: 1, policy: $0) } ?? Simulation(seed: 1)
        simulation.network.set(delay: .milliseconds(5))
        for index in 0..<count {
            try await add(isDurable: isDurable)
            try await run(index) { _ in }
        }
        await advance(0.1)
    }

    func add(isDurable: Bool = false) async throws {
        members.append(try await simulation.participant("m\(members.count)", isDurable: isDurable))
    }

    func restart(_ index: Int) async throws {
        members[index] = try await simulation.restart(members[index])
    }

    func cutPowerAndRestartAll() async throws {
        for member in members { await member.cutPower() }
        for index in members.indices { try await restart(index) }
        await advance(5)
    }

    @discardableResult
    func run<Value: Sendable>(
        _ index: Int,
        in name: String = "test",
        _ body: @escaping @MainActor (Session) async throws -> Value
    ) async throws -> Value {
        try await members[index].run(within: .seconds(600)) {
            try await body(Room.current().standingSession(name))
        }
    }

    @discardableResult
    func start<Value: Sendable>(
        _ index: Int,
        _ body: @escaping @MainActor (Session) async throws -> Value
    ) async throws -> Task<Value, any Error> {
        try await run(index) { session in Task { try await body(session) } }
    }

    /// Lets time pass until `body` returns.
    @discardableResult
    func wait<Value: Sendable>(
        _ body: @escaping @MainActor () async throws -> Value
    ) async throws -> Value {
        try await members[0].run(within: .seconds(600)) { try await body() }
    }

    func replicas<State: ReplicableState>(_ initial: State) async throws -> [Replicated<State>] {
        var replicas: [Replicated<State>] = []
        for index in members.indices {
            replicas.append(try await run(index) { try await $0.replicate(initial) })
        }
        return replicas
    }

    /// Returns the error of Huddle that `body` throws, if any.
    func failure(_ body: @escaping @MainActor () async throws -> Void) async throws -> HuddleError?
    {
        do { try await wait(body) } catch let error as HuddleError { return error }
        return nil
    }

    func isolate(_ index: Int, waiting seconds: Double = 2) async {
        simulation.network.partition([members[index]])
        await advance(seconds)
    }

    func heal() async throws {
        simulation.network.heal()
        try await simulation.settle(within: .seconds(60))
        await advance(1)
    }

    func advance(_ seconds: Double) async { await simulation.advance(by: .seconds(seconds)) }
    func sleep(_ seconds: Double) async {
        try? await simulation.clock.sleep(for: .seconds(seconds))
    }
}

@MainActor
final class Box<Value> {
    var value: Value
    init(_ value: Value) { self.value = value }
}
