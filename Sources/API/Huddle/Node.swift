import MeshSession
import MeshMessaging
import MeshConsensus
import MeshCrypto
import MeshEngine
import MeshFaults
package import MeshNet
import MeshPlayback
import MeshStore
import MeshTransport
public import MeshWire
import Synchronization

/// A running node: an identity, a UDP port, and at most one room.
///
/// Everything of a node happens on the one thread of its ``EventLoop``, which is this actor's
/// executor: sockets, timers and the engine run there without a lock, the application enters by
/// `await`. How a turn goes stands in `Node+Drive.swift`.
///
/// A node stays up until ``stop()``; letting go of the last reference stops it without a farewell,
/// as a crash would.
public actor Node {
    /// The node's identity, the public key of its key file.
    public nonisolated let id: NodeID
    /// What the node was started with.
    public nonisolated let configuration: NodeConfiguration
    /// The UDP port of the data socket.
    public nonisolated let port: UInt16
    /// The thread all of the node runs on.
    package nonisolated let loop: EventLoop

    /// The event loop's thread.
    public nonisolated var unownedExecutor: UnownedSerialExecutor {
        unsafe loop.asUnownedSerialExecutor()
    }

    /// Runs tasks on the node's own thread, for what cannot afford to change threads twice a message.
    ///
    /// `Task(executorPreference: node.executor) { … }` waits for messages and sends them without leaving that
    /// thread. While such a task computes or blocks, the node does nothing: keep it to microseconds.
    public nonisolated var executor: any TaskExecutor { loop }

    // MARK: The run loop's (`Node+Drive.swift`)

    var engine: Engine
    var outgoing: DatagramBatch = DatagramBatch()
    let socket: FaultySocket
    let discovery: DiscoverySockets?
    var host: HostNetwork?
    var monitor: InterfaceMonitor?
    var received: ReceiveBatch
    var isDirty = true
    var registrations: [LoopRegistration] = []
    var timers: [LoopTimer] = []
    var turnHandler: LoopTurnHandler?

    // MARK: Requests (`Node+Requests.swift`)

    nonisolated let lastRequest: Atomic<RequestID> = Atomic(0)
    var requests: RequestTable = RequestTable()
    nonisolated let sends: SendQueue
    var takenSends: Ring<Submission> = Ring()
    var phase = RoomPhase.none
    /// The way into a room that is under way.
    var entering: (request: RequestID, kind: RoomEntry)?
    var entryTask: Task<Event?, Never>?
    /// This node's file offers in the room that it has resumed, until they are restored.
    package internal(set) var formerOffers: FormerOffers?
    var departure: Departure?
    var stopTask: Task<Void, Never>?
    package internal(set) var isStopped = false
    var limiters: (journal: RateLimiter, state: RateLimiter, profile: RateLimiter) = (
        RateLimiter(CommandType.journalPace), RateLimiter(CommandType.statePace),
        RateLimiter(CommandType.profilePace)
    )
    /// What this node shows to others.
    public internal(set) var profile: Profile
    var profiles: ProfileCache = ProfileCache()

    // MARK: What the application listens to (`Node+Events.swift`)

    var roomName = ""
    var view: ViewSummary?
    nonisolated let memberships: MembershipCounter = MembershipCounter()
    var scope: MembershipScope = MembershipScope()
    let registry: SessionRegistry
    let readers: ReadScheduler.Signal
    let eventLog: EventLog?
    let roomUpdates: Broadcast<RoomUpdate> = Broadcast(capacity: 1024)
    package nonisolated let notices: NoticeRouter = NoticeRouter()
    var addresses: [NodeID: [SocketAddress]] = [:]
    var networks = NearbyNetworks()
    let peerChanges: Broadcast<(NodeID, PeerChange)> = Broadcast(capacity: 1024)

    /// The clock that the room shares, beside this node's own (`Playback/`).
    nonisolated let sharedClock = Mutex<ClockMap?>(nil)

    // MARK: Storage

    let contents: ContentStore = ContentStore()
    let storage: RoomStorage
    var lock: InstanceLock?
    /// What identifiers are drawn from.
    var secrets: any SecretSource

    init(parts: consuming NodeParts) {
        id = parts.id
        configuration = parts.configuration
        profile = parts.configuration.profile
        port = parts.socket.number
        loop = parts.loop
        engine = parts.engine
        socket = parts.socket
        discovery = parts.discovery
        host = parts.host
        storage = parts.storage
        lock = parts.lock
        secrets = parts.secrets
        received = ReceiveBatch(isUsable: !parts.socket.sockets.isEmpty)
        sends = SendQueue(loop: parts.loop)
        registry = SessionRegistry(memberships, scheduler: ReadScheduler(loop: parts.loop))
        readers = registry.scheduler.signal
        eventLog = parts.configuration.logHandler.map(EventLog.init)
    }

    deinit {
        loop.stop()
    }

    /// Starts a node: opens its key file (made at the first start), its port and its discovery.
    ///
    /// Throws ``HuddleError`` of kind `keyFile`, `identityInUse`, `portInUse` or `system`; the
    /// description says what to do. The node is in no room yet.
    public static func start(_ configuration: NodeConfiguration) async throws(HuddleError) -> Node {
        let node = Node(parts: try NodeParts(configuration))
        try await node.startDriving()
        return node
    }

    /// Why a wait ended without an answer.
    var abandoned: HuddleError { isStopped ? .stopped : .cancelled }
}

extension HuddleError {
    static let notJoined = HuddleError(.notJoined, "this node is not a participant in the session")
    static let participationEnded = HuddleError(.noSession, "this node is no longer in the session")
    static let stopped = HuddleError(.stopped, "the node was stopped")
    static let cancelled = HuddleError(.cancelled, "the operation was cancelled")
    static let membershipEnded = HuddleError(
        .noRoom,
        "this node is no longer in that room",
        hint: "use the handles of the room that the node is in now",
        commandHint: noRoom.commandHint
    )
    package static let noRoom = HuddleError(
        .noRoom,
        "this node is not in a room",
        hint: "join, create or resume a room first",
        commandHint: "join one with 'huddle join CODE', or create one with 'huddle down' and then "
            + "'huddle up --room NAME'"
    )
}
