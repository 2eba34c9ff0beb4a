import Huddle
import MeshEngine
import MeshTransport
import MeshWire

/// A sender and a receiver that know each other only through a relay.
struct RelayedPair {
    private let sender: Session
    /// Keeps the receiver running, which its sequence does not.
    private let room: Room
    private let messages: MailboxSequence<Message>

    init(folder: String, port: UInt16, relay: UInt16, bufferBytes: Int) async throws {
        func start(_ name: String, port: UInt16) async throws -> Node {
            try await Node.start(name, in: folder) {
                ($0.port, $0.advertisesAddresses) = (port, false)
                if bufferBytes > 0 { $0.socketBufferBytes = bufferBytes }
            }
        }
        room = try await start("receiver", port: port).createRoom(named: "loss")
        messages = try await room.start("loss").messages()
        let invitation: Invitation = try await Invitation(
            room.invite().code,
            near: SocketAddress(127, 0, 0, 1, port: relay)
        )
        sender = try await start("sender", port: 0).join(invitation).joinSession("loss")
        try await sender.send([], on: "hello")
    }

    /// Sends 200 bytes at 60 Hz, and reports each one-way delay in milliseconds and the bytes sent.
    func stream(seconds: Int) async throws {
        defer { withExtendedLifetime(room) {} }
        let start: ContinuousClock.Instant = .now
        let count: Int = 60 * seconds
        let before: UInt64 = await sender.node.read(\.network.status).endpoint.sentBytes
        let sending: Task<[ContinuousClock.Instant], any Error> = Task {
            var times: [ContinuousClock.Instant] = []
            for index in 0..<count {
                try await Task.sleep(until: start + .seconds(Double(index) / 60))
                times.append(.now)
                try await sender.send([UInt8](repeating: 7, count: 200), confirm: .accepted)
            }
            return times
        }
        var arrivals: [ContinuousClock.Instant] = []
        for await _ in messages.prefix(count) { arrivals.append(.now) }
        let delays: [Double] = zip(try await sending.value, arrivals).map {
            $0.duration(to: $1).milliseconds
        }
        let sent: UInt64 = await sender.node.read(\.network.status).endpoint.sentBytes - before
        report(#"{"delays":\#(delays),"sent":\#(sent)}"#)
    }

    /// Sends 64 KiB messages, and reports how many bytes arrive in that time.
    func bulk(seconds: Int) async throws {
        defer { withExtendedLifetime(room) {} }
        let start: ContinuousClock.Instant = .now
        let payload: [UInt8] = [UInt8](repeating: 7, count: 64 << 10)
        Task { while true { try await sender.send(payload, confirm: .accepted) } }
        var bytes: Int = 0
        for await message in messages {
            guard start.duration(to: .now) < .seconds(seconds) else { break }
            bytes += message.payload.count
        }
        report(#"{"bytes":\#(bytes)}"#)
    }
}
