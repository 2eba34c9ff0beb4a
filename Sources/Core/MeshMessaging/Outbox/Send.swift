import MeshTransport
import MeshWire

/// One send request, which combines its deliveries into events for the application.
///
/// The outbox reuses a finished send once nothing else refers to it, so that a message allocates nothing.
final class Send {
    /// One batch, encoded once for all recipients.
    struct Part {
        /// Its place among all of this node's batches, and in its flow.
        let serial: UInt64
        let sequence: UInt64
        let body: MessageBody
        let envelope: ShortBytes

        @inline(__always)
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

    /// The progress towards one recipient.
    fileprivate struct Progress {
        let recipient: ParticipantID
        /// The numbers of parts that the transport has taken, and that the recipient has confirmed.
        var (transmitted, confirmed): (Int, Int) = (0, 0)
        /// The messages that the recipient has read of the first part that it did not confirm.
        var partlyRead: Int = 0
        var (isAccepted, isSkipped, isFinished): (Bool, Bool, Bool) = (false, false, false)

        init(recipient: ParticipantID) { self.recipient = recipient }
    }

    private(set) var request: RequestID?
    /// Empty once the send is finished.
    private(set) var parts: Ring<Part> = Ring()
    private(set) var cost: Int = 0
    private(set) var options: SendOptions = .reliable
    private(set) var wantsReceipt: Bool = false
    private(set) var expiry: Instant?
    /// The room state that a recipient must have before it reads; zero if it need not wait.
    private(set) var statePosition: Position = .zero
    private(set) var report: SendReport = SendReport()
    fileprivate var progress: Ring<Progress> = Ring()

    private let context: Context
    private var allowance: Int = 0
    private var observer: (any AnyObject & Sendable)?
    private var messageCount: Int = 0
    /// The numbers of deliveries that are not accepted, not finished, and neither finished nor skipped.
    private var (unaccepted, unfinished, awaited): (Int, Int, Int) = (0, 0, 0)
    private var skippedFailures: Int = 0
    /// Whether having no reader is an answer like any other; the publisher then decides whom to wait for.
    private var needsReader: Bool = false

    init(_ context: Context) { self.context = context }

    var isFinished: Bool { unfinished == 0 }

    @inline(__always)
    func append(_ part: consuming Part) {
        cost += part.cost
        parts.append(part)
    }

    /// Starts a send whose parts have been appended.
    @inline(__always)
    func begin(_ message: borrowing OutboundMessage, for owner: Owner, recipients: Int) {
        assert(isFinished && !parts.isEmpty)
        switch owner {
        case .request(let number): (request, allowance) = (number, 0)
        case .unattended(let unattended):
            (request, allowance, observer) = (nil, unattended.allowance, unattended.observer)
        case .none: (request, allowance) = (nil, 0)
        }
        expiry = message.expires.map { context.now + $0 }
        statePosition =
            message.channel.lane == .reliable && message.channel.isForApplication
            ? context.lastChange : .zero
        needsReader = message.flags.contains(.needsReader)
        wantsReceipt = needsReader || message.flags.contains(.receipt)
        messageCount = message.payloads.count
        (options.lane, options.key, options.reportsOutcome) = (
            message.channel.lane, message.key, false
        )
        options.isLatest = message.latest && message.key != 0
        (unaccepted, unfinished, awaited) = (recipients, recipients, recipients)
        guard recipients == 0 else { return }
        context.allowance += allowance
        end()
    }

    /// Prepares a finished send for another message.
    func reset() {
        assert(isFinished && parts.isEmpty)
        while !progress.isEmpty { progress.dropFirst() }
        (cost, skippedFailures) = (0, 0)
        if !report.delivered.isEmpty || !report.failures.isEmpty { report = SendReport() }
    }

    /// Tells the observer that the outcome will never be known, and releases it.
    func abandon() {
        guard !isFinished, let observer = observer.take() else { return }
        let report: SendReport = SendReport(refusal: .notActive)
        context.events.append(.undelivered(observer: observer, report, messages: 0))
    }

