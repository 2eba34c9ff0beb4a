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

        @inline(__always)
        init(_ bytes: consuming [UInt8], key: UInt64) throws(WireError) {
            let size: Int
            (envelope, size) = try Envelope.read(from: bytes.raw)
            // One by one is the quickest way to remove a few bytes.
            while bytes.count > size { bytes.removeLast() }
            self.key = key
            payloads = try Payloads(consume bytes, isRow: envelope.flags.contains(.multiple))
            cost = FlowControl.cost(bytes: size, messages: payloads.count)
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
    private(set) var origin: MessageOrigin?
    private(set) var channel: ChannelState?
    /// The cost of the queue, plus that of reliable batches which readers have not consumed.
    private(set) var buffered: Int = 0
    private(set) var queue: Ring<Entry> = Ring()
    private(set) var queuedCost: Int = 0
    var needsAcknowledgment: Bool = false
    /// What the recipient's last snapshot contained, once the recipient has left.
    var covered: StateCut = StateCut()

    private let number: ChannelNumber
    private let context: Context
    private var lastSequence: UInt64 = 0
    /// The cost released since the last acknowledgment.
    private var unreported: Int = 0
    /// `nil` unless a batch may have to wait for the room's state.
    private var barriers: StateBarriers?
    /// The number of batches so far.
    private var batchCount: Int = 0

    /// The longest that a message waits for the state that its sender had seen, on a LAN.
    private static let stateTimeout: Duration = .seconds(2)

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
        assert(origin == nil && sender.id == header.flow.source && sender.process == process)
        origin = MessageOrigin(stream: id, header: header, sender: sender)
        self.channel = channel
        channel.buffered += buffered
    }

    @inline(__always)
    func append(_ entry: consuming Entry) {
        assert(peer != nil, "a closed stream takes no messages")
        lastSequence = entry.envelope.sequence
        batchCount &+= 1
        queuedCost += entry.cost
        charge(entry.cost)
        queue.append(entry)
    }

    /// Makes the following batches wait until the local state has reached the marker's position.
    func receive(_ marker: StateMarker) {
        guard peer != nil, marker.position > context.applied else { return }
        barriers = barriers ?? StateBarriers()
        barriers?.add(
            marker.position,
            before: batchCount,
            until: context.now + Self.stateTimeout + context.roundTrip
        )
    }

    /// Whether the oldest batch waits for the room's state.
    ///
    /// It does not if the sender is outside the view, whose state may never arrive, nor after the
    /// recipient has left.
    private func isWaitingForState() -> Bool {
        guard let barriers, !queue.isEmpty else { return false }
        let isInView: Bool =
            context.roster.local(in: header.session)?.id == header.target
            && context.roster.participants(of: header.session).contains {
                $0.id == header.flow.source && $0.isPresent
            }
        let deadline: Instant? = barriers.deadline(
            of: batchCount - queue.count,
            applied: context.applied,
            now: isInView ? context.now : .distantFuture
        )
        if barriers.isEmpty { self.barriers = nil }
        context.stateDeadline = earliest(context.stateDeadline, deadline)
        return deadline != nil
    }

    /// Removes the oldest batch, if the stream is admitted and the batch need not wait.
    func next() -> MessageBatch? {
        guard !queue.isEmpty, let origin, barriers == nil || !isWaitingForState() else {
            return nil
        }
        queuedCost -= queue[0].cost
        if header.flow.channel.isForApplication {
            context.statistics.admitted += UInt64(queue[0].payloads.count)
        }
        return MessageBatch(queue.removeFirst(), from: origin)
    }

    func release(_ cost: Int) {
        charge(-cost)
        unreported += cost
    }

    /// Drops the oldest entry of a stream that is not admitted.
    func dropFirst() {
        assert(origin == nil, "only the application may give up admitted messages")
        guard let entry = queue.popFirst() else { return }
        context.statistics.refused += UInt64(entry.payloads.count)
        queuedCost -= entry.cost
        charge(-entry.cost)
    }

    func acknowledge() {
        assert(origin != nil, "an acknowledgment promises admission")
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
        if let reason { send(reason, origin == nil ? 0 : lastSequence) }
        peer = nil
        while origin == nil, !queue.isEmpty { dropFirst() }
    }

    private func charge(_ cost: Int) {
        buffered += cost
        channel?.buffered += cost
        context.statistics.bufferedBytes += cost
        assert(buffered >= 0, "credit is returned once")
    }
}
