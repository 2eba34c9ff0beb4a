/// The limits of an application's state machine.
package enum MachineLimits {
    /// The bytes of the application's encoded state.
    package static let stateBytes: Int = 1 << 20
    /// The state, and what replicas store beside it.
    static let snapshotBytes: Int = stateBytes + (256 << 10)
    /// The most commands of one batch; a writer has one batch in flight.
    package static let batchCount: Int = 64
    package static let batchBytes: Int = 64 << 10
    /// The cost of the entries after the snapshot at which writers must wait for the next.
    static let backlogBytes: Int = 1536 << 10
    /// The same with the entries that merges add, which cannot wait.
    static let mergedBacklogBytes: Int = 2 * backlogBytes
    static let logBytes: Int = mergedBacklogBytes + SessionLimits.logBytes
    static let logEntries: Int = logBytes / OrderedLog.overheadBytes
    package static let writers: Int = 256
    static let losses: Int = 16
}
