package import MeshMessaging
package import MeshSession
package import MeshWire

/// Checks the delivery contract against what applications send, read and are told.
///
/// Each addressed participant reads a message once and in order, or its sender is told of the failure.
/// Only a crash excuses a message: the recipient's, or the sender's before a confirmation.
package struct DeliveryLedger {
    package static let failureInvariant: String =
        "a send fails only after a leave, a lost connection, a deadline or a cancellation"

    /// One message for one recipient.
    private struct Copy {
        let number: UInt64
        let sender: Participant
        let recipient: Participant
        let channel: String
        let isBroadcast: Bool
        var isConfirmed: Bool = false
        var failure: SendFailure?
        var isRead: Bool = false
        /// Whether a snapshot makes reading it optional.
        var isOptional: Bool = false

        var description: String {
            "\(isBroadcast ? "broadcast" : "message") \(number) from \(sender.id) to \(recipient.id) on '\(channel)'"
        }
    }

    private struct Route: Hashable {
        let sender: ParticipantID
        let recipient: ParticipantID
        let channel: String
    }

    package private(set) var readCount: Int = 0
    private var copies: [Copy] = []
    private var indices: [UInt64: Range<Int>] = [:]
    private var newest: [Route: UInt64] = [:]
    private var crashed: Set<ProcessID> = []
    /// The participants that any node has seen leave, and the links that any node has lost.
    private var departed: Set<ParticipantID> = []
    private var lostLinks: Set<Set<NodeID>> = []
    /// The processes that have left the room, which other sides of a partition see only later.
    private var exited: Set<ProcessID> = []

    package init() {}

    // MARK: Faults

    package mutating func noteCrash(_ process: ProcessID) { crashed.insert(process) }
    package mutating func noteDeparture(_ participant: ParticipantID) {
        departed.insert(participant)
    }
    package mutating func noteLostLink(_ ends: Set<NodeID>) { lostLinks.insert(ends) }
    package mutating func noteExit(_ process: ProcessID) { exited.insert(process) }

    /// Whether the participant has stayed in its session on every node.
    package func hasStayed(_ participant: Participant) -> Bool {
        !departed.contains(participant.id) && !crashed.contains(participant.process)
    }

    // MARK: Senders

    /// Records a message; numbers must increase.
    package mutating func send(
        _ number: UInt64,
        on channel: String,
        from sender: Participant,
        to recipients: [Participant],
        isBroadcast: Bool
    ) {
        indices[number] = copies.count..<copies.count + recipients.count
        copies += recipients.map {
            Copy(
                number: number,
                sender: sender,
                recipient: $0,
                channel: channel,
                isBroadcast: isBroadcast
            )
        }
    }

    /// Records a failure for one recipient, or for all.
    package mutating func fail(_ number: UInt64, for recipient: ParticipantID?, _ why: SendFailure)
    {
        for index in indices[number] ?? 0..<0
        where copies[index].recipient.id == recipient ?? copies[index].recipient.id {
            copies[index].failure = why
        }
    }

    /// Records the end of a send, which confirms it for every recipient without a failure.
    package mutating func finish(_ number: UInt64, withReceipts: Bool) throws(Violation) {
        for index in indices[number] ?? 0..<0 where copies[index].failure == nil {
            copies[index].isConfirmed = true
            if withReceipts, !copies[index].isRead, !copies[index].isOptional {
                throw violation(copies[index], "has a receipt but was not read")
            }
        }
    }

    // MARK: Recipients

    package mutating func read(
        _ number: UInt64,
        from sender: Participant,
        by recipient: ParticipantID
    ) throws(Violation) {
        guard let index = index(number, recipient), copies[index].sender.id == sender.id,
            copies[index].sender.process == sender.process
        else {
            throw Violation(
                ReliableOrder.invariant,
                "\(sender.id) never sent message \(number) to \(recipient)"
            )
        }
        let route = Route(sender: sender.id, recipient: recipient, channel: copies[index].channel)
        guard !copies[index].isRead else { throw violation(copies[index], "arrived twice") }
        guard number > newest.updateValue(number, forKey: route) ?? 0 else {
            throw violation(copies[index], "arrived after a later one")
        }
        copies[index].isRead = true
        readCount += 1
    }

    /// Records that a newcomer received a snapshot of the messages in `state`.
    ///
    /// For the senders in `exact`, it must not read those messages again. The snapshot must also hold
    /// what they broadcast to the provider, up to message `sentBefore`, while the newcomer was not a recipient.
    package mutating func restore(
        _ state: Set<UInt64>,
        from provider: ParticipantID,
        at newcomer: ParticipantID,
        exact: [ParticipantID],
        sentBefore: UInt64
    ) throws(Violation) {
        for (place, copy) in copies.enumerated() {
            let isExact: Bool = exact.contains(copy.sender.id) && hasStayed(copy.sender)
            if copy.recipient.id == newcomer, state.contains(copy.number) {
                copies[place].isRead = copy.isRead || isExact
                copies[place].isOptional = true
            } else if copy.recipient.id == provider, copy.isBroadcast, isExact,
                copy.number <= sentBefore,
                copy.failure == nil, !copy.isOptional, !state.contains(copy.number),
                index(copy.number, newcomer) == nil
            {
                throw violation(copy, "is missing from the snapshot for \(newcomer)")
            }
        }
    }

    // MARK: The end

    /// Describes a message that is neither read nor reported; `stayersOnly` ignores those of leavers.
    package func obstacle(stayersOnly: Bool) -> String? {
        firstOutstanding { copy in
            guard !stayersOnly else {
                return isBetweenStayers(copy) && !exited.contains(copy.recipient.process)
            }
            return !crashed.contains(copy.recipient.process)
                && (copy.isConfirmed || !crashed.contains(copy.sender.process))
        }
    }

    /// Describes such a message for a process that has left the room without the others' knowledge.
    ///
    /// Its sender cannot tell that from a crash, and reports the failure when the grace period ends.
    package var messageAwaitingGrace: String? {
        firstOutstanding { isBetweenStayers($0) && exited.contains($0.recipient.process) }
    }

    /// Checks that nothing is missing, and that each failure had a cause.
    package func finish() throws(Violation) {
        if let obstacle = obstacle(stayersOnly: false) {
            throw Violation(ReliableOrder.invariant, obstacle)
        }
        for copy in copies where isBetweenStayers(copy) {
            let link: Set<NodeID> = [copy.sender.process.nodeID, copy.recipient.process.nodeID]
            guard let failure = copy.failure, failure != .expired, failure != .cancelled,
                failure != .peerLost || !lostLinks.contains(link),
                failure != .left || !exited.contains(copy.recipient.process)
            else { continue }
            throw Violation(Self.failureInvariant, "\(copy.description) failed: \(failure)")
        }
    }

    private func isBetweenStayers(_ copy: Copy) -> Bool {
        hasStayed(copy.sender) && hasStayed(copy.recipient)
    }

    private func firstOutstanding(where isSelected: (Copy) -> Bool) -> String? {
        copies.first { !$0.isRead && !$0.isOptional && $0.failure == nil && isSelected($0) }
            .map {
                "\($0.description) is unread and \($0.isConfirmed ? "confirmed" : "unreported")"
            }
    }

    private func index(_ number: UInt64, _ recipient: ParticipantID) -> Int? {
        indices[number]?.first { copies[$0].recipient.id == recipient }
    }

    private func violation(_ copy: Copy, _ fault: String) -> Violation {
        Violation(ReliableOrder.invariant, "\(copy.description) \(fault)")
    }
}
