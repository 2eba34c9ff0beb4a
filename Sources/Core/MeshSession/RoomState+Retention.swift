import MeshConsensus

extension RoomState {
    /// The limits that apply to the state; they are small because the state is copied often.
    struct Retention: Sendable {
        let absentMembers: UInt16
        let kicked: UInt16
        let logEntries: UInt16
        let recentEntries: UInt16

        init(_ limits: RetentionLimits) {
            absentMembers = UInt16(limits.absentMembers)
            kicked = UInt16(limits.kicked)
            logEntries = UInt16(limits.logEntries)
            recentEntries = UInt16(limits.recentEntries)
        }
    }
}
