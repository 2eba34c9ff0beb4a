import MeshSession
import MeshTransport
import MeshWire

/// The receiving end of a stream: its queue, and the credit granted to its sender.
final class IncomingStream {
    struct Entry {
        let envelope: Envelope
        let key: UInt64
        let payloads: Payloads
        let cost: Int

        init(_ message: ReceivedMessage) throws(WireError) {
            var reader = ByteReader(message.bytes.raw)
            envelope = try Envelope(reading: &reader)
            key = message.key
            payloads = try Payloads(
                message.bytes,
                after: reader.offset,
                isRow: envelope.flags.contains(.multiple)
            )
            cost = FlowControl.cost(bytes: reader.remaining, messages: payloads.count)
        }
    }

    /// What the streams of one channel have in common.
    final class ChannelState {
        var buffered: Int = 0
        var hasReader: Bool = false
    }

    let id: UInt64
    let header: StreamHeader
    let process: ProcessID
    /// `nil` once the stream is closed or refused.
    private(set) var peer: Peer?
    /// `nil` until the stream is admitted.
    private(set) var sender: Participant?
    private(set) var channel: ChannelState?
    /// The cost of the queue, plus that of reliable batches which readers have not consumed.
    private(set) var buffered: Int = 0
    private(set) var queue: Queue<Entry> = Queue()
    var needsAcknowledgment: Bool = false

    private let number: ChannelNumber
    private let context: Context
    private var lastSequence: UInt64 = 0
    /// The cost released since the last acknowledgment.
    private var unreported: Int = 0

    init(id: UInt64, header: StreamHeader, number: ChannelNumber, peer: Peer, context: Context) {
        self.id = id
        self.header = header
        self.number = number
        self.peer = peer
        self.context = context
        process = peer.process
    }

    var isReliable: Bool { header.flow.channel.lane == .reliable }
    var isFinished: Bool { peer == nil && buffered == 0 }
    var owesCredit: Bool { unreported >= FlowControl.initialWindow / 4 }

    func admit(from sender: Participant, to channel: ChannelState) {
        assert(self.sender == nil && sender.id == header.flow.source && sender.process == process)
        self.sender = sender
        self.channel = channel
        channel.buffered += buffered
    }

    func append(_ entry: Entry) {
        assert(peer != nil, "a closed stream takes no messages")
        lastSequence = entry.envelope.sequence
        queue.append(entry, byteCount: entry.cost)
        charge(entry.cost)
    }

    /// Removes the oldest batch, if the stream is admitted.
    func next() -> MessageBatch? {
        guard let sender, let entry = queue.popFirst() else { return nil }
        context.statistics.admitted +=
            header.flow.channel.isForApplication ? UInt64(entry.payloads.count) : 0
        return MessageBatch(entry, on: self, from: sender)
    }

    func release(_ cost: Int) {
        charge(-cost)
        unreported += cost
    }

    /// Drops the oldest entry of a stream that is not admitted.
    func dropFirst() {
        assert(sender == nil, "only the application may give up admitted messages")
        guard let entry = queue.popFirst() else { return }
        context.statistics.refused += UInt64(entry.payloads.count)
        charge(-entry.cost)
    }

    func acknowledge() {
        assert(sender != nil, "an acknowledgment promises admission")
        var window: Int = FlowControl.initialWindow
        if channel?.hasReader == true {
            let participants: Int = max(1, context.roster.participants(of: header.session).count)
            window = min(FlowControl.maximumWindow, FlowControl.sharedWindow / participants)
        }
        send(.admitted, lastSequence, credit: max(0, window - buffered))
        needsAcknowledgment = false
        unreported = 0
    }

    func send(_ kind: Acknowledgment.Kind, _ sequence: UInt64, credit: Int = 0) {
        peer?.enqueue(
            Acknowledgment(stream: number, kind: kind, sequence: sequence, credit: credit),
            in: context
        )
    }

    /// Ends the stream; admitted messages remain readable.
    func close(refusing reason: Acknowledgment.Kind? = nil) {
        if let reason { send(reason, sender == nil ? 0 : lastSequence) }
        peer = nil
        while sender == nil, !queue.isEmpty { dropFirst() }
    }

    private func charge(_ cost: Int) {
        buffered += cost
        channel?.buffered += cost
        context.statistics.bufferedBytes += cost
        assert(buffered >= 0, "credit is returned once")
    }
}
