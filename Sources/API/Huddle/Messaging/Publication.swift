import MeshEngine
import MeshMessaging
import MeshNet
import MeshSession
import MeshTransport
package import MeshWire

/// Messages for those participants that read their channel; the others drop them and say so.
package struct Publication: Sendable {
    /// How far a publication has come.
    package enum Event: Sendable {
        /// It is in the send buffer of every recipient that responds.
        case accepted
        /// At least one recipient has answered, and only silent ones have not.
        case answered([Receipt])
        case finished([Receipt])
        case refused(MessengerError)
    }

    /// What one recipient made of a publication.
    package struct Receipt: Sendable {
        package enum Outcome: String, Codable, Sendable {
            case received, noSubscriber
            /// The messages are still queued for a node that does not respond.
            case pending
            case failed
        }

        package let node: NodeID
        package let name: String
        package let outcome: Outcome
        /// How many of the first messages it has confirmed.
        package let count: Int

        package init(node: NodeID, name: String, outcome: Outcome, count: Int) {
            (self.node, self.name, self.outcome, self.count) = (node, name, outcome, count)
        }
    }

    package static var byteLimit: Int { OutboundMessage.byteLimit }
    package static var keyLimit: UInt64 { OutboundMessage.keyLimit }
    package static var channelLimit: Int { Channel.nameLimit }

    package var payloads: [[UInt8]]
    package var channel: String
    package var mode: DeliveryMode = .reliable
    /// `nil` selects all other participants.
    package var recipients: [NodeID]?
    /// Members that fail a broadcast, rather than go unmentioned, if the room has stopped listing them.
    package var formerMembers: [NodeID] = []
    /// Whether a receipt means that the messages were read, rather than queued for a reader.
    package var waitsUntilRead: Bool = false
    /// If `false`, a recipient keeps the messages for a reader that comes later, and confirms at once.
    package var needsReader: Bool = true
    /// The time after which it fails for those that have not confirmed it.
    package var expires: Duration?
    /// The number of the call that it makes or answers, or 0.
    package var call: UInt64 = 0
    /// As in ``Session/sendFast(_:on:key:latest:to:)``.
    package var (key, isLatest): (UInt64, Bool) = (0, false)

    package init(_ payloads: [[UInt8]], on channel: String) {
        (self.payloads, self.channel) = (payloads, channel)
    }

    /// Sends the messages behind all earlier ones, and returns a number for ``withdraw(_:on:)``.
    ///
    /// `handler` is called on the node's thread, and last with `finished` or `refused`.
    package func send(
        in session: Session,
        on node: isolated Node,
        handler: @escaping @Sendable (Event) -> Void
    ) -> UInt64 {
        let request: RequestID = node.takeRequest()
        guard session.isJoined else {
            node.loop.execute { handler(.refused(.sessionInvalidated)) }
            return request
        }
        let audience: Audience = Audience(of: self, in: session, on: node)
        var message: OutboundMessage = OutboundMessage(
            session: session.id,
            channel: Channel(channel, lane: mode.lane),
            payloads: PayloadList(payloads),
            recipients: .only(audience.participants.map(\.participantID).sorted()),
            flags: [needsReader ? .needsReader : .plain, waitsUntilRead ? .receipt : .awaited],
            expires: expires
        )
        (message.key, message.latest) = (key, isLatest)
        assert(call == 0 || needsReader)
        message.topic = call
        // The handler runs as a job of its own, so that it may call the node.
        let waiter: RequestTable.Waiter = .handler { [weak node, loop = node.loop] event in
            loop.execute { [weak node] in
                let result: Event? = node?.assumeIsolated { audience.describe(event, on: $0) }
                if let result { handler(result) }
            }
        }
        node.driver.addWaiter(waiter, for: request)
        node.handle(.messaging(.send(request, message)))
        return request
    }

    /// Gives up a publication for the recipients that have not answered.
    package static func withdraw(_ number: UInt64, on node: isolated Node) {
        node.handle(.messaging(.cancel(number)))
    }
}

