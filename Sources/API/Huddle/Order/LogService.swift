import MeshEngine
import MeshSession
import MeshWire

/// Appends to one session's ordered log, and tells its readers of pending and confirmed entries.
final class LogService {
    /// The end of the log as its readers have been sent it; the engine's may be ahead.
    private(set) var head: LogMark = .start

    private let session: SessionContext
    private var changes: Broadcast<LogChange> = Broadcast(capacity: 1024)
    /// This node's entries that have no place yet.
    private var pending: [(id: LogEntry.ID, payload: [UInt8])] = []

    init(_ session: SessionContext) { self.session = session }

    var entries: [LogEntry] { session.state?.log.entries.map(LogEntry.init) ?? [] }
    var readers: [Mailbox<LogChange>] { changes.subscribers }

    /// Returns the entries that are kept, the pending ones, and then each change.
    func subscribe() -> MailboxSequence<LogChange> {
        changes.subscribe(
            startingWith: entries.map(LogChange.confirmed)
                + pending.map { .pending($0, payload: $1) }
        )
    }

    func append(_ payload: [UInt8], mergeable: Bool) async throws(HuddleError) -> LogEntry {
        await session.room.waitForJoin(of: session.id)
        guard !session.port.isStopping, !Task.isCancelled else { throw session.port.abandoned }
        guard let local = session.local else { throw .notJoined }
        guard session.state?.log.machine == nil else {
            throw HuddleError(
                .refused,
                "the session's log belongs to its state machine",
                hint: "use another session"
            )
        }
        let id = LogEntry.ID(author: local.participantID, number: session.port.takeRequest())
        let command: RoomCommand = .append(LogDraft(number: id.number, payload: payload))
        do { try command.validate() } catch { throw HuddleError(error) }
        guard pending.count < SessionLog.pendingLimit else {
            throw HuddleError(
                .tooFast,
                "too many pending log entries: the limit is \(SessionLog.pendingLimit)",
                hint: "wait for pending appends to complete before appending more"
            )
        }
        pending.append((id, payload))
        changes.send(.pending(id, payload: payload))
        do throws(HuddleError) {
            let terms: WriteTerms = try session.commands.terms(isFinal: mergeable ? false : nil)
            let result: CommandResult = try await session.submit(command, terms: terms).result
            guard case .appended(let index, _) = result else {
                throw HuddleError(.refused, "unexpected response from the room: \(result)")
            }
            return LogEntry(id: id, index: index, payload: payload, mover: nil)
        } catch {
            if !error.mayTakeEffect { rollBack([id]) }
            throw error
        }
    }

    func didAppend(_ record: LogRecord) {
        let entry: LogEntry = LogEntry(record)
        head = LogMark(after: record)
        pending.removeAll { $0.id == entry.id }
        changes.send(.confirmed(entry))
    }

    func didRollBack(_ records: [LogRecord]) {
        head = session.state?.log.mark(count: records[0].index) ?? .start
        rollBack(records.map { LogEntry($0).id })
    }

    /// Ends the readers, because a merge may have rolled back entries that are no longer kept.
    func endReaders() { session.renew(&changes) }

    func endParticipation() {
        pending = []
        endReaders()
    }

    private func rollBack(_ entries: [LogEntry.ID]) {
        pending.removeAll { entries.contains($0.id) }
        changes.send(.rolledBack(entries))
    }
}
