import MeshEngine
import MeshSession
import MeshWire

/// The shared values of a session: an ordered map in the room's log, with compare-and-set.
///
/// A write is known to every member in the same order; late joiners read them all. Keys have 1 to 256
/// bytes, values at most 16 KiB, a session 1,024 keys and 1 MiB.
public struct Values: Sendable {
    let session: SessionKey
    let node: Node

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
    @discardableResult
    public func set(
        _ key: String,
        to value: [UInt8],
        if expected: Expectation = .anything
    ) async throws(ValueError) -> Revision {
        let command: RoomCommand =
            expected == .anything
            ? .put(key: key, value: value)
            : .compareAndSet(key: key, expected: expected.inner, value: value)
        return try await write(command)
    }

    /// Deletes a value if it is as `expected`.
    public func delete(_ key: String, if expected: Expectation = .anything) async throws(ValueError)
    {
        _ = try await write(.delete(key: key, expected: expected.inner))
    }

    /// Writes and deletes several values in one entry of the log: all of them, or none if it throws a refusal.
    package func apply(
        _ edits: [(key: String, value: [UInt8]?)]
    ) async throws(ValueError) -> Revision {
        try await write(.edit(edits.map { ValueEdit(key: $0.key, value: $0.value) }))
    }

    /// Deletes whatever value there is; `false`, having changed nothing, if there is none.
    package func deletePresent(_ key: String) async throws(ValueError) -> Bool {
        while true {
            let present: Value?
            do {
                present = try await current(key)
            } catch {
                throw .failed(error)
            }
            guard let present else { return false }
            do throws(ValueError) {
                try await delete(key, if: .revision(present.revision))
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
        get async { await node.state(of: session)?.values[key].flatMap(Value.init) }
    }

    /// The value of a key, no older than this call (linearizable).
    public func current(_ key: String) async throws(HuddleError) -> Value? {
        try await node.act(in: session.membership) { node throws(HuddleError) in
            try await node.catchUp()
            try node.require(session.membership)
            return node.state(of: session)?.values[key].flatMap(Value.init)
        }
    }

    /// Every key and value of this node's own state, sorted by key.
    public var all: [(key: String, value: Value)] {
        get async {
            await (node.state(of: session)?.values.entries ?? []).compactMap { entry in
                Value(entry.value).map { (entry.key, $0) }
            }
        }
    }

    /// Changes from now on, in the order of the room's log.
    ///
    /// A reader more than 4,096 changes behind loses the oldest; ``all`` has the whole. The sequence
    /// finishes when the session ends or the node leaves the room.
    public func changes() async -> MailboxSequence<ValueChange> {
        await node.withHub(of: session) { hub, _ in hub.observers.values.subscribe() }
    }

    /// The present values as changes, followed without a gap by the changes from now on.
    public func replay() async -> MailboxSequence<ValueChange> {
        await node.withHub(of: session) { [session] hub, node in
            let present: [ValueChange] = (node.state(of: session)?.values.entries ?? [])
                .compactMap { entry in
                    Value(entry.value).map { ValueChange(key: entry.key, value: $0) }
                }
            return hub.observers.values.subscribe(startingWith: present)
        }
    }

    private func write(_ command: RoomCommand) async throws(ValueError) -> Revision {
        do {
            return Revision(try await node.submit(command, session: session).position)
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
        case .revision(let revision): .version(revision.position)
        case .value(let bytes): .value(bytes)
        }
    }
}
