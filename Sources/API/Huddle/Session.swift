import MeshMessaging
import MeshNet
import MeshEngine
import MeshSession
import MeshTransport
public import MeshWire

/// One activity running in a room: participants, messages, values.
///
/// A handle belongs to one membership of one room. Once the session has ended or the node has left
/// that room, its calls throw, its properties are empty and its sequences finish.
public final class Session: Identifiable, Sendable {
    /// The same on every node.
    public let id: SessionID
    /// The node this handle belongs to.
    public let node: Node
    /// The session's shared values.
    public let values: Values
    let handle: SessionHandle

    init(_ handle: SessionHandle) {
        self.handle = handle
        id = handle.id
        node = handle.node
        values = Values(session: handle)
    }

    // MARK: Membership

    /// Becomes a participant; answers with oneself.
    ///
    /// Harmless if joined already. Throws `refused` if the session is locked, full or bans this node, `noSession` if it ended.
    @discardableResult
    public func join() async throws(HuddleError) -> Participant {
        try await handle.stay.run { stay throws(HuddleError) in try await stay.sessions.join(id) }
    }

    /// Stops being a participant, if it is one, and ignores cancellation.
    public func leave() async throws(HuddleError) {
        try await handle.stay.run { stay throws(HuddleError) in try await stay.sessions.leave(id) }
    }

    /// Makes the session be offered to this process once more, after it was left: a new participation, under
    /// a new identifier, begins with the next ``join()``.
    ///
    /// A participation that goes on ends first. Throws `noSession` if the session is over.
    public func rejoin() async throws(HuddleError) {
        try await handle.stay.run { stay throws(HuddleError) in try await stay.offerAgain(id) }
    }

    /// Ends the session for all, and ignores cancellation.
    public func end() async throws(HuddleError) {
        try await handle.stay.run { stay throws(HuddleError) in try await stay.sessions.end(id) }
    }

    /// Leaves or ends the session now if the room can take that, and otherwise as soon as it can.
    ///
    /// Returns whether it is done. Throws if the room refuses.
    package func finishWhenPossible(forAll: Bool) async throws(HuddleError) -> Bool {
        do {
            if forAll { try await end() } else { try await leave() }
            return true
        } catch {
            guard [.notPrimary, .suspended, .timedOut].contains(error.kind) else { throw error }
        }
        let command: RoomCommand = forAll ? .endSession(isExpiry: false) : .leave
        await handle.stay.run { $0.sessions.owe(command, to: id) }
        return false
    }

    /// This node's own participant, once joined.
    public var localParticipant: Participant? {
        get async { await handle.read(\.context.localParticipant) }
    }

    /// Everybody joined, in the order of their joins; empty once the session has ended.
    public var participants: [Participant] {
        get async { await handle.read(\.context.participants) }
    }

    /// Changes of participants and lead from now on, in the order of the room's log.
    ///
    /// A reader more than 4,096 changes behind loses the oldest; ``participants`` has the whole.
    public func participantChanges() async -> MailboxSequence<ParticipantChange> {
        await handle.read { $0.participants.subscribeToChanges() }
    }

    /// Returns the present ``participants`` and then each newer list, until the session ends.
    ///
    /// A slow reader skips lists.
    public func participantLists() async -> MailboxSequence<[Participant]> {
        await handle.read { $0.participants.subscribeToLists() }
    }

    // MARK: Lead

    /// The participant that leads, a role given by people and inherited after a crash.
    public var lead: Participant? {
        get async { await handle.read(\.context.lead) }
    }

    /// Gives the lead to another participant.
    ///
    /// Throws `refused` unless this node's participant has it and the other is present.
    public func giveLead(to participant: ParticipantID) async throws(HuddleError) {
        try await handle.submit(.giveLead(to: participant))
    }

    /// Takes the lead, in a session whose lead can be switched.
    public func takeLead() async throws(HuddleError) {
        try await handle.submit(.takeLead)
    }

    // MARK: Messages

    /// Sends a message on the reliable lane.
    ///
    /// Waits as `confirm` says; to wait for acceptance is the back-pressure that keeps a fast sender
    /// within what its slowest recipient takes; up to 2 MiB of a node count as accepted in advance, each
    /// message with 1 KiB more than it has. A cancelled send throws `cancelled` if nobody
    /// will get the message. Otherwise it throws `deadlineExceeded`, and the message stays on its way.
    ///
    /// - Parameters:
    ///   - payload: The application's bytes, at most 16 MiB less 17 bytes.
    ///   - channel: Order holds within one channel; at most 239 bytes of UTF-8.
    ///   - recipients: Who gets it.
    ///   - confirm: What to wait for.
    ///   - deadline: How long it is worth sending; it is not sent later.
    ///   - priority: Its rank among what waits for the same links; order holds within one rank only.
    /// - Throws: `MessengerError`, which names who did not get it.
    @inlinable
    public func send(
        _ payload: [UInt8],
        on channel: String = "",
        to recipients: MessageRecipients = .all,
        confirm: SendConfirmation = .delivered,
        deadline: Duration? = nil,
        priority: MessagePriority = .normal
    ) async throws(MessengerError) {
        if case .accepted = confirm, sendAtOnce(payload, channel, recipients, deadline, priority) {
            return
        }
        try await send(
            contentsOf: [payload],
            on: channel,
            to: recipients,
            confirm: confirm,
            deadline: deadline,
            priority: priority
        )
    }

