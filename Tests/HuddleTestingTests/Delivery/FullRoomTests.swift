import Foundation
import Huddle
import HuddleTesting
import Testing

@MainActor
@Suite("Flow control in a full room")
struct FullRoomTests {
    /// Forming a room of 64 takes a minute without optimization.
    private let senderCount = ProcessInfo.processInfo.environment["HUDDLE_LONG"] == "1" ? 63 : 7

    @Test("all senders stay within the bound of an unread channel, and the rest keeps working")
    func unreadChannel() async throws {
        let simulation = Simulation(seed: 3)
        for index in 0...senderCount { _ = try await simulation.participant("host\(index)") }
        let first = simulation.participants[0]
        let id = try await first.run {
            try await #require(await first.node.room).start("load", capacity: 64).id
        }
        try await simulation.settle(within: .seconds(10))
        var clients: [DeliveryClient] = []
        for host in simulation.participants {
            let session = try #require(await host.node.room?.sessions.first { $0.id == id })
            try await host.run { _ = try await session.join() }
            clients.append(DeliveryClient(host, session, clock: simulation.clock))
        }
        try await simulation.settle(within: .seconds(10))
        let (reader, senders) = (clients[0], clients.dropFirst())
        let recipient = MessageRecipients.only([try await reader.id()])
        let payload = Array(Data(count: 250_000))
        var delivered = 0
        for sender in senders {
            try await sender.start { sender in
                while (try? await sender.session.send(payload, on: "unread", to: recipient)) != nil
                {
                    delivered += payload.count
                }
            }
        }
        await simulation.advance(by: .seconds(2))
        let stalled = delivered

        try await reader.start { await $0.read(on: "other") }
        for sender in senders {
            try await sender.start {
                try await $0.session.send([0, 0], on: "other", to: recipient)
            }
        }
        try await reader.host.run { _ = try await reader.session.values.set("door", to: [1]) }
        await simulation.advance(by: .seconds(1))
        #expect(reader.received.count == senderCount)
        #expect(await clients[senderCount].session.values["door"]?.bytes == [1])

        let statistics = await reader.host.node.messageStatistics
        #expect(delivered == stalled && delivered >= senderCount << 20)
        #expect(delivered <= statistics.bufferedBytes)
        #expect(statistics.bufferedBytes <= senderCount * ((1 << 20) + payload.count))
        #expect(statistics.refused == 0 && statistics.unclaimed == 0)
    }
}
