import MeshConsensus

/// How far a large state has travelled between this node and the others.
package struct StateTransfer: Sendable {
    package let isReceiving: Bool
    package let percent: Int

    init(_ progress: CatchUpProgress) {
        isReceiving = progress.direction == .receiving
        percent = progress.percent
    }

    /// What the node is doing, such as "catching up with the room (40 %)".
    package var text: String {
        let activity: String =
            isReceiving ? "catching up with the room" : "sending its changes to the room"
        return "\(activity) (\(percent) %)"
    }
}
