import Huddle
import HuddleTesting
import Testing

/// The late writes run in a task that `withLock`'s body has started, because the body itself is cancelled.
@Suite("Writes inside withLock")
@MainActor
struct FencedWriteTests {
    private nonisolated static let policies: [PartitionPolicy?] = [nil, .available]

    @Test(
        "they succeed while the lock is held, also after a failover",
        arguments: MarkedRoom.Write.allCases,
        policies
    )
    func held(kind: MarkedRoom.Write, policy: PartitionPolicy?) async throws {
        let marked = try await MarkedRoom(kind, policy: policy)
        try await marked.room.run(as: 2) {
            try await $0.withLock("work") { @MainActor _ in
                try await marked.write(1, as: 2)
                await marked.room.members[0].kill()
                try await marked.write(2, as: 2)
            }
        }
        await marked.room.advance(1)
        #expect(await marked.marks.dropFirst() == [[1, 2], [1, 2]])
    }

    @Test(
        "they fail once the lock has passed on, even if they are marked as mergeable",
        arguments: MarkedRoom.Write.allCases,
        policies
    )
    func afterLoss(kind: MarkedRoom.Write, policy: PartitionPolicy?) async throws {
        let marked = try await MarkedRoom(kind, policy: policy)
        let room = marked.room
        var writes: [Task<Void, any Error>] = []
        let holder = try await room.start(as: 2) {
            try await $0.withLock("work") { @MainActor _ in
                writes = [false, true].map { isMergeable in
                    Task {
                        try await room.simulation.clock.sleep(for: .seconds(20))
                        try await marked.write(isMergeable ? 1 : 2, as: 2, mergeable: isMergeable)
                    }
                }
                try? await room.simulation.clock.sleep(for: .seconds(50))
            }
        }
        await room.advance(1)
        await room.cutOff(2)
        try await room.run(as: 1) {
            try await $0.withLock("work") { @MainActor _ in try await marked.write(3, as: 1) }
        }
        try await room.heal()
        try #require(writes.count == 2)
        for write in writes {
            let error = try #require(try await room.failure(as: 2) { _ in try await write.value })
            #expect(error.kind == .lockLost && !error.mayTakeEffect, "\(error)")
        }
        #expect(try await room.failure(as: 2) { _ in try await holder.value }?.kind == .lockLost)
        // The same member's writes outside the lock are not fenced.
        #expect(try await marked.attempt(4, as: 2) == nil)
        await room.advance(1)
        #expect(await marked.marks == [[3, 4], [3, 4], [3, 4]])
    }

    @Test(
        "those of a holder that is cut off are not accepted there, and do not arrive after the next holder's",
        arguments: MarkedRoom.Write.allCases,
        policies
    )
    func cutOffHolder(kind: MarkedRoom.Write, policy: PartitionPolicy?) async throws {
        // The first write is sent before the holder notices the cut, and the second one after that.
        for (member, delay) in [(0, 0.0), (2, 0.0), (2, 1.5)] {
            let marked = try await MarkedRoom(kind, policy: policy)
            let room = marked.room
            var write: Task<Void, any Error>?
            try await room.start(as: member) {
                try await $0.withLock("work") { @MainActor _ in
                    room.network.partition([room.members[member]])
                    write = Task {
                        try await room.simulation.clock.sleep(for: .seconds(delay))
                        try await marked.write(1, as: member, mergeable: true)
                    }
                    try? await room.simulation.clock.sleep(for: .seconds(50))
                }
            }
            await room.advance(2)
            try await room.run(as: 1) {
                try await $0.withLock("work") { @MainActor _ in try await marked.write(2, as: 1) }
            }
            try await room.heal()
            let late = try #require(write)
            let error = try #require(
                try await room.failure(as: member) { _ in try await late.value }
            )
            #expect([marked.refusal, .lockLost].contains(error.kind), "\(error)")
            await room.advance(40)
            #expect(await marked.marks == [[2], [2], [2]], "m\(member) after \(delay) s")
        }
    }

    @Test("a lock that is taken without withLock fences what runs in its fenced block")
    func explicit() async throws {
        let marked = try await MarkedRoom(.value)
        let error = try await marked.room.failure(as: 2) { session in
            let lock = try await session.lock("work")
            try await lock.fenced { try await marked.write(1, as: 2) }
            await lock.release()
            try await marked.write(2, as: 2)
            try await lock.fenced { try await marked.write(3, as: 2) }
        }
        #expect(error?.kind == .lockLost)
        await marked.room.advance(1)
        #expect(await marked.marks == [[1, 2], [1, 2], [1, 2]])
    }

    @Test(
        "under nested locks they need both grants",
        arguments: MarkedRoom.Write.allCases,
        policies
    )
    func nested(kind: MarkedRoom.Write, policy: PartitionPolicy?) async throws {
        let marked = try await MarkedRoom(kind, policy: policy)
        let room = marked.room
        let session = room.sessions[2]
        let clock = room.simulation.clock
        var afterInner: Task<Void, any Error>?
        var afterOuter: Task<Void, any Error>?
        try await room.run(as: 2) { _ in
            try await session.withLock("outer") { @MainActor outer in
                try await session.withLock("inner") { @MainActor _ in
                    try await marked.write(1, as: 2)
                    afterInner = Task {
                        try await clock.sleep(for: .seconds(1))
                        try await marked.write(2, as: 2)
                    }
                }
                _ = await afterInner?.result
                try await marked.write(3, as: 2)
                // In a task of its own, the inner lock outlasts the release of the outer one.
                afterOuter = Task {
                    try await session.withLock("inner") { @MainActor _ in
                        await outer.release()
                        try await marked.write(4, as: 2)
                    }
                }
                _ = await afterOuter?.result
            }
        }
        for write in [try #require(afterInner), try #require(afterOuter)] {
            #expect(try await room.failure(as: 2) { _ in try await write.value }?.kind == .lockLost)
        }
        await room.advance(1)
        #expect(await marked.marks == [[1, 3], [1, 3], [1, 3]])
    }
}
