import MeshEngine
import MeshSession
import MeshWire

/// The shared values of a session: an ordered map in the room's log, with compare-and-set.
///
/// A write is known to every member in the same order; late joiners read them all. Keys have 1 to 256
/// bytes, and values at most 16 KiB. A session holds 100,000 keys and 32 MiB; see ``usage``.
public struct Values: Sendable {
    let session: SessionHandle

    /// What must hold for a write to happen.
    public enum Expectation: Hashable, Sendable {
        /// Nothing: the write happens whatever is there.
        case anything
        /// There is no value yet.
        case absent
        /// The value has this revision.
        case revision(Revision)
        /// The value is this one.
        case value([UInt8])
    }

    /// Writes a value, and answers with its revision.
    ///
    /// Throws ``ValueError/conflict(current:)``, having changed nothing, if the value is not as `expected`.
    /// With `mergeable`, any side of a partition takes the write, and `expected` holds only on that side.
    @discardableResult
    public func set(
        _ key: String,
        to value: [UInt8],
        if expected: Expectation = .anything,
        mergeable: Bool = false
    ) async throws(ValueError) -> Revision {
        try await write(Self.command(setting: key, to: value, if: expected), mergeable: mergeable)
    }

    private static func command(
        setting key: String,
        to value: [UInt8],
        if expected: Expectation
    ) -> RoomCommand {
        expected == .anything
            ? .put(key: key, value: value)
            : .compareAndSet(key: key, expected: expected.inner, value: value)
    }

    /// Begins to set a value of the room's own session without a task, and returns whether it did.
    ///
    /// It does not if this node would have to join that session first. `completion` runs later, on the node's thread.
    package static func beginWrite(
        of key: String,
        to value: [UInt8],
        if expected: Expectation,
        mergeable: Bool,
        on node: isolated Node,
        completion: @escaping @Sendable (Result<Revision, ValueError>) -> Void
    ) -> Bool {
        let stay: RoomStay = node.currentStay.resolve(on: node)
        guard stay.sessions.isInShared else { return false }
        let command: RoomCommand = command(setting: key, to: value, if: expected)
        let service: ValueService = stay.hubs[.shared].values
        return
            (try? service.beginWrite(
                command,
                isFinal: mergeable ? false : nil,
                completion: completion
            )) != nil
    }

    /// Begins to read the current value of a key in the room's own session, like `beginWrite`.
    package static func beginRead(
        of key: String,
        on node: isolated Node,
        completion: @escaping @Sendable (Result<Value?, HuddleError>) -> Void
    ) -> Bool {
        let stay: RoomStay = node.currentStay.resolve(on: node)
        guard stay.sessions.isInShared else { return false }
        stay.hubs[.shared].values.beginRead(of: key, completion: completion)
        return true
    }

    /// Deletes a value if it is as `expected`; with `mergeable`, any side of a partition does.
    public func delete(
        _ key: String,
        if expected: Expectation = .anything,
        mergeable: Bool = false
    ) async throws(ValueError) {
        _ = try await write(.delete(key: key, expected: expected.inner), mergeable: mergeable)
    }

    /// Writes all of the values or none; `isReplacing` deletes the session's other lasting values.
    package func `import`(
        _ entries: [(key: String, value: [UInt8])],
        isReplacing: Bool,
        mergeable: Bool = false
    ) async throws(ValueError) -> (revision: Revision, deleted: Int) {
        // All parts must be of one kind, even if the policy changes meanwhile.
        let isFinal: Bool = mergeable ? false : await session.read(\.context.port.writesAreFinal)
        return try await ValueImporter(
            values: self,
            entries: entries,
            isReplacing: isReplacing,
            isFinal: isFinal
        ).run()
    }

