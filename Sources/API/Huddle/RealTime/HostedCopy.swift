import Synchronization

/// An encoded value of a ``HostedState``.
struct HostedVersion: Sendable {
    /// Leaves room for a header within the limit of a latest value.
    static let payloadLimit: Int = 8000

    /// The number of updates that have led to it, under all hosts.
    var number: UInt64
    var payload: [UInt8]
}

/// This node's copy of a hosted state, which the application and the node's thread share.
final class HostedCopy: Sendable {
    struct Contents {
        var version: HostedVersion
        /// Counts the changes of ``version`` on this node.
        var revision: UInt64 = 0
        /// Names the period in which this node may write; `nil` while it may not.
        var tenure: UInt64?
    }

    private let state: Mutex<Contents>
    private let didWrite: @Sendable () -> Void

    init(initial payload: [UInt8], didWrite: @escaping @Sendable () -> Void) {
        state = Mutex(Contents(version: HostedVersion(number: 0, payload: payload)))
        self.didWrite = didWrite
    }

    var contents: Contents { state.withLock { $0 } }

    /// Takes the application's next value, unless the tenure in which it read the last one is over.
    func write(_ payload: [UInt8], in tenure: UInt64) -> Bool {
        let isWritten: Bool = state.withLock { contents in
            guard contents.tenure == tenure else { return false }
            contents.version = HostedVersion(number: contents.version.number &+ 1, payload: payload)
            contents.revision += 1
            return true
        }
        if isWritten { didWrite() }
        return isWritten
    }

    func adopt(_ version: HostedVersion) {
        state.withLock { contents in
            assert(contents.tenure == nil, "only the application changes a host's value")
            contents.version = version
            contents.revision += 1
        }
    }

    func setTenure(_ tenure: UInt64?) { state.withLock { $0.tenure = tenure } }
}
