import MeshEngine
import MeshMessaging
import MeshTransport
import MeshWire

/// Consumes a node's reliable messages at once, except on paused channels.
final class ChannelReaders {
    var paused: Set<String> = []
    private var readers: [(header: StreamHeader, queue: ReadQueue, reader: ReadQueue.Reader)] = []

    /// Returns the reports that follow from the engine's events.
    func consume(_ events: [Event], now: Instant) -> [ReadReport] {
        for case .messaging(.received(let batch)) in events
        where batch.header.flow.channel.lane == .reliable {
            if !readers.contains(where: { $0.header == batch.header }) {
                let queue = ReadQueue(
                    session: batch.header.session,
                    channel: batch.header.flow.channel
                )
                readers.append((batch.header, queue, queue.subscribe()))
            }
            readers.first { $0.header == batch.header }?.queue.append(batch)
        }
        return readers.compactMap { header, queue, reader in
            guard !paused.contains(header.flow.channel.name) else { return nil }
            while queue.take(for: reader) != nil { queue.consume(reader) }
            return queue.needsPoll ? queue.poll(now: now) : nil
        }
    }
}

extension OutboundMessage {
    init(session: SessionID, channel: String, payload: [UInt8]) {
        self.init(session: session, channel: Channel(channel), payloads: [payload])
    }
}

extension EngineWorld {
    func send(_ message: OutboundMessage, as request: RequestID, from index: Int = 0) {
        command(index, .messaging(.send(request, message)))
    }

    func pause(_ channel: String, on index: Int, _ isPaused: Bool) {
        nodes[index].readers.paused = isPaused ? [channel] : []
        drive(index)
    }

    func payloads(_ index: Int) -> [[UInt8]] {
        nodes[index].events.flatMap { event in
            if case .messaging(.received(let batch)) = event {
                Array(batch.payloads)
            } else {
                [[UInt8]]()
            }
        }
    }

    func reports(_ index: Int = 0) -> [SendReport] {
        nodes[index].events.compactMap {
            if case .messaging(.finished(_, let report)) = $0 { report } else { nil }
        }
    }

    func report(_ request: RequestID, on index: Int = 0) -> SendReport? {
        first(index) {
            if case .messaging(.finished(request, let report)) = $0 { report } else { nil }
        }
    }
}
