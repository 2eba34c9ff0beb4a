import MeshEngine
import MeshSession
import MeshWire

extension Room {
    /// What merges could not join and nobody has acknowledged, as this node knows it, sorted by ``Conflict/id``.
    ///
    /// The list can be as large as the room's values; ``conflicts(after:limit:)`` returns a part of it.
    public var conflicts: [Conflict] {
        get async { await conflicts(after: nil, limit: .max) }
    }

    /// The number of ``conflicts``.
    public var conflictCount: Int {
        get async { await conflictSnapshot.count() }
    }

    /// The number of losing values that Huddle 1.x has dropped from this room, because its list was full.
    public var unlistedConflicts: Int {
        get async { await conflictSnapshot.unlisted }
    }

    package var conflictSnapshot: ConflictSnapshot {
        get async {
            ConflictSnapshot(await stay.read { $0.context.state?.conflicts ?? ConflictList() })
        }
    }

    /// Returns up to `limit` of the ``conflicts`` that follow the one with this ID, or else the first ones.
    public func conflicts(after last: Conflict.ID?, limit: Int) async -> [Conflict] {
        await conflictSnapshot.page(after: last, limit: limit)
    }

    /// Removes a conflict for the whole room, with every losing value that it has by then.
    ///
    /// The value stays as it is; write it first if it is to be another.
    ///
    /// - Throws: ``HuddleError`` of kind ``HuddleError/Kind/noConflict`` if there is none about this or
    ///   somebody settled it before; of another kind if the room did not answer.
    public func acknowledge(_ conflict: Conflict) async throws(HuddleError) {
        try await stay.perform { stay throws(HuddleError) in
            try await stay.commands.submit(
                .acknowledgeConflict(conflict.subject.inner, key: conflict.key),
                to: conflict.session
            )
        }
    }

    /// Removes conflicts for the whole room, and returns how many it has removed.
    ///
    /// One that has gained a losing value since you read it stays. After an error, some may be gone already.
    @discardableResult
    public func acknowledge(_ conflicts: [Conflict]) async throws(HuddleError) -> Int {
        try await acknowledge(conflicts.map { ($0.id, $0.lost.count) })
    }

    package func acknowledge(
        _ seen: [(id: Conflict.ID, lostCount: Int)]
    ) async throws(HuddleError) -> Int {
        var count: Int = 0
        for start in stride(from: 0, to: seen.count, by: ConflictReceipt.batchLimit) {
            let receipts: [ConflictReceipt] = seen[start...].prefix(ConflictReceipt.batchLimit).map
            {
                ConflictReceipt($0.id.inner, lostCount: $0.lostCount)
            }
            let committed: Committed = try await stay.perform { stay throws(HuddleError) in
                try await stay.commands.submit(.acknowledgeConflicts(receipts), to: .zero)
            }
            if case .counted(let removed, _) = committed.result { count += Int(removed) }
        }
        return count
    }
}
