import MeshEngine
import MeshMessaging
import MeshSession
import MeshTransport
package import MeshWire

/// Sends publications, and reports what each member of the room made of them.
package final class PublicationService {
    /// The recipients of a publication at the time when it was sent.
    private struct Audience {
        let participants: [Participant]
        /// The outcomes for those that get nothing: the participants without a reader, and the nodes outside the
        /// session that were chosen, or that may be in it while out of reach.
        let outsiders: [Publication.Receipt]
        let messageCount: Int
    }

    private let room: RoomContext
    private let port: any EnginePort
    private let members: MemberList
    private let hubs: SessionRegistry

    init(_ room: RoomContext, members: MemberList, hubs: SessionRegistry) {
        self.room = room
        self.members = members
        self.hubs = hubs
        port = room.port
    }

    /// Sends the messages behind all earlier ones, and returns a number for ``withdraw(_:)``.
    func send(
        _ publication: Publication,
        in session: SessionID,
        handler: @escaping @Sendable (Publication.Event) -> Void
    ) -> RequestID {
        let request: RequestID = port.takeRequest()
        let context: SessionContext = hubs[session].context
        guard port.sends.isOpen(context.sendKey) else {
            port.callback(handler)(.refused(.sessionInvalidated))
            return request
        }
        // The transport checks this too, but only if there is a recipient.
        if publication.mode == .unreliable,
            let large = publication.payloads.first(where: { $0.count > SendOptions.fastLimit })
        {
            port.callback(handler)(
                .refused(.tooLarge(size: large.count, limit: SendOptions.fastLimit))
            )
            return request
        }
        let audience: Audience = audience(of: publication, in: context)
        let message: OutboundMessage = publication.message(
            in: session,
            to: audience.participants.map(\.participantID).sorted()
        )
        // The handler runs as a job of its own, so that it may call the node.
        let report: @Sendable (MessagingEvent?) -> Void = port.callback { [weak port] event in
            if let port, let result = Self.describe(event, for: audience, port) { handler(result) }
        }
        port.submit(
            .messaging(.send(request, message)),
            as: request,
            timeout: nil,
            waiter: .handler(report)
        )
        return request
    }

    /// Gives up a publication for the recipients that have not answered.
    package func withdraw(_ number: UInt64) { port.handle(.messaging(.cancel(number))) }

    /// Whether ``learnReaders()`` would spare a member a publication that it does not read.
    package var hasUnknownReaders: Bool { port.isInterestRefreshDue }

    /// Asks the members in the view what they read, and waits a moment for those that have not said so.
    package func learnReaders() async { _ = await port.perform { .interest(.refresh($0)) } }

    /// The channels that this node and the members in its view read, as far as they have said so.
    package var readers: [(node: NodeID, session: SessionID, channel: ChannelSelector)] {
        port.knownInterests.flatMap { node, interests in
            interests.map {
                (
                    node, $0.session,
                    ChannelSelector(String(decoding: $0.name, as: UTF8.self), isPrefix: $0.isPrefix)
                )
            }
        }
    }

    private func audience(of publication: Publication, in session: SessionContext) -> Audience {
        let chosen: [NodeID]? = publication.recipients
        let all: [Participant] = session.participants
        let uninterested: [ParticipantID] = uninterested(in: publication, session)
        // A node that has restarted may still be listed with its former process.
        let others: [Participant] = all.filter { participant in
            participant.node != port.process.nodeID && chosen?.contains(participant.node) != false
                && (participant.isPresent
                    || !all.contains { $0.node == participant.node && $0.isPresent })
        }
        let named: [NodeID] =
            chosen
            ?? unreachable(by: publication, in: session.id, present: all.count(where: \.isPresent))
        let outsiders: [Publication.Receipt] = Set(named).sorted()
            .filter { node in !others.contains { $0.node == node } }
            .map { node in
                let isPresent: Bool = members.all.contains { $0.node == node && $0.isPresent }
                return Publication.Receipt(
                    node: node,
                    name: members.name(of: node),
                    outcome: isPresent ? .noSubscriber : .failed,
                    count: 0
                )
            }
        let skipped: [Publication.Receipt] = others.filter {
            uninterested.contains($0.participantID)
        }
        .map { Publication.Receipt(node: $0.node, name: $0.name, outcome: .noSubscriber, count: 0) }
        return Audience(
            participants: others.filter { !uninterested.contains($0.participantID) },
            outsiders: skipped + outsiders,
            messageCount: publication.payloads.count
        )
    }

    /// Returns the participants in the view that are known not to read the channel.
    private func uninterested(
        in publication: Publication,
        _ session: SessionContext
    ) -> [ParticipantID] {
        guard publication.needsReader,
            !Publication.isInternal(publication.channel.utf8)
        else { return [] }
        if port.isInterestRefreshDue { port.handle(.interest(.refresh(port.takeRequest()))) }
        let channel: Interest = Interest(session: session.id, name: publication.channel.utf8)
        return (session.state?.participants ?? [])
            .filter { $0.isPresent && !port.mayRead(channel, at: $0.process) }.map(\.id)
    }

    /// Returns the members that a broadcast must name although they may not be participants.
    private func unreachable(
        by publication: Publication,
        in session: SessionID,
        present: Int
    ) -> [NodeID] {
        let all: [Member] = members.all
        let gone: [NodeID] = publication.formerMembers.filter { id in
            !all.contains { $0.node == id }
        }
        // Every member belongs in the shared session, so one that is not there yet is named too.
        let isIncomplete: Bool = session == .shared && present < room.view?.members.count ?? 0
        let missing: [Member] = all.filter { member in
            !member.isLocal
                && (isIncomplete && member.isPresent
                    || !all.contains { $0.node == member.node && $0.isPresent })
        }
        return gone + missing.map(\.node)
    }

    private static func describe(
        _ event: MessagingEvent?,
        for audience: Audience,
        _ port: any EnginePort
    ) -> Publication.Event? {
        switch event {
        case .accepted: return .accepted
        case .continued(let request):
            return port.report(of: request).map { .answered(receipts($0, for: audience)) }
        case .finished(_, let report):
            for case .tooLarge(let size, let limit)? in [report.refusal]
                + report.failures.map(\.reason)
            {
                return .refused(.tooLarge(size: size, limit: limit))
            }
            return report.refusal == nil
                ? .finished(receipts(report, for: audience)) : .refused(.sessionInvalidated)
        case nil: return .refused(.sessionInvalidated)
        default: return nil
        }
    }

    private static func receipts(
        _ report: SendReport,
        for audience: Audience
    ) -> [Publication.Receipt] {
        let receipts: [Publication.Receipt] = audience.participants.map { participant in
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
                count: failure?.confirmed ?? (outcome == .received ? audience.messageCount : 0)
            )
        }
        return receipts + audience.outsiders
    }
}
