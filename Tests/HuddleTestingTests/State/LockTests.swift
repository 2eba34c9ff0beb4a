import Huddle
import HuddleTesting
import Testing

@MainActor
@Suite("Locks and ephemeral values of a session")
struct LockTests {
    private nonisolated static let policies: [PartitionPolicy] = [.available, .majority]

    private func isolate(_ index: Int, in room: TestRoom) {
        room.network.partition(
            [room.members[index]],
            room.members.indices.filter { $0 != index }.map { room.members[$0] }
        )
    }

    private func keys(in room: TestRoom) async -> [[String]] {
        var all: [[String]] = []
        for session in room.sessions { all.append(await session.values.all.map(\.key)) }
        return all
    }

    @Test("waiters are served in order, and one that is cancelled or times out leaves the queue")
    func order() async throws {
        let room = try await TestRoom(of: 3)
        let first = try await room.run(as: 2) { try await $0.lock("x", timeout: .zero) }
        let cancelled = try await room.start(as: 0) { try await $0.lock("x") }
        var waiters: [Task<UInt64, any Error>] = []
        for index in [1, 2, 0] {
            await room.advance(0.1)
            waiters.append(
                try await room.start(as: index) { try await $0.withLock("x") { $0.token } }
            )
        }
        cancelled.cancel()
        let late = await #expect(throws: HuddleError.self) {
            try await room.run(as: 1) { try await $0.lock("x", timeout: .seconds(20)) }
        }
        #expect(late?.kind == .timedOut && first.isHeld)
        try await room.run(as: 2) { _ in await first.release() }
        #expect(!first.isHeld)
        var tokens: [UInt64] = []
        for waiter in waiters { tokens.append(try await room.result(of: waiter) - first.token) }
        #expect(tokens == [1, 2, 3])
    }

    @Test(
        "a holder that is cut off gives up well before the next begins",
        arguments: policies,
        [0, 2]
    )
    func partition(policy: PartitionPolicy, holder: Int) async throws {
        let room = try await TestRoom(of: 3, policy: policy)
        let clock = room.simulation.clock
        var ending: (token: UInt64, end: SimulationClock.Instant, isHeld: Bool)?
        let work = try await room.start(as: holder) {
            try await $0.withLock("x") { @MainActor lock in
                try? await clock.sleep(for: .seconds(50))
                ending = (lock.token, clock.now, lock.isHeld)
            }
        }
        await room.advance(10)
        let cut = clock.now
        isolate(holder, in: room)
        let next = try await room.run(as: 1) { try await $0.lock("x") }
        let begin = clock.now
        let error = await #expect(throws: HuddleError.self) { try await room.result(of: work) }
        #expect(error?.kind == .lockLost)
        let former = try #require(ending)
        #expect(!former.isHeld && former.token < next.token)
        #expect(
            former.end.duration(to: begin) >= .seconds(2) && cut.duration(to: begin) < .seconds(7)
        )
    }

    @Test("a lock outlasts the leader and a short cut", arguments: policies)
    func failover(policy: PartitionPolicy) async throws {
        let room = try await TestRoom(of: 4, policy: policy)
        let lock = try await room.run(as: 3) { try await $0.lock("x") }
        await room.members[0].kill()
        await room.advance(10)
        isolate(3, in: room)
        await room.advance(1)
        room.network.heal()
        await room.advance(10)
        #expect(try await room.run(as: 3) { _ in await lock.confirm() })
    }

    @Test("an adopted side grants a larger token, and a merge leaves one holder")
    func adoption() async throws {
        let room = try await TestRoom(of: 3)
        let old = try await room.run(as: 0) { try await $0.lock("x") }
        await room.advance(1)
        isolate(2, in: room)
        let waiter = try await room.start(as: 2) { try await $0.lock("x") }
        await room.advance(10)
        try await room.run(as: 2) { _ in try await room.rooms[2].adoptPrimary() }
        let new = try await room.result(of: waiter)
        #expect(old.isHeld && new.isHeld && new.token > old.token)
        room.network.heal()
        await room.advance(10)
        #expect(old.isHeld != new.isHeld)
    }

    @Test("a lock ends with its last reference, and with the node's stay in the room")
    func lifetime() async throws {
        let room = try await TestRoom(of: 3)
        try await room.run(as: 1) { _ = try await $0.lock("x") }
        let lock = try await room.run(as: 2) { try await $0.lock("x", timeout: .seconds(1)) }
        let waiter = try await room.start(as: 2) { try await $0.lock("x") }
        try await room.members[2].stop()
        #expect(!lock.isHeld)
        await #expect(throws: HuddleError.self) { try await room.result(of: waiter) }
    }

    @Test(
        "an ephemeral value goes while its node is away, and returns unless it was deleted",
        arguments: policies,
        [8.0, 40]
    )
    func presence(policy: PartitionPolicy, absence: Double) async throws {
        let room = try await TestRoom(of: 3, policy: policy)
        let owner = Values.Owner(on: room.members[2].node)
        for key in ["deleted", "here"] {
            try await room.run(as: 2) { try await $0.values.set(key, to: [1], ownedBy: owner) }
        }
        try await room.run(as: 0) { try await $0.values.delete("deleted") }
        await room.advance(1)
        isolate(2, in: room)
        await room.advance(5)
        #expect(await keys(in: room) == [["here"], ["here"], ["here"]])
        await room.advance(absence - 5)
        #expect(await keys(in: room) == [[], [], ["here"]])
        room.network.heal()
        await room.advance(15)
        try await room.run(as: 2) { try await $0.join() }
        await room.advance(1)
        #expect(await keys(in: room) == [["here"], ["here"], ["here"]])
        owner.end()
        await room.advance(1)
        #expect(await keys(in: room) == [[], [], []])
        await #expect(throws: ValueError.self) {
            try await room.run(as: 2) { try await $0.values.set("late", to: [], ownedBy: owner) }
        }
    }
}
