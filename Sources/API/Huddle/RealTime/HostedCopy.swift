import MeshWire
import Synchronization

/// An encoded value of a ``HostedState``.
struct HostedVersion: Sendable {
    /// Leaves room for a header within the limit of a latest value.
    static let payloadLimit: Int = 8000

    /// The microseconds of play that have led to it, under all hosts; of two versions, the older world remains.
    var age: UInt64 = 0
    var payload: [UInt8]
}

/// This node's copy of a hosted state, which the application and the node's thread share.
final class HostedCopy: Sendable {
    struct Contents {
        var version: HostedVersion
        /// Counts the changes of ``version`` on this node.
        var revision: UInt64 = 0
        var isWritable: Bool = false
        var isPrimary: Bool = false
        /// When this node last saw an update, and whether another host had made it.
        var lastChange: (time: Instant, isAdopted: Bool)?

        /// Returns how much older an update makes the world.
        ///
        /// A frozen host's pause is no play. The primary side's failover does count, and its time counts a
        /// twentieth more, so that its world outlasts that of a player who has gone on alone.
        fileprivate func step(until now: Instant) -> UInt64 {
            guard let lastChange else { return 1 }
            let limit: Duration = isPrimary && lastChange.isAdopted ? longestFailover : longestFrame
            let microseconds: Int64 = min(now - lastChange.time, limit).wholeNanoseconds / 1000
            return UInt64(max(isPrimary ? microseconds + microseconds / 20 : microseconds, 1))
        }
    }

    private static let longestFrame: Duration = .milliseconds(100)
    private static let longestFailover: Duration = .milliseconds(1500)

    private let state: Mutex<Contents>
    private let didWrite: @Sendable () -> Void

    init(initial payload: [UInt8], didWrite: @escaping @Sendable () -> Void) {
        state = Mutex(Contents(version: HostedVersion(payload: payload)))
        self.didWrite = didWrite
    }

    var contents: Contents { state.withLock { $0 } }

    /// Takes the application's next value, unless the revision that it has read is outdated.
    func write(_ payload: [UInt8], after revision: UInt64, now: Instant) -> Bool {
        let isWritten: Bool = state.withLock { contents in
            guard contents.isWritable, contents.revision == revision else { return false }
            // A peer can report any age.
            let step: UInt64 = min(contents.step(until: now), .max - contents.version.age)
            contents.version = HostedVersion(age: contents.version.age + step, payload: payload)
            contents.lastChange = (now, false)
            contents.revision += 1
            return true
        }
        if isWritten { didWrite() }
        return isWritten
    }

    /// Takes another participant's version unless this one is ahead, and returns whether it did.
    ///
    /// In a tie, the host's version wins. `time` is given for an update that has just come from the host.
    @discardableResult
    func adopt(_ version: HostedVersion, updatedAt time: Instant? = nil) -> Bool {
        state.withLock { contents in
            let own: UInt64 = contents.version.age
            guard version.age > own || version.age == own && !contents.isWritable
            else { return false }
            contents.version = version
            if let time, version.age > own { contents.lastChange = (time, true) }
            contents.revision += 1
            return true
        }
    }

    func setPrimary(_ isPrimary: Bool) { state.withLock { $0.isPrimary = isPrimary } }

    func setWritable(_ isWritable: Bool) { state.withLock { $0.isWritable = isWritable } }
}
