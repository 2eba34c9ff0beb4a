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
    package static let backlogBytes: Int = 1536 << 10
    /// The cost of all entries; merges cannot wait for a snapshot, and may take what the room has.
    static let logBytes: Int = SessionLimits.stateBytes
    static let logEntries: Int = logBytes / OrderedLog.overheadBytes
    package static let writers: Int = 256
    static let losses: Int = 16
}