    /// Deletes whatever value there is; `false`, having changed nothing, if there is none.
    package func deletePresent(
        _ key: String,
        mergeable: Bool = false
    ) async throws(ValueError) -> Bool {
        while true {
            let present: Value?
            do {
                present = try await current(key, mergeable: mergeable)
            } catch {
                throw .failed(error)
            }
            guard let present else { return false }
            do throws(ValueError) {
                try await delete(key, if: .revision(present.revision), mergeable: mergeable)
                return true
            } catch {
                // Somebody wrote in between: look again. Each round is somebody else's success.
                guard case .conflict = error else { throw error }
            }
        }
    }

    /// The value of a key, from this node's own state; `nil` if there is none.
    ///
    /// ``current(_:)`` asks the leader first, so it also sees what was just written elsewhere.
    public subscript(key: String) -> Value? {
        get async { await table?[key].flatMap(Value.init) }
    }

    /// The value of a key, no older than this call (linearizable).
    public func current(_ key: String) async throws(HuddleError) -> Value? {
        try await current(key, mergeable: false)
    }

    /// The same before a write; a mergeable one needs only this side's latest value.
    package func current(_ key: String, mergeable: Bool) async throws(HuddleError) -> Value? {
        try await session.perform { hub throws(HuddleError) in
            try await hub.values.current(key, isFinal: mergeable ? false : nil)
        }
    }

    /// Every key and value of this node's own state, sorted by key.
    public var all: [(key: String, value: Value)] {
        get async { await all(withPrefix: "") }
    }

    /// The keys of this node's own state that begin with `prefix`, and their values, sorted by key.
    ///
    /// It returns at most the first `limit`, and takes time only for those.
    public func all(
        withPrefix prefix: String,
        limit: Int = .max
    ) async -> [(key: String, value: Value)] {
        await listing(prefix: prefix, limit: max(limit, 0)).parts.flatMap(\.values)
    }

    /// Changes from now on of the keys that begin with `prefix`, in the order of the room's log.
    ///
    /// A reader more than 4,096 changes behind loses the oldest; ``all`` has the whole. An import or a
    /// merge of many values does not count toward that, and its changes come in the order of their keys.
    /// If the reader falls that far behind during such a step, it gets the latest value of each changed key.
    /// The sequence finishes when the session ends or the node leaves the room.
    public func changes(withPrefix prefix: String = "") async -> MailboxSequence<ValueChange> {
        await watch(prefix: prefix, replays: false).changes
    }

    /// The present values under `prefix` as changes, followed without a gap by the changes from now on.
    public func replay(withPrefix prefix: String = "") async -> MailboxSequence<ValueChange> {
        await watch(prefix: prefix, replays: true).changes
    }

    package var isEmpty: Bool {
        get async { await table?.count ?? 0 == 0 }
    }

    package func listing(prefix: String, limit: Int = .max) async -> ValueListing {
        await ValueListing(table, prefix: prefix, limit: limit)
    }

    /// The changes under a prefix, and the first values of the state from which they start.
    package struct Watch: Sendable {
        package let feed: ValueFeed
        package let changes: MailboxSequence<ValueChange>
        package let initial: ValueListing
    }

    /// With `replays`, the changes begin with the present values.
    package func watch(prefix: String, replays: Bool, initialLimit: Int = 0) async -> Watch {
        await session.read {
            $0.values.watch(prefix: prefix, replays: replays, initialLimit: initialLimit)
        }
    }

    var table: ValueTable? {
        get async { await session.read(\.values.table) }
    }

    private func write(_ command: RoomCommand, mergeable: Bool) async throws(ValueError) -> Revision
    {
        try await write(command, isFinal: mergeable ? false : nil)
    }

    func write(
        _ command: RoomCommand,
        after earlier: [RoomCommand] = [],
        isFinal: Bool?
    ) async throws(ValueError) -> Revision {
        do {
            return try await session.perform { hub throws(HuddleError) in
                try await hub.values.write(command, after: earlier, isFinal: isFinal)
            }
        } catch {
            throw ValueError(error)
        }
    }
}

extension Values.Expectation {
    var inner: Expectation {
        switch self {
        case .anything: .anything
        case .absent: .absent
        case .revision(let revision): .version(revision.position, ordinal: revision.ordinal)
        case .value(let bytes): .value(bytes)
        }
    }
}
