import MeshMessaging
import MeshCrypto
import MeshEngine
import MeshSession
public import MeshWire

// Notices use the room's shared session, so that `huddle up` shows them without joining the activity.

extension Session {
    /// The notices that participants post from now on, until the session ends.
    ///
    /// Each sender is limited to five per second. A reader more than 256 notices behind loses the oldest.
    public var notices: MailboxSequence<Notice> {
        get async { await node.withHub(of: key) { hub, _ in hub.observers.notices.subscribe() } }
    }

    /// Tells all nodes of the room that a participant did something in this session.
    ///
    /// Returns when the notice is queued.
    ///
    /// - Parameters:
    ///   - text: What was done, as in "paused the film"; at most 1,024 bytes.
    ///   - participant: Who did it; `nil` for this node's own participant.
    /// - Throws: `MessengerError`: `tooLarge`, or `sessionInvalidated` unless this node is in the session.
    public func notify(
        _ text: String,
        by participant: ParticipantID? = nil
    ) async throws(MessengerError) {
        guard let own = await localParticipant else { throw .sessionInvalidated }
        try await node.notices.post(
            .event(session: id, by: participant ?? own.participantID),
            text,
            in: Room(node: node, name: "", membership: key.membership),
            on: node
        )
    }
}

extension Room {
    /// The notices of all sessions from now on, until the node leaves the room.
    ///
    /// Each sender is limited to five per second. A reader more than 256 notices behind loses the oldest.
    public func notices() async -> MailboxSequence<Notice> {
        await node.read(in: membership) { $0.stay.notices.subscribe() } ?? .finished
    }

    /// Answers an invitation, which notifies only its sender.
    ///
    /// Ignores other kinds of notice. Throws ``MessengerError``: an empty `notDelivered` if the sender
    /// is not in the room any more.
    public func answer(
        _ notice: Notice,
        accepting isAccepted: Bool
    ) async throws(MessengerError) {
        guard case .invitation(let id, _) = notice.subject else { return }
        try await node.notices.post(
            .answer(id, isAccepted: isAccepted),
            "",
            to: notice.sender,
            in: self,
            on: node
        )
    }
}

/// Sends notices in the room's shared session, and passes received ones to their subscribers.
package struct NoticeRouter: Sendable {
    /// The notices of this room and of later ones.
    package let broadcast: Broadcast<Notice> = Broadcast(capacity: 256)

    /// Sends a notice to every node of the room, or to one.
    package func post(
        _ subject: Notice.Subject,
        _ text: String,
        to target: NodeID? = nil,
        in room: Room,
        on node: isolated Node
    ) async throws(MessengerError) {
        guard text.utf8.count <= Notice.textLimit else {
            throw .tooLarge(size: text.utf8.count, limit: Notice.textLimit)
        }
        let shared: Session
        do {
            shared = try await node.standingSession(Node.sharedSessionName, in: room.membership)
        } catch {
            throw error.kind == .cancelled ? .cancelled : .sessionInvalidated
        }
        var recipients = MessageRecipients.all
        if let target {
            let chosen = node.participants(of: shared.key).filter { $0.node == target }
            // A node that has left has no participant to report.
            guard !chosen.isEmpty else { throw .notDelivered([:]) }
            recipients = .only(Set(chosen.map(\.participantID)))
        }
        var message = OutboundMessage(
            session: shared.id,
            channel: Channel(kind: .notice),
            payloads: [NoticeBody(subject: subject, text: text).bytes]
        )
        message.recipients = recipients.inner
        // A notice that cannot be delivered by then is out of date.
        message.expires = .seconds(10)
        try await node.send(message, in: room.membership, until: .accepted)
    }

    /// Publishes a received notice, unless it is of a kind that this version does not know.
    func show(_ payload: [UInt8], from sender: Participant, on node: isolated Node) {
        guard let body = try? NoticeBody(payload) else { return }
        let notice = Notice(
            sender: sender.node,
            who: doer(body.subject, sender, on: node),
            subject: body.subject,
            text: body.text
        )
        broadcast.send(notice)
        node.stay.notices.send(notice)
        guard case .event(let session, _) = body.subject else { return }
        node.registry.hubs.first { $0.id == session }?.observers.notices.send(notice)
    }

    /// Names the participant that acted, and also the sender if they differ.
    private func doer(
        _ subject: Notice.Subject,
        _ sender: Participant,
        on node: isolated Node
    ) -> String {
        let name = named(sender)
        guard case .event(let session, let participant) = subject,
            let doer = node.participants(of: node.key(of: session)).first(where: {
                $0.participantID == participant
            }),
            doer.node != sender.node
        else { return name }
        return "\(named(doer)) (reported by \(name))"
    }

    private func named(_ participant: Participant) -> String {
        participant.name.isEmpty ? participant.node.shortFingerprint : participant.name
    }
}
