import MeshConsensus
import MeshEngine
import MeshMessaging
import MeshSession
import MeshWire

/// Reads and writes the values of one session, and feeds their changes to readers.
final class ValueService {
    typealias Completion = @Sendable (Result<Revision, ValueError>) -> Void

    private let session: SessionContext
    private let commands: CommandRunner
    private var feeds: [ValueFeed] = []
    /// Passes the answer to a write without a task on to its caller, as a job of its own.
    private lazy var report: @Sendable ((Event?, Completion)) -> Void = session.port.callback {
        [commands] event, completion in
        do throws(HuddleError) {
            completion(.success(Revision(try commands.result(of: event).position)))
        } catch {
            completion(.failure(ValueError(error)))
        }
    }

    init(_ session: SessionContext) {
        self.session = session
        commands = session.commands
    }

    var table: ValueTable? { session.state?.values }

    /// Writes under the locks that the task holds; `isFinal` overrides the room's policy.
    func write(_ command: RoomCommand, isFinal: Bool?) async throws(HuddleError) -> Revision {
        Revision(
            try await session.submit(command, terms: commands.terms(isFinal: isFinal)).position
        )
    }

    /// The same for a participant that has no task, which would add a fifth to a daemon's work.
    ///
    /// `completion` is called later, as a job of its own.
    func beginWrite(
        _ command: RoomCommand,
        isFinal: Bool?,
        completion: @escaping Completion
    ) throws(HuddleError) {
        let terms: WriteTerms = try commands.terms(isFinal: isFinal)
        let request: RequestID = session.port.takeRequest()
        commands.begin(
            .submit(request, command, session: session.id, level: .majority, terms: terms),
            as: request
        ) { [report] in report(($0, completion)) }
    }

    func write(
        _ write: EphemeralWrite,
        of owner: Values.Owner,
        isFinal: Bool?
    ) async throws(HuddleError) -> Revision {
        await session.room.waitForJoin(of: session.id)
        try session.room.require()
        guard owner.isActive(with: session.port.sends) else {
            throw HuddleError(.refused, "the value's owner has ended, or belongs to another node")
        }
        defer { withExtendedLifetime(owner) {} }
        let terms: WriteTerms = try commands.terms(isFinal: isFinal)
        return Revision(try await commands.run { .lease(.write($0, write, terms: terms)) }.position)
    }

    /// Returns a value that is no older than this call.
    func current(_ key: String, isFinal: Bool?) async throws(HuddleError) -> Value? {
        try session.room.require()
        try await commands.catchUp(isFinal: isFinal)
        try session.room.require()
        return table?[key].flatMap(Value.init)
    }

    /// Returns the changes under a prefix; with `replays`, they begin with the present values.
    func watch(prefix: String, replays: Bool, initialLimit: Int) -> Values.Watch {
        let table: ValueTable? = table
        let feed: ValueFeed = ValueFeed(prefix: prefix, initial: replays ? table : nil)
        feeds.removeAll(where: \.isAbandoned)
        if session.isOver { feed.finish() } else { feeds.append(feed) }
        let initial: ValueListing = ValueListing(table, prefix: prefix, limit: initialLimit)
        return Values.Watch(feed: feed, changes: feed.makeSequence(), initial: initial)
    }

    func didChange(_ key: String, to value: StoredValue?) {
        feeds.removeAll(where: \.isAbandoned)
        for feed in feeds { feed.send(key, value) { table } }
    }

    func didReplace(_ old: ValueTable, with new: ValueTable) {
        feeds.removeAll(where: \.isAbandoned)
        for feed in feeds { feed.replace(old, with: new) }
    }

    func finish() { for feed in exchange(&feeds, with: []) { feed.finish() } }
}
