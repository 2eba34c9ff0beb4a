import MeshEngine
import MeshMessaging
import MeshSession
import MeshTransport
package import MeshWire

/// Sends publications, and reports what each member of the room made of them.
package final class PublicationService {
    /// The recipients of a publication at the time when it was sent.
    private struct Audience {
        /// The participants that get it.
        var readers: [MeshSession.Participant] = []
        /// The participants that are known to have no reader.
        var skipped: [MeshSession.Participant] = []
        /// The outcomes for the nodes outside the session that were chosen, or that may be in it while out of reach.
        var outsiders: [Publication.Receipt] = []
        let messageCount: Int
        let profiles: ProfileCache

        func receipts(from report: SendReport) -> [Publication.Receipt] {
            let sent: [Publication.Receipt] = readers.map { reader in
                if let failure = report.failures.first(where: { $0.participant == reader.id }) {
                    let isUnread: Bool = failure.reason == .unread
                    return receipt(
                        of: reader,
                        isUnread ? .noSubscriber : .failed,
                        failure.confirmed
                    )
                }
                return report.delivered.contains(reader.id)
                    ? receipt(of: reader, .received, messageCount)
                    : receipt(of: reader, .pending, 0)
            }
            return sent + skipped.map { receipt(of: $0, .noSubscriber, 0) } + outsiders
        }

        private func receipt(
            of participant: MeshSession.Participant,
            _ outcome: Publication.Receipt.Outcome,
            _ count: Int
        ) -> Publication.Receipt {
            Publication.Receipt(
                node: participant.process.nodeID,
                name: profiles[participant.process].profile.name,
                outcome: outcome,
                count: count
            )
        }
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
            to: audience.readers.map(\.id).sorted()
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
        let all: [MeshSession.Participant] = session.state?.participants ?? []
        let channel: Interest? = routedChannel(of: publication, in: session.id)
        var audience: Audience = Audience(
            messageCount: publication.payloads.count,
            profiles: session.profiles
        )
        for participant in all {
            let node: NodeID = participant.process.nodeID
            // A node that has restarted may still be listed with its former process.
            guard node != port.process.nodeID, chosen?.contains(node) != false,
                participant.isPresent
                    || !all.contains(where: { $0.process.nodeID == node && $0.isPresent })
            else { continue }
            if let channel, participant.isPresent, !port.mayRead(channel, at: participant.process) {
                audience.skipped.append(participant)
            } else {
                audience.readers.append(participant)
            }
        }
        let named: [NodeID] =
            chosen
            ?? unreachable(by: publication, in: session.id, present: all.count(where: \.isPresent))
        let outsiders: [NodeID] = named.filter { node in
            node == port.process.nodeID || !all.contains { $0.process.nodeID == node }
        }
        if !outsiders.isEmpty {
            audience.outsiders = Set(outsiders).sorted().map(outcome(outside:))
        }
        return audience
    }

    private func outcome(outside node: NodeID) -> Publication.Receipt {
        let isPresent: Bool = members.all.contains { $0.node == node && $0.isPresent }
        return Publication.Receipt(
            node: node,
            name: members.name(of: node),
            outcome: isPresent ? .noSubscriber : .failed,
            count: 0
        )
    }

    /// Returns the channel if the publication is only for its readers, and asks for those if that is due.
    private func routedChannel(of publication: Publication, in session: SessionID) -> Interest? {
        guard publication.needsReader, !Publication.isInternal(publication.channel) else {
            return nil
        }
        if port.isInterestRefreshDue { port.handle(.interest(.refresh(port.takeRequest()))) }
        return Interest(session: session, name: publication.channel.utf8)
    }

    /// Returns the members that a broadcast must name although they may not be participants.
    private func unreachable(
        by publication: Publication,
        in session: SessionID,
        present: Int
    ) -> [NodeID] {
        // Every member belongs in the shared session, so one that is not there yet is named too.
        let isIncomplete: Bool = session == .shared && present < room.view?.members.count ?? 0
        guard isIncomplete || !publication.formerMembers.isEmpty || !members.areAllPresent else {
            return []
        }
        let all: [Member] = members.all
        let gone: [NodeID] = publication.formerMembers.filter { id in
            !all.contains { $0.node == id }
        }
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
            return port.report(of: request).map { .answered(audience.receipts(from: $0)) }
        case .finished(_, let report):
            for case .tooLarge(let size, let limit)? in [report.refusal]
                + report.failures.map(\.reason)
            {
                return .refused(.tooLarge(size: size, limit: limit))
            }
            return report.refusal == nil
                ? .finished(audience.receipts(from: report)) : .refused(.sessionInvalidated)
        case nil: return .refused(.sessionInvalidated)
        default: return nil
        }
    }
}
