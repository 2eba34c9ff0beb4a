import MeshSession
package import MeshWire

extension Values {
    /// How much a session holds, and how much it may.
    public struct Usage: Hashable, Sendable {
        /// The number of keys that count toward ``keyLimit``.
        public let keyCount: Int
        /// The most keys: 100,000.
        public let keyLimit: Int
        /// The bytes of those keys and their values, and 48 more for each.
        public let byteCount: Int
        /// The most bytes: 32 MiB.
        public let byteLimit: Int

        init(_ table: ValueTable?) {
            let limits: StateLimits = .standard
            let totals: ValueTotals = limits.usage(of: table?.totals ?? .zero)
            keyCount = totals.count
            keyLimit = limits.keys
            byteCount = totals.byteCount
            byteLimit = limits.sessionBytes
        }

        /// An empty session.
        package static let largest: Usage = Usage(nil)
    }

    /// How full the session is, in this node's own state.
    public var usage: Usage {
        get async { await Usage(table) }
    }

    /// Returns what a value of this size counts toward the limits.
    package static func cost(of key: String, byteCount: Int) -> Int {
        key.utf8.count + byteCount + SessionLimits.valueOverheadBytes
    }
}

/// How full a room's state is.
package struct RoomUsage: Sendable {
    package let byteCount: Int
    package let byteLimit: Int
    /// Has the limits of every session.
    package let emptySession: Values.Usage
    /// The sessions that have values.
    package let sessions: [(id: SessionID, activity: String?, usage: Values.Usage)]
}

extension RoomUsage {
    init(_ all: [RoomSession]) {
        let limits: StateLimits = .standard
        byteCount = limits.usage(of: all)
        byteLimit = limits.roomBytes
        emptySession = Values.Usage(nil)
        sessions = all.filter { $0.values.count > 0 }.map {
            ($0.id, $0.id == .shared ? nil : $0.activity.identifier, Values.Usage($0.values))
        }
    }
}
