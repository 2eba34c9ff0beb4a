import Huddle
import MeshNet

/// Follows whether this node's copy of the values keeps up with the room, for one client's watches.
actor WatchCurrency: LoopActor {
    /// How long a node may be out of touch before that is reported; a change of leader takes less.
    private static let tolerance: Duration = .seconds(1)

    nonisolated let loop: EventLoop
    private let node: Node
    private(set) var isOutdated: Bool = false

    init(node: Node) {
        self.node = node
        loop = node.loop
    }

    /// Returns whether what this node shows now is outdated; if so, ``follow(_:onChange:)`` reports the end of that.
    func check() async -> Bool {
        if await isCutOff == true { isOutdated = true }
        return isOutdated
    }

    /// Updates ``isOutdated`` until the task is cancelled; it ends once the node has all that it had missed.
    func follow(
        _ updates: MailboxSequence<RoomUpdate>,
        onChange: @Sendable () async -> Void
    ) async {
        for await case .view in updates {
            while !Task.isCancelled, await isCutOff == !isOutdated {
                // The view only gives the cue. A read proves that the node is current, or is not.
                let timeout: Duration = isOutdated ? .seconds(10) : Self.tolerance
                let isConfirmed: Bool =
                    (try? await node.perform { try await $0.stay.commands.catchUp(within: timeout) })
                    != nil
                guard isConfirmed == isOutdated else {
                    try? await node.pause(for: .milliseconds(100))
                    continue
                }
                isOutdated = !isConfirmed
                await onChange()
            }
        }
    }

    /// Whether reads wait for the primary side; `nil` outside a room.
    private var isCutOff: Bool? {
        get async {
            guard let room = await node.room else { return nil }
            return await room.view.map { $0.suspension != nil } ?? true
        }
    }
}
