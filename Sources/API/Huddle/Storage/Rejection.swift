/// Why a node must not resume the room that it stored last.
package enum Rejection: Hashable, Sendable {
    /// A member removed this node.
    case removed
    /// The room does not list this node's key, as in a copied home whose key was replaced.
    case unknownKey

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
