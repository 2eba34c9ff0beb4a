package import HuddleStorage
package import MeshEngine
public import MeshFaults
import MeshSession
package import MeshWire

/// What a node is told at its start.
public struct NodeConfiguration: Sendable {
    /// Which networks a node uses.
    public enum Reach: Hashable, Sendable {
        /// Every interface of the machine; discovery by multicast on each.
        case everywhere
        /// This machine alone: for tests and for `huddle demo`.
        case loopback
    }

    /// The name the others see, at most 64 bytes of UTF-8; longer ones are cut.
    ///
    /// Control characters and marks that turn the direction of text are taken out.
    public var name: String
    /// The colour that the others see.
    public var colour: Profile.Colour?
    /// The kind of device that the others see.
    public var device = Profile.Device.unknown
    /// A file with the key of the person behind this node, made if it is not there; `nil` shows nobody.
    ///
    /// Several nodes of a person may have the same file, in turn or at once. The others see the key's public
    /// half as ``Participant/person``, in every room; so it is for those who want to be known again.
    public var personKeyFile: String?
    /// Where the node keeps its files.
    public var places: Places
    /// The UDP port of the data socket.
    ///
    /// 0, the default, takes the node's previous port, else one from 18518 to 18525, else any free one.
    public var port: UInt16 = 0
    /// The grants that all writes are under, as in the command of `huddle lock`; `nil` if they are malformed.
    package var inheritedFences: [Fence]? = Fence.inherited
    /// Which networks the node uses.
    public var reach: Reach = .everywhere
    /// The names of the interfaces to use besides loopback; `nil`, the default, uses all.
    public var interfaces: Set<String>?
    /// Whether beacons are sent and heard; without them members are found by address alone.
    public var isDiscovering = true
    /// The UDP port of discovery, 18517 (`10-security.md` §8); all nodes that want to meet share it.
    public var discoveryPort: UInt16 = 18517
    /// How long the node's thread looks for what comes next before it sleeps; zero, the default, for not at all.
    ///
    /// Answers then do not wait until a sleeping processor is awake. That costs the processor: one that is asked
    /// more often than this never sleeps.
    public var busyPolling: Duration = .zero
    /// What the node does to its own outgoing datagrams, if anything (`60-lab.md` §3).
    public var faults: LinkConditions?
    /// Makes the faults' draws the same from run to run; nodes with different keys draw independently.
    public var faultSeed: UInt64 = 1
    /// Receives the node's arrivals, departures, elections, merges, path changes and warnings.
    ///
    /// It is called for one event at a time, not on the node's thread. If it falls 4,096 events
    /// behind, it loses the oldest.
    public var logHandler: (@Sendable (LogEvent) -> Void)?
    /// Whether the node is one of its room's servers; it counts only if the node stores the room in SQLite.
    ///
    /// If a room has servers, only they vote and lead its primary side. See <doc:ServersAndLaptops>.
    public var isServer: Bool = false
    /// Whether the identity and the room secret exist in memory only.
    package var isEphemeral = false
    /// Whether the node joins sessions for the clients of a control socket.
    ///
    /// It then leaves the host's role to others, and a channel that never had a reader holds senders back for only 10 s.
    package var servesClients: Bool = false
    /// Whether resuming a room notes this node's file offers, which takes another pass over the stored log.
    package var remembersOffers: Bool = false
    /// Receives each packet with its plaintext while the node has a fault rule; only the lab sets it.
    package var capture: (@Sendable (CapturedPacket) -> Void)?
    /// Makes the store of a durable node.
    package var makeDatabase: (@Sendable () -> any StateDatabase)?
    /// Whether peers are told this host's addresses, so that they can try other paths.
    package var advertisesAddresses: Bool = true
    /// The size to request for each socket buffer, instead of the default; Linux doubles it.
    package var socketBufferBytes: Int?
    /// The 32 bytes from which a node without a key file derives its identity; `nil` for a new one.
    package var identitySeed: [UInt8]?
    /// Adapts the engine's limits and times; for tests and experiments.
    package var adapt: @Sendable (inout EngineConfiguration) -> Void = { _ in }
    /// Gives the log the name of a member that is offline, or an empty string.
    package var offlineName: @Sendable (NodeID) -> String = { _ in "" }

    /// The configuration of a node called `name` that keeps its files in `places`.
    public init(name: String, places: Places) {
        self.name = name
        self.places = places
    }

    /// The name as the room takes it: clean, and at most 64 bytes, cut between characters.
    package var displayName: String { SafeText.clean(name, toBytes: Profile.nameBytes) }

    func apply(to engine: inout EngineConfiguration) {
        engine.declinesHosting = servesClients
        engine.isServer = isServer
        adapt(&engine)
    }

    /// What the node shows at first.
    var profile: Profile { Profile(name: displayName, colour: colour, device: device) }
}
