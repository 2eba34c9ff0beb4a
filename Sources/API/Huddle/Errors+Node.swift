extension HuddleError {
    static let notJoined: HuddleError = HuddleError(
        .notJoined,
        "this node is not a participant in the session"
    )
    static let participationEnded: HuddleError = HuddleError(
        .noSession,
        "this node is no longer in the session"
    )
    static let sessionEnded: HuddleError = HuddleError(.noSession, "the session has ended")
    static let stopped: HuddleError = HuddleError(.stopped, "the node was stopped")
    static let cancelled: HuddleError = HuddleError(.cancelled, "the operation was cancelled")
    static let membershipEnded: HuddleError = HuddleError(
        .noRoom,
        "this node is no longer in that room",
        hint: "use the handles of the room that the node is in now",
        commandHint: noRoom.commandHint
    )
    package static let noRoom: HuddleError = HuddleError(
        .noRoom,
        "this node is not in a room",
        hint: "join, create or resume a room first",
        commandHint: "join one with 'huddle join CODE', or create one with 'huddle down' and then "
            + "'huddle up --room NAME'"
    )
}