    fileprivate func accept(_ index: Int) {
        guard !exchange(&progress[index].isAccepted, with: true) else { return }
        unaccepted -= 1
        if unaccepted == 0 { context.allowance += allowance }
        // The caller of a fast send waits for `finished`, because the transport may still reject it.
        if unaccepted == 0, options.lane == .reliable { emit { .accepted($0) } }
    }

    fileprivate func stopWaiting() {
        awaited -= 1
        let onlySkippedFailed: Bool =
            skippedFailures > 0 && skippedFailures == report.failures.count
        guard awaited == 0, unfinished > 0 || onlySkippedFailed,
            !report.delivered.isEmpty || needsReader
        else { return }
        emit { .continued($0) }
    }

    fileprivate func finish(_ index: Int, _ reason: SendFailure?) {
        guard !exchange(&progress[index].isFinished, with: true) else { return }
        accept(index)
        unfinished -= 1
        if let reason {
            fail(index, reason)
        } else if request != nil {
            report.delivered.append(progress[index].recipient)
        }
        if !progress[index].isSkipped {
            stopWaiting()
        } else if awaited == 0, unfinished > 0,
            reason == nil ? report.delivered.count == 1 : needsReader && reason == .unread
        {
            emit { .continued($0) }
        }
        if isFinished { end() }
    }

    private func end() {
        observer = nil
        while !parts.isEmpty { parts.dropFirst() }
        emit { .finished($0, report) }
    }

    private func fail(_ index: Int, _ reason: SendFailure) {
        let confirmed: Int = (0..<progress[index].confirmed).reduce(progress[index].partlyRead) {
            $0 + parts[$1].body.count
        }
        let failure = SendReport.Failure(
            participant: progress[index].recipient,
            reason: reason,
            confirmed: confirmed
        )
        report.failures.append(failure)
        if progress[index].isSkipped { skippedFailures += 1 }
        guard request != nil || allowance > 0, options.lane == .reliable else { return }
        let count: Int = messageCount - confirmed
        context.statistics.undelivered += UInt64(count)
        emit { .failed($0, failure) }
        guard let observer else { return }
        var report: SendReport = SendReport()
        report.failures = [failure]
        context.events.append(.undelivered(observer: observer, report, messages: count))
    }

    @inline(__always)
    private func emit(_ event: (RequestID) -> MessagingEvent) {
        if let request { context.events.append(event(request)) }
    }
}

/// The progress of a send towards one recipient; each transition takes effect once.
struct Delivery {
    let send: Send
    private let index: Int

    init(_ send: Send, to recipient: ParticipantID) {
        (self.send, index) = (send, send.progress.count)
        send.progress.append(Send.Progress(recipient: recipient))
    }

    var recipient: ParticipantID { send.progress[index].recipient }
    var isFinished: Bool { send.progress[index].isFinished }

    /// The number of parts that the transport has taken.
    var transmitted: Int {
        get { send.progress[index].transmitted }
        nonmutating set { send.progress[index].transmitted = newValue }
    }

    func accept() { send.accept(index) }

    /// Lets the sender continue without this recipient, while the delivery stays queued.
    func skip() {
        guard !isFinished, !exchange(&send.progress[index].isSkipped, with: true) else { return }
        accept()
        send.stopWaiting()
    }

    func confirmPart() {
        send.progress[index].confirmed += 1
        assert(send.progress[index].confirmed <= transmitted)
        if send.progress[index].confirmed == send.parts.count { finish(nil) }
    }

    /// Fails because the recipient gave up the next part after reading `count` of its messages.
    func finishUnread(after count: Int) {
        guard !isFinished else { return }
        let part: Int = send.progress[index].confirmed
        send.progress[index].partlyRead = min(count, send.parts[part].body.count - 1)
        finish(.unread)
    }

    func finish(_ failure: SendFailure?) { send.finish(index, failure) }
}
