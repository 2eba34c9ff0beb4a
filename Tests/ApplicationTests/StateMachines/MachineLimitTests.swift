import Huddle
import HuddleTesting
import Testing

@MainActor
@Suite("The limits of a state machine")
struct MachineLimitTests {
    /// Encodes to the length of its text and 8 bytes, from 64 KiB on.
    private struct Text: ReplicableState {
        var t: String
        mutating func apply(_: String) {}
    }

    @Test("a state has 1 MiB, and a command 16 KiB")
    func sizes() async throws {
        let stage = try await Stage(2)
        let session = try await stage.run(1) { $0 }
        let largest = String(repeating: "x", count: (1 << 20) - 8)
        #expect(
            try await stage.failure { _ = try await session.replicate(Text(t: largest + "x")) }?
                .kind == .tooLarge
        )
        let text = try await stage.wait { try await session.replicate(Text(t: largest)) }
        let command = String(repeating: "x", count: (16 << 10) - 3)
        try await stage.wait { try await text.submit(command, times: 110) }
        #expect(try await stage.failure { try await text.submit(command + "x") }?.kind == .tooLarge)
        #expect(try await stage.run(0) { try await $0.replicate(Text(t: "")).state.t == largest })
    }

    @Test(
        "a state that has outgrown its limit takes only commands that shrink it, and loses nothing"
    )
    func outgrown() async throws {
        let stage = try await Stage(1)
        let account = try await stage.replicas(Account())[0]
        try await stage.wait { try await account.submit(.resize(2 << 20)) }
        let error = try await stage.failure { try await account.submit(.add(1), times: 100) }
        #expect(error?.kind == .tooLarge && error?.mayTakeEffect == false)
        let balance = account.state.balance
        try await stage.wait { try await account.submit(.resize(0)) }
        try await stage.wait { try await account.submit(.add(1), times: 100) }
        #expect(try await stage.replicas(Account())[0].state.balance == balance + 100)
    }

    @Test("4,096 calls can wait, and each gets its own result")
    func pendingCalls() async throws {
        let stage = try await Stage(2)
        let account = try await stage.replicas(Account())[1]
        let results = try await stage.wait {
            await withTaskGroup { group in
                for _ in 0...4096 { group.addTask { try? await account.submit(.add(1)) } }
                var results: [Int] = []
                for await result in group { results.append(result ?? 0) }
                return results
            }
        }
        #expect(results.sorted() == Array(0...4096))
    }

    @Test("a replica still writes after the room has evicted it for 256 others")
    func writers() async throws {
        let stage = try await Stage(1)
        let account = try await stage.replicas(Account())[0]
        try await stage.run(0) { session in
            try await account.submit(.add(1))
            for _ in 0..<256 { try await session.replicate(Account()).submit(.add(1)) }
        }
        #expect(try await stage.wait { try await account.submit(.add(1)) } == 258)
        #expect(account.reversals().drain().isEmpty)
    }
}
