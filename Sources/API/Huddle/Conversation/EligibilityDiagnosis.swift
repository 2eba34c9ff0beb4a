/// Why a process cannot start or join activities now (`40-groupactivities.md` §3).
public enum EligibilityDiagnosis: Error, Hashable, Sendable {
    /// The process is in no room, and found none to go into.
    case noRoom
    /// The node was stopped.
    case nodeStopped
    /// The node is in a room and no view is installed yet, or too few members are in reach.
    case viewNotInstalled
    /// There is a room on this machine and the way into it failed; the words say how.
    case refused(String)
    /// The process said that it takes no part.
    case disabledByPolicy
}

extension EligibilityDiagnosis: CustomStringConvertible {
    /// One sentence that a user can act on, with no stop.
    public var description: String {
        switch self {
        case .noRoom:
            "no room: this user has no running node, and Conversation.use(_:) got none in a room"
        case .nodeStopped: "the node was stopped"
        case .viewNotInstalled:
            "the room's membership is not established yet, or too few members are reachable"
        case .refused(let why): "cannot join this machine's room: \(why)"
        case .disabledByPolicy: "group activities are disabled for this program"
        }
    }
}
