import MeshEngine
import MeshMessaging
import MeshSession
import MeshWire

/// Shows this node's latest values in one session, and passes on those of the others.
final class LatestService {
    private let session: SessionContext
    private var readers: [(name: String, changes: Broadcast<LatestChange>)] = []

    init(_ session: SessionContext) { self.session = session }

    func set(_ value: [UInt8], named name: String) async throws(MessengerError) {
        await session.room.waitForJoin(of: session.id)
        guard !session.room.isOver else { throw .sessionInvalidated }
        let event: Event? = await session.port.perform(cancellation: .ignored) {
            .messaging(.setLatest($0, session.id, name: name, value: value))
        }
        guard case .messaging(.finished(_, let report))? = event else { throw .sessionInvalidated }
        if case .tooManyChannels(let limit) = report.refusal { throw .tooManyValues(limit: limit) }
        if report.refusal != nil { throw .sessionInvalidated }
    }

    /// Returns what the others show under a name, in the order of their joins.
    func values(named name: String) -> [(participant: Participant, value: [UInt8])] {
        session.participants.compactMap { participant in
            session.port.latest(name, of: participant.participantID, in: session.id).map {
                (participant, $0)
            }
        }
    }

    func subscribe(to name: String) -> MailboxSequence<LatestChange> {
        guard !session.isOver else { return .finished }
        let changes: Broadcast<LatestChange> =
            readers.first { $0.name == name }?.changes ?? Broadcast(capacity: 1024)
        readers.removeAll { $0.name == name || $0.changes.subscribers.isEmpty }
        readers.append((name, changes))
        return changes.subscribe(
            startingWith: values(named: name).map { LatestChange(participant: $0, value: $1) }
        )
    }

    func receive(_ value: [UInt8]?, named name: String, from sender: MeshSession.Participant) {
        readers.first { $0.name == name }?.changes.send(
            LatestChange(participant: session.profiles.participant(sender), value: value)
        )
    }

    func finish() { for (_, changes) in exchange(&readers, with: []) { changes.finish() } }
}
