import MeshMessaging
import MeshTransport
import MeshWire
import Synchronization

/// The channel that one participant's typed messengers share in one delivery mode.
package final class MessengerChannel: Sendable {
    private struct State {
        /// The sends made before the join; `nil` afterwards.
        var early: [Submission]? = []
        /// `nil` once the participation is over.
        var sink: FailureSink?
    }

    private let session: Session
    private let channel: Channel
    private let queue: SharedReadQueue
    private let state: Mutex<State>
    private let log: FailureLog = FailureLog()

    package init(_ session: Session, mode: DeliveryMode) async {
        let channel = Channel(kind: .messenger, lane: mode.lane)
        self.session = session
        self.channel = channel
        state = Mutex(State(sink: FailureSink(log)))
        queue = await session.handle.read { $0.inbox.queue(channel, renewing: true) }
    }

    package var failures: MailboxSequence<MessengerError> { log.broadcast.subscribe() }

    package var counts:
        (unclaimed: UInt64, overrun: UInt64, undecodable: UInt64, undelivered: UInt64)
    {
        let drops: DropCounts = queue.update { $0.drops }
        return (
            drops.unclaimed, drops.overrun, drops.undecodable, log.count.load(ordering: .relaxed)
        )
    }

    /// Declares that a messenger exists, so that types without a reader stop holding credit.
    package func open() { queue.update { $0.open() } }

    package func subscribe(topic: UInt64) -> MailboxSequence<Message> {
        queue.subscribe(topic: topic)
    }

    /// Passes on the sends that were waiting for the join.
    package func start() {
        state.withLock { state in
            for submission in state.early.take() ?? [] { session.node.sends.post(submission) }
        }
    }

    /// Rejects further sends, and ends the readers after the admitted messages.
    package func finish() {
        let old: State = state.withLock { exchange(&$0, with: State(early: nil)) }
        for var submission in old.early ?? [] { submission.complete { _ in .sessionInvalidated } }
        queue.update { $0.finish() }
    }

    /// Sends, and waits for the recipients that are responsive.
    package func send(
        _ payload: [UInt8],
        topic: UInt64,
        to recipients: MessageRecipients
    ) async throws(MessengerError) {
        let message: OutboundMessage = message(payload, topic, recipients)
        let isJoined: Bool = state.withLock { $0.early == nil && $0.sink != nil }
        if channel.lane == .fast, isJoined,
            session.node.sends.postInAdvance(message, in: session.handle.key)
        {
            return
        }
        try await session.handle.send(message, until: .continued, through: post)
    }

    /// Sends, and calls `completion` when the outcome is known for every recipient.
    package func send(
        _ payload: [UInt8],
        topic: UInt64,
        to recipients: MessageRecipients,
        completion: @escaping @MainActor (MessengerError?) -> Void
    ) {
        post(
            Submission(
                message: message(payload, topic, recipients),
                stay: session.handle.key.stay,
                completions: [completion]
            )
        )
    }

    private func message(
        _ payload: [UInt8],
        _ topic: UInt64,
        _ recipients: MessageRecipients
    ) -> OutboundMessage {
        var message = OutboundMessage(
            session: session.id,
            channel: channel,
            payloads: PayloadList(single: payload)
        )
        message.topic = topic
        message.recipients = recipients.inner
        message.flags = .awaited
        return message
    }

    private func post(_ submission: Submission) {
        var submission: Submission = submission
        let isEarly: Bool = state.withLock { state in
            submission.failures = state.sink
            return state.early?.append(submission) != nil
        }
        if submission.failures == nil {
            submission.complete { _ in .sessionInvalidated }
        } else if !isEarly {
            session.node.sends.post(submission)
        }
    }
}
