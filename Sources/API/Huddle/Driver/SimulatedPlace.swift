package import HuddleStorage
package import MeshCrypto
package import MeshNet
package import MeshWire

/// What a simulation gives a node in place of a machine.
package struct SimulatedPlace: Sendable {
    /// The node's executor, clock and timers.
    package var loop: EventLoop
    /// The node's network.
    package var port: any SimulatedPort
    /// The source of this node's identity, keys and randomness.
    package var secrets: SeededSecrets
    /// Unix time at the origin of the loop's clock, in seconds.
    package var unixOrigin: Int64
    /// Where the node keeps its identity and its room; `nil` keeps nothing.
    package var disk: MemoryDisk?

    package init(
        loop: EventLoop,
        port: any SimulatedPort,
        secrets: SeededSecrets,
        unixOrigin: Int64
    ) {
        self.loop = loop
        self.port = port
        self.secrets = secrets
        self.unixOrigin = unixOrigin
    }
}

/// What a node has begun and not finished, for a simulation that waits until all nodes are idle.
package struct NodeProgress: Sendable {
    /// The commands that somebody waits for.
    package var requests: Int
    /// The messages whose outcome somebody waits for.
    package var messages: Int
    /// Whether it is entering a room.
    package var isEntering: Bool
    /// Its view, if that takes writes.
    package var epoch: Epoch?
    /// A digest of the replicated state.
    package var state: Digest?
}
