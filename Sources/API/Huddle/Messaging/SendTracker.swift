import Synchronization
import MeshMessaging
import MeshTransport
import MeshWire

/// The delivery failures of a session or a messenger.
final class FailureLog: Sendable {
    /// The failures that nobody was waiting for.
    let broadcast: Broadcast<MessengerError> = Broadcast(capacity: 256, keepsBacklog: true)
    let count: Atomic<UInt64> = Atomic(0)

    func record(_ report: SendReport, messages: Int) {
        count.add(UInt64(messages), ordering: .relaxed)
        if let error = report.error(lane: .reliable) { broadcast.send(error) }
    }
}

/// Keeps a log open until its owner and all pending sends have released it.
final class FailureSink: Sendable {
    let log: FailureLog

    init(_ log: FailureLog) { self.log = log }

    deinit { log.broadcast.finish() }
}

/// Routes the outcome of one send to its task, its completion handlers, or `deliveryFailures`.
final class SendTracker {
    private var submission: Submission
    private let messageCount: Int
    private var unreported: SendReport = SendReport()
    private var isAccepted: Bool = false
    /// The queue in which the send has reserved space, until it is accepted.
    private var queue: SendQueue?

    init(_ submission: consuming Submission, failures: FailureSink?, queue: SendQueue) {
        if submission.reservation > 0 { self.queue = queue }
        messageCount = submission.message.payloads.count
        submission.failures = failures
        submission.message.payloads = []
        self.submission = consume submission
    }

    deinit { submission.complete { _ in .sessionInvalidated } }

    var isAwaited: Bool { submission.task != nil || !submission.completions.isEmpty }

    /// Returns whether the send is over; `nil` means that the node stopped.
    func handle(_ event: MessagingEvent?) -> Bool {
        switch event {
        case .accepted:
            isAccepted = true
            queue.take()?.release(submission)
            if submission.task?.stage == .accepted { submission.complete { _ in nil } }
        case .continued:
            if submission.task?.stage == .continued { submission.complete { _ in nil } }
        case .failed(_, let failure):
            let count = UInt64(messageCount - failure.confirmed)
            if let log = submission.failures?.log { log.count.add(count, ordering: .relaxed) }
            if failure.reason != .cancelled { unreported.failures.append(failure) }
        case .finished(_, let report): return finish(report)
        default: return finish(SendReport(refusal: .notActive))
        }
        publishFailures()
        return false
    }

    /// Ends the task's wait, and returns whether the message must be withdrawn.
    ///
    /// A message is withdrawn only if no recipient can have it. Any other stays on its way.
    func cancel(unconfirmed: Set<ParticipantID>, hasLeft: Bool) -> Bool {
        guard submission.task != nil else { return false }
        let withdraws: Bool =
            !isAccepted && !hasLeft && submission.message.channel.kind != .messenger
        submission.complete { _ in
            withdraws ? .cancelled : .deadlineExceeded(undelivered: unconfirmed)
        }
        publishFailures()
        return withdraws
    }

    private func finish(_ report: SendReport) -> Bool {
        queue.take()?.release(submission)
        unreported.refusal = report.refusal
        publishFailures()
        let lane: Lane = submission.message.channel.lane
        submission.complete { report.error(lane: lane, forPayload: $0) }
        return true
    }

    private func publishFailures() {
        guard !isAwaited else { return }
        submission.failures?.log.record(exchange(&unreported, with: SendReport()), messages: 0)
    }
}

extension Submission {
    /// Resumes the task and calls the handlers, once; `error` gives the result up to and including a payload's index.
    mutating func complete(error: @escaping @Sendable (Int) -> MessengerError?) {
        task.take()?.continuation.resume(returning: error(.max))
        guard !completions.isEmpty else { return }
        Task { @MainActor [completions] in
            for (index, completion) in completions.enumerated() { completion(error(index)) }
        }
        completions = []
    }
}

extension SendReport {
    fileprivate func error(lane: Lane, forPayload index: Int = .max) -> MessengerError? {
        guard refusal != nil || !failures.isEmpty else { return nil }
        for case .tooLarge(let size, let limit)? in [refusal] + failures.map(\.reason) {
            return .tooLarge(size: size, limit: limit)
        }
        guard refusal == nil else { return .sessionInvalidated }
        let missed: [Failure] = failures.filter { $0.confirmed <= index }
        guard lane == .reliable, !missed.isEmpty else { return nil }
        if missed.allSatisfy({ $0.reason == .expired }) {
            return .deadlineExceeded(undelivered: Set(missed.map(\.participant)))
        }
        return .notDelivered(
            Dictionary(missed.map { ($0.participant, DeliveryFailure($0.reason)) }) { first, _ in
                first
            }
        )
    }
}
