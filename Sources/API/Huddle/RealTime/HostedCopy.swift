import Synchronization

/// An encoded value of a ``HostedState``.
struct HostedVersion: Sendable {
    /// Leaves room for a header within the limit of a latest value.
    static let payloadLimit: Int = 8000

    /// The updates that have led to it under all hosts, each counted once for every participant in reach.
    ///
    /// Of two versions, the one with more progress costs the players less to keep.
    var progress: UInt64
    var payload: [UInt8]
}

/// This node's copy of a hosted state, which the application and the node's thread share.
final class HostedCopy: Sendable {
    struct Contents {
        var version: HostedVersion
        /// Counts the changes of ``version`` on this node.
        var revision: UInt64 = 0
        var isWritable: Bool = false
        /// The participants in reach.
        var audience: UInt64 = 1
    }

    private let state: Mutex<Contents>
    private let didWrite: @Sendable () -> Void

    init(initial payload: [UInt8], didWrite: @escaping @Sendable () -> Void) {
        state = Mutex(Contents(version: HostedVersion(progress: 0, payload: payload)))
        self.didWrite = didWrite
    }

    var contents: Contents { state.withLock { $0 } }

    /// Takes the application's next value, unless the revision that it has read is outdated.
    func write(_ payload: [UInt8], after revision: UInt64) -> Bool {
        let isWritten: Bool = state.withLock { contents in
            guard contents.isWritable, contents.revision == revision else { return false }
            // A peer can report any progress.
            let step: UInt64 = min(contents.audience, .max - contents.version.progress)
            contents.version = HostedVersion(
                progress: contents.version.progress + step,
                payload: payload
            )
            contents.revision += 1
            return true
        }
        if isWritten { didWrite() }
        return isWritten
    }

    /// Takes another participant's version unless this one is ahead, and returns whether it did.
    ///
    /// In a tie, the host's version wins.
    @discardableResult
    func adopt(_ version: HostedVersion) -> Bool {
        state.withLock { contents in
            let own: UInt64 = contents.version.progress
            guard version.progress > own || version.progress == own && !contents.isWritable
            else { return false }
            contents.version = version
            contents.revision += 1
            return true
        }
    }

    func setAudience(_ count: Int) { state.withLock { $0.audience = UInt64(max(count, 1)) } }

    func setWritable(_ isWritable: Bool) { state.withLock { $0.isWritable = isWritable } }
}
