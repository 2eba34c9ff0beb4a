import Huddle
import HuddleTesting
import Testing

@MainActor
@Suite("What applications expect of a session")
struct SessionTests {
    private struct Order: Codable, Equatable {
        var table: Int
    }

    @Test("readers go on when both sides of a partition have started the session")
    func startedTwice() async throws {
        let stage = try await Stage(3)
        await stage.isolate(2)
        let loser = try await stage.run(2, in: "chat") { await $0.messages() }
        let winner = try await stage.run(0, in: "chat") { await $0.messages() }
        try await stage.heal()
        try await stage.run(0, in: "chat") { try await $0.send([0]) }
        try await stage.run(2, in: "chat") { try await $0.send([2]) }
        #expect(loser.drain().map(\.payload) == [[0]])
        #expect(winner.drain().map(\.payload) == [[2]])
    }

    @Test("withLock fails if its body ends quietly after the loss, but not after its own release")
    func lostLock() async throws {
        let stage = try await Stage(3)
        try await stage.run(2) { try await $0.withLock("work") { await $0.release() } }
        let work = try await stage.start(2) {
            try await $0.withLock("work") { _ in await stage.sleep(100) }
        }
        await stage.advance(1)
        await stage.isolate(2)
        #expect(try await stage.failure { try await work.value }?.kind == .lockLost)
    }

    @Test("a banned participant loses its lock, and its place in the queue")
    func bannedHolder() async throws {
        let stage = try await Stage(2)
        let held = try await stage.run(1) { try await $0.lock("work") }
        let waiting = try await stage.start(1) { try await $0.lock("work") }
        await stage.advance(1)
        try await stage.run(0) { try await $0.ban($0.participants[1].participantID) }
        let next = try await stage.run(0) { try await $0.lock("work", timeout: .seconds(10)) }
        #expect(next.isHeld && !held.isHeld)
        #expect(try await stage.failure { _ = try await waiting.value }?.kind == .notJoined)
    }

    @Test("a message is processed only if a reader could decode it", arguments: [false, true])
    func undecodable(hasSecondReader: Bool) async throws {
        let stage = try await Stage(2)
        let orders = try await stage.run(1) {
            await $0.channel("c", of: Order.self, encoding: .json).messages()
        }
        let raw = hasSecondReader ? try await stage.run(1) { await $0.messages(on: "c") } : nil
        var sends: [Task<Bool, any Error>] = []
        for text in ["{}", #"{"table": 1}"#, "[", #"{"table": 2}"#] {
            sends.append(
                try await stage.start(0) {
                    (try? await $0.send(Array(text.utf8), on: "c", confirm: .processed)) != nil
                }
            )
        }
        await stage.advance(1)
        #expect(orders.drain().map(\.value.table) == [1, 2])
        _ = raw?.drain()
        for (send, expected) in zip(sends, [hasSecondReader, true, hasSecondReader, true]) {
            #expect(try await stage.wait { try await send.value } == expected)
        }
    }

    @Test("a JSON channel sends identifiers as hexadecimal text, and reads them back")
    func identifiers() async throws {
        struct Names: Codable, Equatable {
            var node = NodeID(Array(repeating: 0xab, count: 32))
            var session = SessionID(Array(repeating: 1, count: 16))
        }
        let stage = try await Stage(2)
        let raw = try await stage.run(1) { await $0.messages(on: "c") }
        let typed = try await stage.run(1) {
            await $0.channel("c", of: Names.self, encoding: .json).messages()
        }
        try await stage.run(0) {
            try await $0.channel("c", of: Names.self, encoding: .json).send(Names())
            try await $0.send(Array(#"{"node":"ab"}"#.utf8), on: "c")
        }
        let text =
            #"{"node":"\#(String(repeating: "ab", count: 32))","session":"\#(String(repeating: "01", count: 16))"}"#
        #expect(raw.drain().first?.payload == Array(text.utf8))
        #expect(typed.drain().map(\.value) == [Names()])
    }

    @Test(
        "a write that is in flight when its node stops or leaves may take effect",
        arguments: [false, true]
    )
    func writeInFlight(leaves: Bool) async throws {
        let stage = try await Stage(3)
        let write = try await stage.start(2) { try await $0.values.set("order", to: [1]) }
        await stage.advance(0.001)
        let node = stage.members[2].node
        try await stage.wait { leaves ? try await node.room?.leave() : await node.stop() }
        let error = await #expect(throws: ValueError.self) { try await write.value }
        #expect(try await stage.run(0) { try await $0.values.current("order")?.bytes } == [1])
        guard case .failed(let cause)? = error else {
            throw Violation(description: "the write was refused")
        }
        #expect(cause.mayTakeEffect)
    }

    @Test("the lists of participants begin with the present one")
    func participantLists() async throws {
        let stage = try await Stage(2)
        let lists = try await stage.run(0) { await $0.participantLists() }
        #expect(lists.drain().map { $0.map(\.name) } == [["m0", "m1"]])
        await stage.isolate(1)
        #expect(lists.drain().map { $0.map(\.isPresent) } == [[true, false]])
    }
}

/// This compiles only if `import Huddle` brings the types of its signatures.
private typealias Exported = (
    AttachmentID, ContentID, Epoch, UUID, DelayDistribution, FaultSyntaxError, GilbertElliott,
    LossModel, QueueLimit
)
