import HuddleStorage
import MeshEngine
package import MeshNet
public import MeshWire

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

    /// What this node shows to others.
    public var profile: Profile { profiles.own }

    var driver: NodeDriver
    var lifeCycle: LifeCycle = .settled(.none)
    /// The running membership, or the next one while the node is in no room.
    var stay: Membership = Membership()
    nonisolated let memberships: MembershipCounter = MembershipCounter()
    let registry: SessionRegistry
    nonisolated let sends: SendQueue
    nonisolated let observers: NodeObservers = NodeObservers()
    let eventLog: EventLog?
    var profiles: ProfileCache
    let contents: ContentStore = ContentStore()
    let storage: RoomStorage

    init(parts: consuming NodeParts) {
        id = parts.id
        configuration = parts.configuration
        profiles = ProfileCache(own: parts.configuration.profile)
        port = parts.socket.number
        loop = parts.loop
        storage = parts.storage
        sends = SendQueue(loop: parts.loop)
        let scheduler: ReadScheduler = ReadScheduler(loop: parts.loop)
        registry = SessionRegistry(memberships, scheduler: scheduler)
        eventLog = parts.configuration.logHandler.map(EventLog.init)
        driver = NodeDriver(parts: parts, readers: scheduler.signal)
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

    package var isStopped: Bool { lifeCycle.isStopped }

    package nonisolated var notices: NoticeRouter { observers.notices }

    /// This node's file offers in the room that it has resumed, until they are restored.
    package var formerOffers: FormerOffers? { stay.formerOffers }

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
