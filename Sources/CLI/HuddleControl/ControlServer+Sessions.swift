import Huddle
import MeshNet
import MeshWire

/// A channel of a session whose messages a connection collects.
struct ReaderKey: Hashable, Sendable {
    var session: SessionID
    var channel: String
    var mode: DeliveryMode
}

/// The newest messages of one channel, at most 4,096 of them and 256 bytes of each.
///
/// It belongs to the connection that opened it and ends with that, or with the session.
final class MessageCollector {
    typealias Entry = MessageList.Entry

    /// Channels that a node collects at a time, for all connections together: 64 MiB at the most.
    static let countMaximum = 64
    static let entriesMaximum = 4096
    static let textBytes = 256

    private(set) var entries: [Entry] = []
    private(set) var dropped = 0
    /// What fills it.
    var task: Task<Void, Never>?

    func add(_ entry: Entry) {
        entries.append(entry)
        guard entries.count > Self.entriesMaximum else { return }
        entries.removeFirst(Self.entriesMaximum / 8)
        dropped += Self.entriesMaximum / 8
    }
}

extension ControlServer {
    func openMessages(_ key: ReaderKey, on id: Int) async throws {
        // Who has gone needs no messages.
        guard let connection = connection(id), connection.readers[key] == nil else { return }
        guard collectorCount < MessageCollector.countMaximum else {
            throw ControlFailure(
                "tooMany",
                "too many open channels: the limit is \(MessageCollector.countMaximum)",
                hint: "a channel stays open until the connection that opened it closes"
            )
        }
        let collector = MessageCollector()
        connection.readers[key] = collector
        let session = Session(id: key.session, node: node)
        let messages = await session.messages(on: key.channel, mode: key.mode)
        collector.task = Task { await self.collect(messages, key, id) }
        // Closed while we waited: then nobody else cancels it.
        if self.connection(id) == nil { collector.task?.cancel() }
    }

    private func collect(
        _ messages: MailboxSequence<Message>,
        _ key: ReaderKey,
        _ id: Int
    ) async {
        for await message in messages {
            let head = message.payload.prefix(MessageCollector.textBytes)
            connection(id)?.readers[key]?.add(
                MessageCollector.Entry(
                    from: hexadecimal(message.from.bytes),
                    text: String(decoding: head, as: UTF8.self),
                    bytes: message.payload.count,
                    at: SystemClock.now().nanoseconds
                )
            )
        }
        // The session is over, or this node is not in the room any more.
        connection(id)?.readers[key] = nil
    }

    func listMessages(_ key: ReaderKey, on id: Int) throws -> MessageList {
        guard let reader = connection(id)?.readers[key] else {
            throw ControlFailure(
                "notOpen",
                "that channel is not open on this connection",
                hint: "open it with 'messages.open'"
            )
        }
        let entries = reader.entries
        return MessageList(
            messages: entries.suffix(512),
            count: entries.count,
            dropped: reader.dropped
        )
    }

    /// Pads a message with dots to `size` bytes, for experiments.
    func padded(_ text: String, to size: Int64) throws -> [UInt8] {
        guard (0...64 << 20).contains(size) else {
            throw ControlFailure("tooLarge", "'bytes' must be between 0 and 64 MiB", exit: 2)
        }
        return Array(text.utf8) + Array(repeating: 0x2e, count: max(0, Int(size) - text.utf8.count))
    }

    // MARK: Which session

    func requireRoom() async throws -> Room {
        guard let room = await node.room else { throw HuddleError.noRoom }
        return room
    }

    /// The session that a request names: by identifier, or by activity where there is one of it.
    func session(_ name: String) async throws -> Session {
        let room = try await requireRoom()
        let sessions = await room.sessions
        for session in sessions where hexadecimal(session.id.bytes) == name { return session }
        for session in sessions {
            let activity = await node.activity(of: session.id)
            if activity == name || activity == "huddle.\(name)" { return session }
        }
        throw ControlFailure(
            "noSession",
            "no such session: '\(name)'",
            hint: "run 'huddle sessions' to list the active sessions"
        )
    }

    func readerKey(_ name: String, _ channel: String?, _ lane: JSON?) async throws -> ReaderKey {
        let mode: DeliveryMode = lane == "fast" ? .unreliable : .reliable
        return ReaderKey(session: try await session(name).id, channel: channel ?? "", mode: mode)
    }

    func describe(_ session: Session) async -> JoinedSession {
        let own = await session.localParticipant.map { hexadecimal($0.participantID.bytes) }
        return JoinedSession(session: hexadecimal(session.id.bytes), participant: own)
    }
}
