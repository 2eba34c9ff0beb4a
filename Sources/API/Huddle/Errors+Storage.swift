package import HuddleStorage

extension HuddleError {
    init(_ error: StorageError) { self.init(.roomFile, error.description, hint: error.hint) }
}

extension Rejection {
    package var explanation: String {
        switch self {
        case .removed: LogEvent.evicted
        case .unknownKey:
            "the stored room does not list this node's key, so this node needs an invitation"
        }
    }

    /// The error for a request that needs a room.
    package var error: HuddleError {
        HuddleError(
            .noRoom,
            "this node is not in a room: \(explanation)",
            hint: "join or create a room",
            commandHint: "run 'huddle join CODE', or 'huddle down' and 'huddle up --room NAME'"
        )
    }
}
