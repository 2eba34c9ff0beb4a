import MeshTransport
import MeshWire

/// One send request, which combines its deliveries into events for the application.
final class Send {
    /// One batch, encoded once for all recipients.
    struct Part {
        /// Its place among all of this node's batches, and in its flow.
        let serial: UInt64
        let sequence: UInt64
        let envelope: [UInt8]
        let body: MessageBody

        var cost: Int { FlowControl.cost(bytes: body.bytes.count, messages: body.count) }
    }

    /// `nil` for the messages of session protocols, which produce no events.
    let request: RequestID?
    let parts: [Part]
    let cost: Int
    let options: SendOptions
    let wantsReceipt: Bool
    let expiry: Instant?
    private(set) var report: SendReport = SendReport()

    private let context: Context
    private let messageCount: Int
    /// The numbers of deliveries that are not accepted, not finished, and neither finished nor skipped.
    private var unaccepted: Int
    private var unfinished: Int
    private var awaited: Int
    private var skippedFailures: Int = 0

    init(
        _ message: OutboundMessage,
        request: RequestID?,
        parts: [Part],
        recipients: Int,
        context: Context
    ) {
        self.request = request
        self.parts = parts
        self.context = context
        cost = parts.reduce(0) { $0 + $1.cost }
        expiry = message.expires.map { context.now + $0 }
        wantsReceipt = message.flags.contains(.receipt)
        messageCount = message.payloads.count
        options = SendOptions(
            lane: message.channel.lane,
            key: message.key,
            isLatest: message.latest && message.key != 0,
            reportsOutcome: false
        )
        (unaccepted, unfinished, awaited) = (recipients, recipients, recipients)
        if recipients == 0 { emit { .finished($0, report) } }
    }

    var isFinished: Bool { unfinished == 0 }
    var sequences: ClosedRange<UInt64> { parts[0].sequence...parts[parts.count - 1].sequence }

    fileprivate func accept() {
        unaccepted -= 1
        // The caller of a fast send waits for `finished`, because the transport may still reject it.
        if unaccepted == 0, options.lane == .reliable { emit { .accepted($0) } }
    }

    fileprivate func stopWaiting() {
        awaited -= 1
        let onlySkippedFailed: Bool =
            skippedFailures > 0 && skippedFailures == report.failures.count
        guard awaited == 0, !report.delivered.isEmpty, unfinished > 0 || onlySkippedFailed else {
            return
        }
        emit { .continued($0) }
    }

    fileprivate func finish(
        _ participant: ParticipantID,
        _ reason: SendFailure?,
        confirmedParts: Int,
        wasSkipped: Bool
    ) {
        assert(unfinished > 0, "each recipient has one outcome")
        unfinished -= 1
        if let reason {
            let confirmed: Int = parts.prefix(confirmedParts).reduce(0) { $0 + $1.body.count }
            let failure = SendReport.Failure(
                participant: participant,
                reason: reason,
                confirmed: confirmed
            )
            report.failures.append(failure)
            if wasSkipped { skippedFailures += 1 }
            if request != nil, options.lane == .reliable {
                context.statistics.undelivered += UInt64(messageCount - confirmed)
                emit { .failed($0, failure) }
            }
        } else {
            report.delivered.append(participant)
        }
        if !wasSkipped {
            stopWaiting()
        } else if reason == nil, awaited == 0, unfinished > 0, report.delivered.count == 1 {
            emit { .continued($0) }
        }
        if isFinished { emit { .finished($0, report) } }
    }

    private func emit(_ event: (RequestID) -> MessagingEvent) {
        if let request { context.events.append(event(request)) }
    }
}

/// The progress of a send towards one recipient; each transition takes effect once.
final class Delivery {
    let send: Send
    let recipient: ParticipantID
    /// The number of parts that the transport has taken.
    var transmitted: Int = 0
    private(set) var isFinished: Bool = false
    private var confirmed: Int = 0
    private var isAccepted: Bool = false
    private var isSkipped: Bool = false

    init(_ send: Send, to recipient: ParticipantID) {
        self.send = send
        self.recipient = recipient
    }

    func accept() {
        guard !isAccepted else { return }
        isAccepted = true
        send.accept()
    }

    /// Lets the sender continue without this recipient, while the delivery stays queued.
    func skip() {
        guard !isSkipped, !isFinished else { return }
        isSkipped = true
        accept()
        send.stopWaiting()
    }

    func confirmPart() {
        confirmed += 1
        assert(confirmed <= transmitted)
        if confirmed == send.parts.count { finish(nil) }
    }

    func finish(_ failure: SendFailure?) {
        guard !isFinished else { return }
        isFinished = true
        accept()
        send.finish(recipient, failure, confirmedParts: confirmed, wasSkipped: isSkipped)
    }
}
