import MeshMessaging
public import MeshWire

extension Session {
    /// The notices that participants post from now on, until the session ends.
    ///
    /// Each sender is limited to five per second. A reader more than 256 notices behind loses the oldest.
    public var notices: MailboxSequence<Notice> {
        get async { await handle.read { $0.inbox.subscribeToNotices() } }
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
        try await Room(handle.stay, name: "").post(
            .event(session: id, by: participant ?? own.participantID),
            text
        )
    }
}

extension Room {
    /// The notices of all sessions from now on, until the node leaves the room.
    ///
    /// Each sender is limited to five per second. A reader more than 256 notices behind loses the oldest.
    public func notices() async -> MailboxSequence<Notice> {
        await stay.read { $0.notices.subscribe() } ?? .finished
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
        try await post(.answer(id, isAccepted: isAccepted), "", to: notice.sender)
    }

    /// Sends a notice to every node of the room, or to one.
    package func post(
        _ subject: Notice.Subject,
        _ text: String,
        to target: NodeID? = nil
    ) async throws(MessengerError) {
        try await stay.run { stay throws(MessengerError) in
            let message: OutboundMessage = try await stay.notices.compose(subject, text, to: target)
            try await shared.handle.send(message, until: .accepted)
        }
    }
}
