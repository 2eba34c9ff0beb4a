import Huddle
import HuddleClient
import MeshWire

/// Reads and writes the values of sessions; a `session` of `nil` is the room's.
struct ValueService: Sendable {
    let node: Node
    let sessions: SessionService
    let importQuota: ImportQuota = ImportQuota()

    /// A session's values, brought up to date unless the read is local.
    func read(_ name: String?, isLocal: Bool) async throws -> Values {
        let shared: Session = try await node.requireRoom().shared
        // Only an up-to-date node can tell that a session does not exist.
        if !isLocal { try await node.perform { try await $0.stay.commands.catchUp() } }
        guard let name, name != "room" else { return shared.values }
        return try await sessions.find(name).values
    }

    func get(_ key: String, in session: String?, isLocal: Bool) async throws -> StoredValue {
        try await StoredValue(found: read(session, isLocal: isLocal)[key], for: key)
    }

    func list(
        in session: String?,
        isLocal: Bool,
        prefix: String,
        limit: Int
    ) async throws -> StoredValues {
        StoredValues(
            listing: try await read(session, isLocal: isLocal).listing(prefix: prefix, limit: limit)
        )
    }

    func set(
        _ write: ValueWrite,
        ownedBy owner: Values.Owner?,
        _ client: Client
    ) async throws -> WrittenValue {
        let key: String = write.key
        let mergeable: Bool = write.isMergeable
        let values: Values = try await join(write.session, client, mergeable: mergeable)
        let revision: Revision = try await write.fences.protect {
            let expected: Values.Expectation = try await write.conditions.expectation(
                for: key,
                in: values,
                mergeable: mergeable
            )
            guard let owner else {
                return try await values.set(
                    key,
                    to: write.bytes,
                    if: expected,
                    mergeable: mergeable
                )
            }
            return try await values.set(
                key,
                to: write.bytes,
                if: expected,
                ownedBy: owner,
                mergeable: mergeable
            )
        }
        return WrittenValue(key: key, revision: revision.description)
    }

    func delete(
        _ key: String,
        in session: String?,
        if conditions: WriteConditions,
        mergeable: Bool,
        under fences: FenceList,
        _ client: Client
    ) async throws -> WrittenValue {
        let values: Values = try await join(session, client, mergeable: mergeable)
        try await fences.protect {
            let expected: Values.Expectation = try await conditions.expectation(
                for: key,
                in: values,
                mergeable: mergeable
            )
            if expected == .anything {
                guard try await values.deletePresent(key, mergeable: mergeable) else {
                    throw ControlFailure.noValue(key)
                }
            } else {
                try await values.delete(key, if: expected, mergeable: mergeable)
            }
        }
        return WrittenValue(key: key)
    }

    /// Writes all values of an import or none.
    func apply(
        _ batch: ImportBatch,
        in session: String?,
        replacing: Bool,
        mergeable: Bool,
        _ client: Client
    ) async throws -> ImportedValues {
        let values: Values = try await join(session, client, mergeable: mergeable, starting: true)
        let result = try await batch.fences.protect {
            try await values.import(batch.entries, isReplacing: replacing, mergeable: mergeable)
        }
        return ImportedValues(
            imported: batch.entries.count,
            deleted: result.deleted,
            revision: result.revision.description
        )
    }

    /// Returns the session whose locks a request means; the room's need no join, so a request can wait for a quorum.
    func lockScope(_ name: String?, _ client: Client) async throws -> Session {
        guard let name, name != "room" else { return try await node.requireRoom().shared }
        return try await client.holding(.room) { try await sessions.join(name) }
    }

    /// A session's values, after joining it as a writer must; `starting` starts a missing one.
    private func join(
        _ name: String?,
        _ client: Client,
        mergeable: Bool,
        starting: Bool = false
    ) async throws -> Values {
        try await client.holding(.room) {
            if let name, name != "room" {
                // The primary side may have the session, and a refused write must not start a second one.
                if !mergeable, (try? await sessions.find(name)) == nil {
                    try await node.perform { try await $0.stay.commands.catchUp() }
                }
                return try await sessions.join(name, starting: starting).values
            }
            await node.perform { await $0.stay.sessions.waitForShared() }
            return try await node.requireRoom().standingSession("room").values
        }
    }
}

extension ControlFailure {
    static func noValue(_ key: String) -> ControlFailure {
        ControlFailure(
            "noValue",
            "no value for key '\(key)'",
            hint: "run 'huddle values list' to list the keys"
        )
    }
}

extension ValueInfo {
    init(_ key: String, _ value: Value?) {
        let hex: String? = value.flatMap { Self.hex(unlessText: $0.bytes) }
        self.init(
            key: key,
            value: hex ?? value?.text,
            encoding: hex == nil ? nil : "hex",
            revision: value?.revision.description,
            isEphemeral: value?.isEphemeral == true ? true : nil
        )
    }

    /// Returns the encoding of a value that is not UTF-8.
    package static func hex(unlessText bytes: [UInt8]) -> String? {
        (try? UTF8Span(validating: bytes.span)) == nil ? hexadecimal(bytes) : nil
    }

    /// An entry of an import.
    package init(importing key: String, value: String?, encoding: String?) {
        self.init(key: key, value: value, encoding: encoding)
    }

    /// Decodes a value as `values.get` encodes it.
    static func bytes(of value: String, encoding: String?) throws(ControlFailure) -> [UInt8] {
        guard let encoding else { return Array(value.utf8) }
        guard encoding == "hex", let decoded = MeshWire.bytes(hexadecimal: value)
        else { throw .request("'encoding' must be hex, and 'value' two digits for each byte") }
        return decoded
    }
}