    /// Queues a message if the sender need not wait, which spares the caller every executor switch.
    @usableFromInline
    func sendAtOnce(
        _ payload: [UInt8],
        _ channel: String,
        _ recipients: MessageRecipients,
        _ deadline: Duration?,
        _ priority: MessagePriority
    ) -> Bool {
        guard channel.utf8.count <= Channel.nameLimit else { return false }
        if node.loop.isInTurn,
            let (allowance, failures) = node.sends.bypass(bytes: payload.count, in: handle.key)
        {
            var message: OutboundMessage = message(
                PayloadList(single: payload),
                channel,
                recipients,
                .accepted,
                deadline,
                priority
            )
            node.directSender.post(&message, Unattended(allowance: allowance, observer: failures))
            return true
        }
        return node.sends.postInAdvance((payload.count, 1), on: .reliable, in: handle.key) {
            message(
                PayloadList(single: payload),
                channel,
                recipients,
                .accepted,
                deadline,
                priority
            )
        }
    }

    @inline(__always)
    private func message(
        _ payloads: PayloadList,
        _ channel: String,
        _ recipients: MessageRecipients,
        _ confirm: SendConfirmation,
        _ deadline: Duration?,
        _ priority: MessagePriority
    ) -> OutboundMessage {
        OutboundMessage(
            session: id,
            channel: Channel(channel),
            payloads: payloads,
            recipients: recipients.inner,
            priority: priority.inner,
            flags: confirm == .accepted ? .plain : confirm == .delivered ? .awaited : .receipt,
            expires: deadline
        )
    }

    /// Sends messages on the reliable lane, as if one after the other.
    ///
    /// Small ones travel many in a packet, and cost a fraction of what calls one by one do. Returns when the last
    /// is what `confirm` says. If one fails those behind it may have been sent or not.
    ///
    /// - Parameters:
    ///   - payloads: The application's bytes of each, at most 16 MiB less 17 bytes.
    ///   - channel: Order holds within one channel; at most 239 bytes of UTF-8.
    ///   - recipients: Who gets them.
    ///   - confirm: What to wait for.
    ///   - deadline: How long each is worth sending.
    ///   - priority: Their rank among what waits for the same links.
    /// - Throws: `MessengerError` of the first that was not sent or delivered.
    @inline(__always)
    public func send(
        contentsOf payloads: [[UInt8]],
        on channel: String = "",
        to recipients: MessageRecipients = .all,
        confirm: SendConfirmation = .delivered,
        deadline: Duration? = nil,
        priority: MessagePriority = .normal
    ) async throws(MessengerError) {
        var list: PayloadList = PayloadList(payloads)
        let limit: Int = OutboundMessage.byteLimit
        let oversized: Int? = list.largest > limit ? payloads.firstIndex { $0.count > limit } : nil
        if let oversized { list = PayloadList(Array(payloads[..<oversized])) }
        if !list.isEmpty {
            let message: OutboundMessage = message(
                list,
                channel,
                recipients,
                confirm,
                deadline,
                priority
            )
            try await handle.send(
                message,
                until: confirm == .accepted ? .accepted : .finished
            )
        }
        if let oversized {
            throw .tooLarge(size: payloads[oversized].count, limit: OutboundMessage.byteLimit)
        }
    }

    /// Sends a message on the fast lane: at most once, never after a newer one of its `key`.
    ///
    /// Returns when it is handed over; nobody says whether it arrives. With `latest` the last value of
    /// a non-zero `key` also arrives reliably once it stays. Throws `tooLarge` above the fast lane's limit.
    public func sendFast(
        _ payload: [UInt8],
        on channel: String = "",
        key: UInt64 = 0,
        latest: Bool = false,
        to recipients: MessageRecipients = .all
    ) async throws(MessengerError) {
        var message = OutboundMessage(
            session: id,
            channel: Channel(channel, lane: .fast),
            payloads: PayloadList(single: payload)
        )
        message.recipients = recipients.inner
        guard key <= OutboundMessage.keyLimit else { throw .keyTooLarge }
        message.key = key
        message.latest = latest
        try await handle.send(message, until: .accepted)
    }

    /// Returns a new reader of a channel, starting at the first message that no reader has taken.
    ///
    /// Reliable senders wait for the slowest reader. A reader of the fast lane keeps the newest 1,024
    /// messages. The sequence ends after the session's last message. <doc:Guarantees> says what a
    /// channel keeps while it has no reader.
    public func messages(
        on channel: String = "",
        mode: DeliveryMode = .reliable
    ) async -> MailboxSequence<Message> {
        await handle.perform { await $0.inbox.subscribe(to: Channel(channel, lane: mode.lane)) }
    }

    /// The failures of sends that had already returned, because they were `.accepted`, posted or cancelled.
    ///
    /// One error may stand for several consecutive messages. The newest 256 are kept for a late reader.
    public var deliveryFailures: MailboxSequence<MessengerError> {
        get async { await handle.read { $0.inbox.subscribeToFailures() } }
    }

    /// Names a participant each time that sends start waiting for it to read.
    public var backPressure: MailboxSequence<BackPressure> {
        get async { await handle.read { $0.inbox.subscribeToBackPressure() } }
    }
}
