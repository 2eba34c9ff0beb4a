public import MeshWire

/// Something that happened to a node and belongs in a program's log.
public struct LogEvent: Hashable, Sendable, CustomStringConvertible {
    /// What an event is about; later versions may add kinds.
    public struct Kind: Hashable, Sendable {
        /// A stable word for programs.
        public let code: String

        /// A member, or this node, joined, left, became unreachable or came back.
        public static let membership: Kind = Kind(code: "membership")
        /// Another member leads the room.
        public static let election: Kind = Kind(code: "election")
        /// A partition was merged, or the merge discarded writes.
        public static let merge: Kind = Kind(code: "merge")
        /// An invitation was used, guessed at or closed.
        public static let invitation: Kind = Kind(code: "invitation")
        /// A member, or this node, was removed from the room.
        public static let removal: Kind = Kind(code: "removal")
        /// Packets to a member take a new path.
        public static let path: Kind = Kind(code: "path")
        /// Another machine uses this node's identity key.
        public static let duplicateIdentity: Kind = Kind(code: "duplicateIdentity")
        /// A node with another protocol version is on the network.
        public static let versionMismatch: Kind = Kind(code: "versionMismatch")
        /// The system refused something that the node can do without.
        public static let system: Kind = Kind(code: "system")
    }

    /// What the event is about.
    public let kind: Kind
    /// Whether a person should look into it.
    public let isWarning: Bool
    /// The member that the event concerns, if there is one.
    public let member: NodeID?
    /// One line for people; it may contain names that other members chose.
    public let description: String
}
