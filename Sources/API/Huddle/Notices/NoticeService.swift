import MeshCrypto
import MeshMessaging
import MeshSession
import MeshWire

/// Composes notices, and passes received ones to their subscribers.
///
/// Notices use the room's shared session, so that `huddle up` shows them without joining the activity.
final class NoticeService {
    private let hubs: SessionRegistry
    private let sessions: SessionKeeper
    private let profiles: ProfileCache
    private let readers: Broadcast<Notice> = Broadcast(capacity: 256)
    /// The readers that go on in later rooms.
    private let nodeReaders: Broadcast<Notice>

    init(
        _ hubs: SessionRegistry,
        _ sessions: SessionKeeper,
        profiles: ProfileCache,
        forwardingTo nodeReaders: Broadcast<Notice>
    ) {
        self.hubs = hubs
        self.sessions = sessions
        self.profiles = profiles
        self.nodeReaders = nodeReaders
    }

    func subscribe() -> MailboxSequence<Notice> { readers.subscribe() }

    /// Joins the shared session, and returns the message of a notice to every node of the room, or to one.
    func compose(
        _ subject: Notice.Subject,
        _ text: String,
        to target: NodeID?
    ) async throws(MessengerError) -> OutboundMessage {
        guard text.utf8.count <= Notice.textLimit else {
            throw .tooLarge(size: text.utf8.count, limit: Notice.textLimit)
        }
        do { try await sessions.joinStanding(SessionID.sharedName) } catch {
            throw error.kind == .cancelled ? .cancelled : .sessionInvalidated
        }
        var recipients: MessageRecipients = .all
        if let target {
            let chosen: [Participant] = hubs[.shared].context.participants.filter {
                $0.node == target
            }
            // A node that has left has no participant to report.
            guard !chosen.isEmpty else { throw .notDelivered([:]) }
            recipients = .only(Set(chosen.map(\.participantID)))
        }
        var message: OutboundMessage = OutboundMessage(
            session: .shared,
            channel: Channel(kind: .notice),
            payloads: [NoticeBody(subject: subject, text: text).bytes]
        )
        message.recipients = recipients.inner
        // A notice that cannot be delivered by then is out of date.
        message.expires = .seconds(10)
        return message
    }

    /// Publishes a received notice, unless it is of a kind that this version does not know.
    func receive(_ payload: [UInt8], from sender: MeshSession.Participant) {
        guard let body = try? NoticeBody(payload) else { return }
        let sender: Participant = profiles.participant(sender)
        var hub: SessionHub?
        var who: String = Self.name(of: sender)
        if case .event(let session, let participant) = body.subject {
            hub = hubs.running.first { $0.context.id == session }
            let actor: Participant? = hub?.context.participants.first {
                $0.participantID == participant && $0.node != sender.node
            }
            if let actor { who = "\(Self.name(of: actor)) (reported by \(who))" }
        }
        let notice: Notice = Notice(
            sender: sender.node,
            who: who,
            subject: body.subject,
            text: body.text
        )
        nodeReaders.send(notice)
        readers.send(notice)
        hub?.inbox.receive(notice)
    }

    func finish() { readers.finish() }

    private static func name(of participant: Participant) -> String {
        participant.name.isEmpty ? participant.node.shortFingerprint : participant.name
    }
}
