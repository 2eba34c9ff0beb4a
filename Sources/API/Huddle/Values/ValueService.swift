import MeshConsensus
import MeshEngine
import MeshMessaging
import MeshSession
import MeshWire

/// Reads and writes the values of one session, and feeds their changes to readers.
final class ValueService {
    typealias Completion = @Sendable (Result<Revision, ValueError>) -> Void
    typealias ReadCompletion = @Sendable (Result<Value?, HuddleError>) -> Void

    private let session: SessionContext
    private let commands: CommandRunner
    private var feeds: [ValueFeed] = []
    /// Passes the answer to a write without a task on to its caller, as a job of its own.
    private lazy var report: @Sendable ((Event?, Completion)) -> Void = session.port.callback {
        [commands] event, completion in
        do throws(HuddleError) {
            completion(.success(try commands.result(of: event).revision))
        } catch {
            completion(.failure(ValueError(error)))
        }
    }
    /// The same for a read.
    private lazy var reportRead: @Sendable ((Event?, String, ReadCompletion)) -> Void =
        session.port.callback { [commands, session] event, key, completion in
            do throws(HuddleError) {
                try commands.checkRead(event)
                completion(.success(try session.value(for: key)))
            } catch {
                completion(.failure(error))
            }
        }

    init(_ session: SessionContext) {
        self.session = session
        commands = session.commands
    }

    var table: ValueTable? { session.state?.values }

    /// Writes under the locks that the task holds; `isFinal` overrides the room's policy.
    ///
    /// The `earlier` commands go first, without a wait between them. The first failure is thrown.
    func write(
        _ command: RoomCommand,
        after earlier: [RoomCommand] = [],
        isFinal: Bool?
    ) async throws(HuddleError) -> Revision {
        let terms: WriteTerms = try commands.terms(isFinal: isFinal)
        var answers: [Event?] = []
        for command in earlier { begin(command, terms: terms) { answers.append($0) } }
        let last: Result<Committed, HuddleError>
        do {
            last = .success(try await session.submit(command, terms: terms))
        } catch {
            last = .failure(error)
        }
        for answer in answers { _ = try commands.result(of: answer) }
        return try last.get().revision
    }

    /// The same for a participant that has no task, which would add a fifth to a daemon's work.
    ///
    /// `completion` is called later, as a job of its own.
    func beginWrite(
        _ command: RoomCommand,
        isFinal: Bool?,
        completion: @escaping Completion
    ) throws(HuddleError) {
        begin(command, terms: try commands.terms(isFinal: isFinal)) { [report] in
            report(($0, completion))
        }
    }

    private func begin(
        _ command: RoomCommand,
        terms: WriteTerms,
        completion: @escaping (Event?) -> Void
    ) {
        let request: RequestID = session.port.takeRequest()
        commands.begin(
            .submit(request, command, session: session.id, level: .majority, terms: terms),
            as: request,
            completion: completion
        )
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
        return try await commands.run { .lease(.write($0, write, terms: terms)) }.revision
    }

    /// Returns a value that is no older than this call.
    func current(_ key: String, isFinal: Bool?) async throws(HuddleError) -> Value? {
        try session.room.require()
        try await commands.catchUp(isFinal: isFinal)
        return try session.value(for: key)
    }

    /// The same without a task; `completion` is called later, as a job of its own.
    func beginRead(of key: String, completion: @escaping ReadCompletion) {
        commands.beginCatchUp { [reportRead] in reportRead(($0, key, completion)) }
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

extension SessionContext {
    fileprivate func value(for key: String) throws(HuddleError) -> Value? {
        try room.require()
        return state?.values[key].flatMap(Value.init)
    }
}

extension Committed {
    fileprivate var revision: Revision { Revision(position, ordinal: ordinal) }
}
