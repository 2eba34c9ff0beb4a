import MeshWire

/// How much a room may hold.
package struct StateLimits: Hashable, Sendable {
    /// The keys of a session, and the bytes that they cost with their values.
    package let keys: Int
    package let sessionBytes: Int
    /// The bytes of all sessions.
    package let roomBytes: Int
    /// The ephemeral values of a session that do not count, so that a full store does not block presence.
    let reservedKeys: Int
    let reservedBytes: Int

    package static let standard: StateLimits = StateLimits(
        keys: Limits.valueKeys,
        sessionBytes: Limits.sessionValueBytes,
        roomBytes: 64 << 20,
        reservedKeys: 1024,
        reservedBytes: 1 << 20
    )

    /// The most values of a session, with the reserve.
    var valueCount: Int { keys + reservedKeys }

    /// Returns the part of a session's values that counts toward the limits.
    package func usage(of totals: ValueTotals) -> ValueTotals {
        ValueTotals(
            count: totals.count - min(totals.ephemeralCount, reservedKeys),
            byteCount: totals.byteCount - min(totals.ephemeralBytes, reservedBytes)
        )
    }

    /// Returns the bytes that count toward the room's limit.
    package func usage(of sessions: [RoomSession]) -> Int {
        // Iterating over the elements would copy each, for every write.
        let sessions: Span<RoomSession> = sessions.span
        var total: Int = 0
        for index in sessions.indices {
            total += sessions[index].otherBytes + usage(of: sessions[index].values.totals).byteCount
        }
        return total
    }

    /// Returns by how much anything but values may grow; it is not paged, and so has a limit of its own.
    func spaceForOtherData(in sessions: [RoomSession]) -> Int {
        let others: Int = sessions.reduce(0) { $0 + $1.otherBytes }
        return min(roomBytes - usage(of: sessions), SessionLimits.stateBytes - others)
    }

    /// Returns by how many bytes a change of a session's values grows the room, which has `space` left.
    ///
    /// Throws if the change grows past a limit.
    @discardableResult
    func growth(
        from old: ValueTotals,
        to new: ValueTotals,
        space: @autoclosure () -> Int
    ) throws(CommandRefusal) -> Int {
        let after: ValueTotals = usage(of: new)
        let growth: ValueTotals = after - usage(of: old)
        guard growth.count <= 0 || after.count <= keys else { throw .full(.keys, limit: keys) }
        guard growth.byteCount > 0 else { return growth.byteCount }
        guard after.byteCount <= sessionBytes else { throw .full(.values, limit: sessionBytes) }
        guard growth.byteCount <= space() else { throw .full(.state, limit: roomBytes) }
        return growth.byteCount
    }
}
