import MeshEngine
import MeshNet
import MeshWire

// The tie between a node and the programs that it has let into its room.
extension Node {
    /// How long a node that leaves waits for its programs to go first.
    static let dismissalTimeout: Duration = .seconds(2)

    /// Whether the node is running and in a room.
    var isMember: Bool { !isStopped && lifeCycle.phase == .joined }

    /// The member that asked this node to leave its last room.
    var dismissedBy: NodeID? { driver.engine.exitCause.dismissedBy }

    func isConnected(to node: NodeID) -> Bool { driver.engine.isConnected(to: node) }

    /// Makes a node that the program did not start itself leave the room when the program exits.
    nonisolated func stopAtExit() {
        ExitHandler.set(on: executor) { [weak self] in await self?.stop() }
    }

    /// Asks this node's programs to leave the room, and waits until they have.
    func dismissPrograms() async {
        guard !driver.engine.connectedPrograms.isEmpty else { return }
        handle(.dismissPrograms)
        let deadline: Instant = instant + Self.dismissalTimeout
        while !driver.engine.connectedPrograms.isEmpty, instant < deadline, !isStopped,
            !Task.isCancelled
        {
            await loop.sleep(for: .milliseconds(5))
        }
    }
}