/// The recipients of a publication at the time when it was sent.
private struct Audience: Sendable {
    let participants: [Participant]
    /// The outcomes for the nodes outside the session that were chosen, or that may be in it while out of reach.
    private let outsiders: [Publication.Receipt]
    private let messageCount: Int

    init(of publication: Publication, in session: Session, on node: isolated Node) {
        let chosen: [NodeID]? = publication.recipients
        let all: [Participant] = node.participants(of: session.key)
        // A node that has restarted may still be listed with its former process.
        let others: [Participant] = all.filter { participant in
            participant.node != node.id && chosen?.contains(participant.node) != false
                && (participant.isPresent
                    || !all.contains { $0.node == participant.node && $0.isPresent })
        }
        (participants, messageCount) = (others, publication.payloads.count)
        let gone: [NodeID] = publication.formerMembers.filter { id in
            !node.members.contains { $0.node == id }
        }
        // Every member belongs in the shared session, so one that is not there yet is named too.
        let isIncomplete: Bool =
            session.id == .shared && all.count(where: \.isPresent) < node.viewSize
        let late: [NodeID] =
            isIncomplete ? node.members.filter { $0.isPresent && !$0.isLocal }.map(\.node) : []
        let absent: [NodeID] = chosen == nil ? node.absentMembers + gone + late : []
        outsiders = Set(chosen ?? absent).sorted().filter { id in !others.contains { $0.node == id }
        }
        .map { id in
            let isPresent: Bool = node.members.contains { $0.node == id && $0.isPresent }
            return Publication.Receipt(
                node: id,
                name: node.name(of: id),
                outcome: isPresent ? .noSubscriber : .failed,
                count: 0
            )
        }
    }

    func describe(_ event: MessagingEvent?, on node: isolated Node) -> Publication.Event? {
        switch event {
        case .accepted: return .accepted
        case .continued(let request):
            return node.driver.engine.messaging.report(of: request).map {
                .answered(receipts($0))
            }
        case .finished(_, let report):
            for case .tooLarge(let size, let limit)? in [report.refusal]
                + report.failures.map(\.reason)
            {
                return .refused(.tooLarge(size: size, limit: limit))
            }
            return report.refusal == nil
                ? .finished(receipts(report)) : .refused(.sessionInvalidated)
        case nil: return .refused(.sessionInvalidated)
        default: return nil
        }
    }

    private func receipts(_ report: SendReport) -> [Publication.Receipt] {
        participants.map { participant in
            let id: ParticipantID = participant.participantID
            let failure: SendReport.Failure? = report.failures.first { $0.participant == id }
            let outcome: Publication.Receipt.Outcome =
                if let failure {
                    failure.reason == .unread ? .noSubscriber : .failed
                } else {
                    report.delivered.contains(id) ? .received : .pending
                }
            return Publication.Receipt(
                node: participant.node,
                name: participant.name,
                outcome: outcome,
                count: failure?.confirmed ?? (outcome == .received ? messageCount : 0)
            )
        }
            + outsiders
    }
}

extension Session {
    /// Whether this node is a participant, without waiting for its thread.
    package var isJoined: Bool { node.sends.isOpen(key) }
}

extension Node {
    /// The channels on which a member's slow reader keeps this node's senders waiting.
    package var slowReaders: [(node: NodeID, channel: String)] {
        driver.engine.messaging.slowReaders
    }

    /// Whether a member takes part in a session, and is not away.
    package func isPresent(_ member: NodeID, in session: Session) -> Bool {
        state(of: session.key)?.participants.contains {
            $0.process.nodeID == member && $0.isPresent
        } == true
    }

    /// This process's participant in a session.
    package func ownParticipant(in session: Session) -> Participant? {
        localParticipant(of: session.key)
    }

    /// The participants of a session on other nodes.
    package func others(in session: Session) -> [Participant] {
        participants(of: session.key).filter { $0.node != id }
    }

    /// The members that are out of reach and have no other process that is present.
    fileprivate var absentMembers: [NodeID] {
        let all: [Member] = members
        return all.filter { member in
            !member.isLocal && !all.contains { $0.node == member.node && $0.isPresent }
        }.map(\.node)
    }
}
