import Huddle
import HuddleTesting
import Testing

/// A simulated room whose members have all joined one standing session, and whose first member leads.
@MainActor
struct TestRoom {
    let simulation: Simulation
    let members: [SimulatedParticipant]
    let rooms: [Room]
    let sessions: [Session]

    var network: SimulatedNetwork { simulation.network }

    init(
        of count: Int,
        seed: UInt64 = 1,
        policy: PartitionPolicy? = nil,
        isDurable: Bool = false
    ) async throws {
        simulation = policy.map { Simulation(seed: seed, policy: $0) } ?? Simulation(seed: seed)
        simulation.network.set(delay: .milliseconds(5))
        var (rooms, sessions) = ([Room](), [Session]())
        for index in 0..<count {
            let member = try await simulation.participant("m\(index)", isDurable: isDurable)
            let room = try #require(await member.node.room)
            rooms.append(room)
            sessions.append(try await member.run { try await room.standingSession("test") })
        }
        (members, self.rooms, self.sessions) = (simulation.participants, rooms, sessions)
        try await simulation.settle(within: .seconds(10))
    }

    func advance(_ seconds: Double) async { await simulation.advance(by: .seconds(seconds)) }

    /// Cuts these members off from the others, and lets time pass.
    func cutOff(_ indices: Int..., waiting seconds: Double = 3) async {
        network.partition(indices.map { members[$0] })
        await advance(seconds)
    }

    /// Ends all partitions, and waits until the members agree.
    func heal() async throws {
        network.heal()
        try await simulation.settle(within: .seconds(60))
        await advance(1)
    }

    /// Returns the error of Huddle that `body` throws as a member, or `nil` if it succeeds.
    func failure(
        as index: Int,
        _ body: @escaping @MainActor (Session) async throws -> Void
    ) async throws -> HuddleError? {
        do {
            try await run(as: index, body)
            return nil
        } catch ValueError.failed(let error) {
            return error
        } catch let error as HuddleError {
            return error
        }
    }

    /// Runs `body` as a member, with its handle of the session.
    @discardableResult
    func run<Result: Sendable>(
        as index: Int,
        _ body: @escaping @MainActor (Session) async throws -> Result
    ) async throws -> Result {
        try await members[index].run { [session = sessions[index]] in try await body(session) }
    }

    /// Starts `body` as a member, and returns before it ends.
    @discardableResult
    func start<Result: Sendable>(
        as index: Int,
        _ body: @escaping @MainActor (Session) async throws -> Result
    ) async throws -> Task<Result, any Error> {
        try await run(as: index) { session in Task { try await body(session) } }
    }

    /// Lets virtual time pass until the task ends, and fails if that takes a minute.
    func result<Result: Sendable>(of task: Task<Result, any Error>) async throws -> Result {
        try await members[0].run { try await task.value }
    }
}
