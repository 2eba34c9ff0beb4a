import MeshWire
import Testing

@testable import Huddle

@Suite("Sends from the node's thread and from others")
struct SendPathTests {
    @Test("order holds whichever way a send takes", arguments: [false, true])
    func order(isOnExecutor: Bool) async throws {
        let stage = try Stage()
        defer { stage.remove() }
        let (anna, ben) = (try await stage.start("anna"), try await stage.start("ben"))
        let hall = try await anna.createRoom(named: "hall")
        let room = try await ben.join(hall)
        let started = try await hall.start("order")
        let session = try #require(await room.sessions.first { $0.id == started.id })
        try await session.join()
        await started.waitForParticipants(2)
        let inbox = await session.messages()
        let sent = (0..<600).map { [UInt8](repeating: UInt8($0 & 255), count: $0 % 7 * 900) }
        let sender = Task(executorPreference: isOnExecutor ? anna.executor : nil) {
            for (number, payload) in sent.enumerated() {
                try await started.send(payload, confirm: number % 50 == 0 ? .delivered : .accepted)
                if number % 3 == 0 { try await Task.sleep(for: .microseconds(100)) }
            }
        }
        var received: [[UInt8]] = []
        for await message in inbox.prefix(sent.count) { received.append(message.payload) }
        #expect(received == sent)
        try await sender.value
        await ben.stop()
        await anna.stop()
    }
}
