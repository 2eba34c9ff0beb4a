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
    var outlets = Outlets()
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
    var phase = RoomPhase.none
    /// The way into a room that is under way.
    var entering: (request: RequestID, kind: RoomEntry)?
    package private(set) var isStopped = false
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
    let registry: SessionRegistry
    let roomUpdates: Broadcast<RoomUpdate> = Broadcast(capacity: 1024)
    package nonisolated let notices: NoticeRouter = NoticeRouter()
    var addresses: [NodeID: [SocketAddress]] = [:]
    var networks = NearbyNetworks()
    let peerChanges: Broadcast<(NodeID, PeerChange)> = Broadcast(capacity: 1024)
    let audits: Broadcast<AuditEvent> = Broadcast(capacity: 1024)

    /// The clock that the room shares, beside this node's own (`Playback/`).
    nonisolated let sharedClock = Mutex<ClockMap?>(nil)

    // MARK: Storage

    let contents: ContentStore = ContentStore()
    let storage: RoomStorage
    private var lock: InstanceLock?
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
        storage = RoomStorage(parts.store, database: parts.configuration.makeDatabase?())
        lock = parts.lock
        secrets = parts.secrets
        received = ReceiveBatch(isUsable: !parts.socket.sockets.isEmpty)
        sends = SendQueue(loop: parts.loop)
        registry = SessionRegistry(scheduler: ReadScheduler(loop: parts.loop))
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

    // MARK: Rooms

    /// The room this node is a member of, if any.
    public var room: Room? {
        guard case .joined = phase else { return nil }
        return Room(node: self, name: currentRoomName)
    }

    /// Makes a room with this node as its first member, which follows `policy`.
    ///
    /// Throws `alreadyInRoom` if the node is in one. Cancelling ends the wait only.
    public func createRoom(
        named name: String,
        policy: PartitionPolicy = .available
    ) async throws(HuddleError) -> Room {
        try requireNoRoom()
        roomName = name
        switch await enter(
            .creating,
            { .createRoom($0, name: name, policy: policy.inner) }
        ) {
        case .joined?: return Room(node: self, name: name)
        case .joinFailed(_, let failure)?: throw HuddleError(failure)
        default: throw abandoned
        }
    }

    /// Goes back to the room stored last, with whoever of it is near; `nil` if none is stored.
    ///
    /// Throws `roomFile` if the file is there and cannot be used. Alone, the node goes on alone, and
    /// both become one room when they meet; a room that follows the majority is suspended till then.
    public func resumeRoom() async throws(HuddleError) -> Room? {
        try await resumeRoom(at: [])
    }

    /// The same, with further addresses at which members may be.
    package func resumeRoom(at addresses: [SocketAddress]) async throws(HuddleError) -> Room? {
        try requireNoRoom()
        guard let record = try storage.load() else { return nil }
        if !addresses.isEmpty { dial(addresses) }
        return try await resume(record)
    }

    /// Returns `nil` if the node turns out to have been removed.
    func resume(_ record: MeshEngine.RoomRecord) async throws(HuddleError) -> Room? {
        let state: RecoveredState? = try storage.loadState(of: record.secret.room)
        roomName = record.name
        storage.record = record
        switch await enter(.resuming, { .resumeRoom($0, record, state: state) }) {
        case .joined?: return Room(node: self, name: record.name)
        case .joinFailed(_, .evicted)?: return nil
        case .joinFailed(_, let failure)?: throw HuddleError(failure)
        default: throw abandoned
        }
    }

    /// Resumes a stored room with the secret, the roster and the address that an inviter gave.
    private func resume(invited granted: MeshEngine.RoomRecord) async throws(JoinError) -> Room {
        guard var record = try? storage.load(granted.secret.room) else { throw .notAdmitted }
        var roster: Roster? = granted.roster
        if let known = record.roster { roster?.merge(known) }
        (record.roster, record.addresses) = (roster, granted.addresses + record.addresses)
        record.secret = granted.secret
        do {
            if let room = try await resume(record) { return room }
        } catch {
            if error == HuddleError(AdmissionFailure.duplicateIdentity) { throw .ownInvite }
        }
        throw .notAdmitted
    }

    /// Enters the room that `invitation` opens.
    ///
    /// A mistyped code never gets here: it is no ``Invitation``. Cancelling ends the wait only.
    public func join(_ invitation: Invitation) async throws(JoinError) -> Room {
        guard !isStopped else { throw .cancelled }
        if case .joined = phase { throw .busy }
        // Its name comes with its state.
        if case .connecting = phase {} else { roomName = "" }
        let search: Task<Void, Never> = Task { await probeNeighbors() }
        defer { search.cancel() }
        let stored: [RoomID] = storage.roomsWithState
        switch await enter(
            .joining,
            { .join($0, invitation.target, at: invitation.addresses, stored: stored) }
        ) {
        case .invitedBack(_, let granted)?: return try await resume(invited: granted)
        case .joined?: return Room(node: self, name: currentRoomName)
        case .joinFailed(_, .notFound)?:
            // Whoever named an address wants to hear of that address.
            guard let address = invitation.addresses.first else { throw .notFound }
            throw .unreachable(address: address)
        case .joinFailed(_, let failure)?: throw JoinError(failure)
        default: throw .cancelled
        }
    }

    /// Says farewell to the room, which it can resume, and stops everything.
    ///
    /// Harmless if it was stopped before. Every wait ends, every sequence finishes.
    public func stop() async {
        guard !isStopped else { return }
        sends.setOpen(nil, false)
        isStopped = true
        if case .joined = phase {
            takeSends()
            // Earlier messages get up to ten seconds, and the leave itself two.
            let isFlushed: Bool = engine.messaging.isFlushed(
                through: engine.messaging.serial,
                in: nil
            )
            let request: RequestID = takeRequest()
            _ = await wait(
                for: request,
                within: .seconds(isFlushed ? 2 : 12),
                after: .leaveRoom(request)
            )
        }
        await finishSaving()
        stopDriving()
        storage.closeDatabase()
        await storage.flush()
        // Another node may run with this identity now, in this process or another.
        lock = nil
    }

    /// Ends without a word, as a process that is killed.
    ///
    /// Whoever waits in this process hears of it; the room's other members find out by themselves.
    package func crash() {
        guard !isStopped else { return }
        sends.setOpen(nil, false)
        isStopped = true
        stopDriving()
        lock = nil
    }

    private func requireNoRoom() throws(HuddleError) {
        guard !isStopped else { throw .stopped }
        switch phase {
        case .joined, .connecting:
            throw HuddleError(
                .alreadyInRoom,
                "this node is already in room '\(roomName)'",
                hint: "run 'huddle leave' first"
            )
        case .none, .left: break
        }
    }

    /// Gets into a room, and waits until that ends one way or the other; the wait may be cancelled.
    private func enter(
        _ kind: RoomEntry,
        _ make: (RequestID) -> MeshEngine.Command
    ) async -> Event? {
        let request = takeRequest()
        if entering == nil { entering = (request, kind) }
        let event = await perform(as: request, make)
        if event != nil, entering?.request == request { entering = nil }
        return event
    }

    /// How this node is getting into a room just now, if it is.
    package var entry: RoomEntry? { entering?.kind }

    /// Why a wait ended without an answer.
    var abandoned: HuddleError {
        isStopped ? .stopped : HuddleError(.cancelled, "the operation was cancelled")
    }
}

/// A way into a room.
package enum RoomEntry: String, Sendable {
    /// A new room.
    case creating
    /// The stored one.
    case resuming
    /// Somebody else's, by an invitation.
    case joining
}

extension HuddleError {
    static let notJoined = HuddleError(.notJoined, "this node is not a participant in the session")
    static let participationEnded = HuddleError(.noSession, "this node is no longer in the session")
    static let stopped = HuddleError(.stopped, "the node was stopped")
    package static let noRoom = HuddleError(
        .noRoom,
        "this node is not in a room",
        hint: "join one with 'huddle join CODE', or create one with 'huddle down' and then "
            + "'huddle up --room NAME'"
    )
}
