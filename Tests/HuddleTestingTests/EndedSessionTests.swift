import Huddle
import HuddleTesting
import Testing

@Suite("Late messages for an ended session")
struct EndedSessionTests {
    // 40 messages of 100 kB are more than the receiver can hold back for one peer.
    @Test("do not affect other sessions", arguments: [false, true], [1, 100_000])
    func otherSessionContinues(lateIsReliable: Bool, size: Int) async throws {
        let simulation = Simulation(seed: 1)
        let receiver = try await simulation.participant("receiver")
        let sender = try await simulation.participant("sender")
        func join(_ name: String, at participant: SimulatedParticipant) async throws -> Session {
            try await participant.run {
                try await #require(await participant.node.room).standingSession(name)
            }
        }
        let (ending, inbox) = try await (join("a", at: receiver), join("b", at: receiver))
        let (late, outbox) = try await (join("a", at: sender), join("b", at: sender))
        try await simulation.settle(within: .seconds(5))
        simulation.network.set(delay: .milliseconds(30))

        let reader = try await receiver.run {
            Task { await inbox.messages().reduce(into: [UInt8]()) { $0.append($1.payload[0]) } }
        }
        let stream = try await sender.run {
            Task {
                for _ in 0..<100 {
                    if lateIsReliable {
                        try await late.send([0], confirm: .accepted)
                    } else {
                        try await late.sendFast([0])
                    }
                    try await simulation.clock.sleep(for: .milliseconds(10))
                }
            }
        }
        defer { stream.cancel() }
        await simulation.advance(by: .milliseconds(200))
        try await receiver.run { try await ending.end() }
        await simulation.advance(by: .milliseconds(100))
        try await sender.run {
            for number in UInt8(0)..<40 {
                let payload = Array(repeating: number, count: size)
                try await outbox.send(payload, confirm: .accepted)
            }
        }
        await simulation.advance(by: .seconds(20))
        reader.cancel()
        #expect(await reader.value == Array(0..<40))
    }
}
