import MeshEngine
import MeshMessaging
import MeshSession
import MeshTransport
import MeshWire

/// An application's part in one session, whose state is the set of messages it has read or broadcast.
///
/// It keeps reading after it has left, so a leave excuses no admitted message.
final class SimulatedParticipant {
    static let channels: [Channel] = [Channel("chat"), Channel("moves")]
    private static let pointer: Channel = Channel("pointer", lane: .fast)

    let session: SessionID
    let identity: Participant
    let readers: [SimulatedReader]
    /// The newest value of each participant, including this one.
    var latest: [ParticipantID: [UInt8]] = [:]
    /// The log's entry for the pending state request.
    var request: StateRequest?

    private let life: Life
    private unowned let records: ClientRecords
    private unowned let calls: ClientCalls
    private var state: Set<UInt64> = []
    /// While the state is requested, the last message number before the request.
    private var requestedAfter: UInt64?
    private var snapshot: (position: Position, due: Instant)?

    init(
        _ identity: Participant,
        in session: SessionID,
        life: Life,
        records: ClientRecords,
        calls: ClientCalls
    ) {
        self.identity = identity
        self.session = session
        self.life = life
        self.records = records
        self.calls = calls
        readers = Self.channels.map { SimulatedReader($0, in: session) }
    }

    /// An application does not send while it waits for the state or makes a snapshot.
    var maySend: Bool { requestedAfter == nil && snapshot == nil }

    // MARK: Sending

    /// Sends one batch with random options; `sizes` are the bytes of padding in each message.
    func send(sizes: [Int], among all: [Participant], using draw: inout SeededGenerator) {
        let isBroadcast: Bool = draw.happens(0.8)
        let recipients: [Participant] = all.filter {
            $0.id != identity.id && (isBroadcast || draw.happens(0.6))
        }
        let channel: Channel = draw.pick(Self.channels)
        let numbers: [UInt64] = sizes.map { _ in records.takeNumber() }
        var message = OutboundMessage(
            session: session,
            channel: channel,
            payloads: PayloadList(zip(numbers, sizes).map { probe($0, padding: $1) })
        )
        if !isBroadcast { message.recipients = .only(recipients.map(\.id)) }
        message.flags = draw.pick([[], [], .awaited, .awaited, .receipt])
        if draw.happens(0.05) { message.expires = .milliseconds(draw.pick([1, 20, 500])) }
        for number in numbers {
            records.ledger.send(
                number,
                on: channel.name,
                from: identity,
                to: recipients,
                isBroadcast: isBroadcast
            )
            if isBroadcast { state.insert(number) }
        }
        calls.start(.send(numbers, withReceipts: message.flags == .receipt)) {
            .messaging(.send($0, message))
        }
    }

    func sendFast(key: UInt64, size: Int) {
        var message = OutboundMessage(
            session: session,
            channel: Self.pointer,
            payloads: [probe(records.takeNumber(), padding: size)]
        )
        message.key = key
        calls.start(.fastSend) { .messaging(.send($0, message)) }
    }

    func publish() {
        let value: [UInt8] = probe(records.takeNumber(), padding: 0)
        latest[identity.id] = value
        calls.start(.fastSend) {
            .messaging(.setLatest($0, session, name: "status", value: value))
        }
    }

    // MARK: Reading

    func receive(_ batch: MessageBatch) throws(Violation) {
        if let reader = readers.first(where: { $0.channel == batch.header.flow.channel }) {
            return reader.queue.append(batch)
        }
        let probe: ProbeMessage = try Self.decode(batch.payloads[0])
        // Each pair of participants has its own order of keys.
        let stream: UInt64 = SipHash.hash(batch.header.encoded) &+ batch.key
        try records.fast.receive(probe.number, key: stream, from: probe.sender, at: life)
    }

    /// Reads and provides what is due, and returns the next deadline.
    func poll(now: Instant) throws(Violation) -> Instant? {
        var deadline: Instant?
        for reader in readers where requestedAfter == nil {
            let due: Instant? = try reader.read(now: now, isHurried: records.isHurried) {
                batch,
                payload throws(Violation) in
                let number: UInt64 = try Self.decode(payload).number
                try records.ledger.read(number, from: batch.sender, by: identity.id)
                state.insert(number)
            }
            if reader.queue.needsPoll || reader.queue.deadline ?? .distantFuture <= now,
                let report = reader.queue.poll(now: now)
            {
                calls.commands.append(.messaging(.report(report)))
            }
            deadline = earliest(deadline, earliest(due, reader.queue.deadline))
        }
        if let (position, due) = snapshot, due <= now {
            var writer = ByteWriter()
            for number in state.sorted() { writer.write(number) }
            calls.commands.append(
                .messaging(.provideState(session, position, .bytes(writer.bytes)))
            )
            snapshot = nil
        }
        return earliest(deadline, snapshot?.due)
    }

    // MARK: State transfer

    func requestState() {
        requestedAfter = records.lastNumber
        calls.start(.state(self)) { .messaging(.requestState($0, session, identity.id)) }
    }

    func makeSnapshot(for position: Position, at due: Instant) { snapshot = (position, due) }

    /// Ends the state request; `nil` means that it failed.
    func restore(_ answer: StateAnswer?) throws(Violation) {
        defer { requestedAfter = nil }
        guard let answer, case .bytes(let bytes) = answer.content, let provider = request?.provider
        else { return }
        var reader = ByteReader(bytes.raw)
        while let number = try? reader.read(UInt64.self) { state.insert(number) }
        let exact: [ParticipantID] =
            answer.provider.map(records.ledger.hasStayed) == true ? request?.present ?? [] : []
        try records.ledger.restore(
            state,
            from: provider,
            at: identity.id,
            exact: exact.filter { id in !answer.incomplete.contains { $0.id == id } },
            sentBefore: requestedAfter ?? 0
        )
    }

    private func probe(_ number: UInt64, padding: Int) -> [UInt8] {
        ProbeMessage(sender: life, stream: 0, number: number, padding: padding).encoded
    }

    private static func decode(_ payload: [UInt8]) throws(Violation) -> ProbeMessage {
        do { return try ProbeMessage(payload) } catch {
            throw Violation("a message arrives as it was sent", "corrupted data: \(error)")
        }
    }
}
