package import MeshSession
package import MeshWire

/// A request from the application.
package enum MessagingCommand: Sendable {
    /// Answered by `finished`, which `accepted`, `failed` and `continued` may precede.
    case send(RequestID, OutboundMessage)
    /// A send that is answered only if it fails, by `undelivered`.
    case post(OutboundMessage, Unattended)
    /// Withdraws a send, a state request or a proposal; only a send is still answered.
    case cancel(RequestID)
    /// Returns credit for the messages that readers have consumed.
    indirect case report(ReadReport)
    /// Publishes a named value. Answered like `send`.
    indirect case setLatest(RequestID, SessionID, name: String, value: [UInt8])
    /// Answered by `state`, or by the engine's `completed` if the log rejects the request.
    ///
    /// It names the participant that asks, because the answer makes that participant skip messages.
    indirect case requestState(RequestID, SessionID, ParticipantID)
    /// Answers `snapshotWanted`.
    indirect case provideState(SessionID, Position, StateContent)
    /// Answered by `moveAnswered`. Request numbers must increase.
    case propose(RequestID, SessionID, [UInt8])
    /// Commits an `append` or `refuseMove` for the pending move, if the log is still as `seen`. Not answered.
    indirect case decide(RequestID, SessionID, MoveID, RoomCommand, seen: LogMark)
}

/// A notification for the application.
package enum MessagingEvent: Sendable {
    /// Messages for the channel's ``ReadQueue``; they hold credit until it reports them.
    case received(MessageBatch)
    /// The send is within the send buffer of every responsive recipient.
    case accepted(RequestID)
    /// The send failed for one recipient.
    indirect case failed(RequestID, SendReport.Failure)
    /// Some recipients have the message or lack the reader that it needs, and only unresponsive ones remain.
    case continued(RequestID)
    indirect case finished(RequestID, SendReport)
    /// A posted send was refused, or this many of its messages failed for one recipient.
    indirect case undelivered(observer: any AnyObject & Sendable, SendReport, messages: Int)
    /// A stream has waited for credit for a second.
    indirect case blocked(StreamHeader)
    /// A participant published a value, or left if `value` is `nil`.
    indirect case latest(SessionID, Participant, name: String, value: [UInt8]?)
    indirect case notice(SessionID, Participant, [UInt8])
    /// The local participant is back after others had dropped it, and has missed their messages.
    case missedMessages(SessionID)
    /// A snapshot is waiting for readers; call ``ReadQueue/reportUntilDrained()``.
    case drainWanted(SessionID)
    /// Delivery is paused until `provideState`, for at most a second.
    indirect case snapshotWanted(SessionID, Position)
    /// A snapshot arrived; call ``ReadQueue/remove(coveredBy:)``.
    indirect case covered(SessionID, StateCut)
    indirect case state(RequestID, Result<StateAnswer, ProtocolFailure>)
    /// ``Messaging/pendingMove(in:preferringLocal:)`` has a move to decide.
    case moveReady(SessionID)
    indirect case moveAnswered(RequestID, Result<LogRecord, ProtocolFailure>)
}

/// Takes the notifications of ``Messaging`` as they occur.
package protocol MessagingEventSink: AnyObject {
    func append(_ event: consuming MessagingEvent)
    /// The same as appending `received`, without a copy of the batch.
    func append(batch: consuming MessageBatch)
}

/// Why a state request or a proposal has no result.
package enum ProtocolFailure: Error, Hashable, Sendable {
    case notJoined
    /// The local participation ended while the request was pending.
    case ended
    case tooManyPending(limit: Int)
    case timedOut
    case noArbiter
    case refused(String)
}

/// Message counts since the engine started.
package struct MessagingStatistics: Hashable, Sendable {
    package var admitted: UInt64 = 0
    /// Incoming messages that were not admitted, or that a session protocol rejected.
    package var refused: UInt64 = 0
    /// Outgoing reliable messages that failed, counted once per recipient.
    package var undelivered: UInt64 = 0
    package var malformed: UInt64 = 0
    /// Messages skipped because a snapshot contains them.
    package var covered: UInt64 = 0
    package var drops: DropCounts = DropCounts()
    /// The cost of the reliable messages that currently hold credit.
    package var bufferedBytes: Int = 0
}
