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

    /// Who is told what becomes of a send.
    enum Owner {
        case request(RequestID)
        case unattended(Unattended)
        /// A session protocol, which polls ``Send/report``.
        case none

        func refuse(_ reason: SendFailure, in context: Context) {
            let report: SendReport = SendReport(refusal: reason)
            switch self {
            case .request(let request): context.events.append(.finished(request, report))
            case .unattended(let unattended):
                context.allowance += unattended.allowance
                if let observer = unattended.observer {
                    context.events.append(.undelivered(observer: observer, report, messages: 0))
                }
            case .none: break
            }
        }
    }

    let request: RequestID?
    let parts: [Part]
    let cost: Int
    let options: SendOptions
    let wantsReceipt: Bool
    let expiry: Instant?
    /// The room state that a recipient must have before it reads; zero if it need not wait.
    let statePosition: Position
    private(set) var report: SendReport = SendReport()

    private let context: Context
    private let allowance: Int
    private var observer: (any AnyObject & Sendable)?
    private let messageCount: Int
    /// The numbers of deliveries that are not accepted, not finished, and neither finished nor skipped.
    private var unaccepted: Int
    private var unfinished: Int
    private var awaited: Int
    private var skippedFailures: Int = 0

    init(
        _ message: OutboundMessage,
        for owner: Owner,
        parts: [Part],
        recipients: Int,
        context: Context
    ) {
        switch owner {
        case .request(let number): (request, allowance) = (number, 0)
        case .unattended(let unattended):
            (request, allowance, observer) = (nil, unattended.allowance, unattended.observer)
        case .none: (request, allowance) = (nil, 0)
        }
        self.parts = parts
        self.context = context
        cost = parts.reduce(0) { $0 + $1.cost }
        expiry = message.expires.map { context.now + $0 }
        statePosition =
            message.channel.lane == .reliable && message.channel.isForApplication
            ? context.lastChange : .zero
        wantsReceipt = message.flags.contains(.receipt)
        messageCount = message.payloads.count
        options = SendOptions(
            lane: message.channel.lane,
            key: message.key,
            isLatest: message.latest && message.key != 0,
            reportsOutcome: false
        )
        (unaccepted, unfinished, awaited) = (recipients, recipients, recipients)
        guard recipients == 0 else { return }
        context.allowance += allowance
        emit { .finished($0, report) }
    }

    var isFinished: Bool { unfinished == 0 }
    var sequences: ClosedRange<UInt64> { parts[0].sequence...parts[parts.count - 1].sequence }

    /// Tells the observer that the outcome will never be known, and releases it.
    func abandon() {
        guard !isFinished, let observer = observer.take() else { return }
        let report: SendReport = SendReport(refusal: .notActive)
        context.events.append(.undelivered(observer: observer, report, messages: 0))
    }

    fileprivate func accept() {
        unaccepted -= 1
        if unaccepted == 0 { context.allowance += allowance }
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
            if request != nil || allowance > 0, options.lane == .reliable { notify(failure) }
        } else if request != nil {
            report.delivered.append(participant)
        }
        if !wasSkipped {
            stopWaiting()
        } else if reason == nil, awaited == 0, unfinished > 0, report.delivered.count == 1 {
            emit { .continued($0) }
        }
        guard isFinished else { return }
        observer = nil
        emit { .finished($0, report) }
    }

    private func notify(_ failure: SendReport.Failure) {
        let count: Int = messageCount - failure.confirmed
        context.statistics.undelivered += UInt64(count)
        emit { .failed($0, failure) }
        guard let observer else { return }
        var report: SendReport = SendReport()
        report.failures = [failure]
        context.events.append(.undelivered(observer: observer, report, messages: count))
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
