import MeshEngine
package import MeshFaults
package import MeshNet
public import MeshWire

/// A running node: an identity, a UDP port, and at most one room.
///
/// A node does all its work on one thread of its own, which is this actor's executor. It runs until
/// ``stop()``. Releasing the last reference stops it without telling the room, as a crash would.
public actor Node: DriverOwner {
    /// The node's identity, which is the public key of its key file.
    public nonisolated let id: NodeID
    /// What the node was started with.
    public nonisolated let configuration: NodeConfiguration
    /// The UDP port of the data socket.
    public nonisolated let port: UInt16
    /// The thread that the node runs on.
    package nonisolated let loop: EventLoop
    package nonisolated let observers: NodeObservers
    nonisolated let sends: SendQueue
    nonisolated let directSender: DirectSender
    let driver: DriverPort

    private let components: NodeComponents

    private init(parts: consuming NodeParts) {
        id = parts.id
        configuration = parts.configuration
        port = parts.socket.number
        loop = parts.loop
        let rooms: StoredRooms = StoredRooms(parts.storage, of: parts.id)
        let driver: DriverPort = DriverPort(parts: parts)
        let components: NodeComponents = NodeComponents(driver, configuration, rooms: rooms)
        sends = driver.sends
        directSender = DirectSender(driver)
        observers = components.observers
        self.driver = driver
        self.components = components
    }

    deinit { loop.stop() }

    /// The event loop's thread.
    public nonisolated var unownedExecutor: UnownedSerialExecutor {
        unsafe loop.asUnownedSerialExecutor()
    }

    /// Runs tasks on the node's own thread, for code that cannot afford two thread switches for each message.
    ///
    /// `Task(executorPreference: node.executor) { … }` receives and sends messages without leaving that
    /// thread. While such a task computes or blocks, the node does nothing, so keep it to microseconds.
    public nonisolated var executor: any TaskExecutor { loop }

    // MARK: Starting and stopping

    /// Starts a node: opens its key file, which the first start creates, its port and its discovery.
    ///
    /// The node is in no room yet. Throws ``HuddleError`` of kind `keyFile`, `identityInUse`, `portInUse`
    /// or `system`, whose description says what to do.
    public static func start(_ configuration: NodeConfiguration) async throws(HuddleError) -> Node {
        try await Node(parts: NodeParts(configuration)).started()
    }

    /// Starts a node in a simulation, where it has no files and no sockets.
    package static func start(
        _ configuration: NodeConfiguration,
        in place: SimulatedPlace
    ) async throws(HuddleError) -> Node {
        try await Node(parts: NodeParts(configuration, in: place)).started()
    }

    private func started() throws(HuddleError) -> Node {
        observers.provideHandles { [weak self] stay in self.map { StayHandle(stay, on: $0) } }
        try driver.start(on: self)
        return self
    }

    /// Tells the room that the node is going, and stops it; ``resumeRoom()`` can return to that room.
    ///
    /// Accepted messages are delivered first. Every pending call ends, and every sequence finishes.
    /// The call ignores cancellation, and any number of callers wait until the node has stopped.
    public func stop() async { await components.membership.stop() }

    /// Stops without telling the room, like a process that is killed.
    package func crash() { components.membership.crash() }

    package var isStopped: Bool { driver.isStopping }

    /// Makes a node that the program did not start itself leave the room when the program exits.
    nonisolated func stopAtExit() {
        ExitHandler.set(on: executor) { [weak self] in await self?.stop() }
    }

    // MARK: Entering a room

    /// The room that this node is a member of, if any.
    public var room: Room? {
        components.stay.isJoined ? room(components.stay) : nil
    }

    /// Creates a room that follows `policy`, with this node as its first member.
    ///
    /// Throws `alreadyInRoom` if the node is in a room or is entering one.
    public func createRoom(
        named name: String,
        policy: PartitionPolicy = .majority
    ) async throws(HuddleError) -> Room {
        room(try await components.membership.create(named: name, policy: policy), name)
    }

    /// Returns to the room that was stored last; returns `nil` if there is none, or it has rejected this node.
    ///
    /// A node that stores the room's state looks for the others for a quarter of a second before it opens its own
    /// copy, and any other node for up to 2.5 s. If no member is in reach, the node continues alone and
    /// merges with the others later; its writes wait for the primary side as the policy says. Cancelling ends the
    /// attempt and keeps the stored room. Throws `roomFile` if the stored room cannot be read.
    public func resumeRoom() async throws(HuddleError) -> Room? {
        try await components.membership.launch().map(room)
    }

    /// Resumes the last stored room, or the last with this name, and also looks for members at these addresses.
    ///
    /// `policy` becomes the room's policy if nobody has ever chosen one.
    package func resumeRoom(
        named name: String? = nil,
        at addresses: [SocketAddress],
        choosing policy: PartitionPolicy? = nil
    ) async throws(HuddleError) -> Room? {
        try await components.membership.resume(named: name, at: addresses, choosing: policy)
            .map(room)
    }

    /// Resumes the room of a ``RoomTicket``, as if its record were stored.
    package func resumeRoom(
        ticket: [UInt8],
        addresses: [SocketAddress],
        policy: PartitionPolicy
    ) async throws(HuddleError) -> Room {
        guard let record = RoomTicket.record(ticket, addresses: addresses, policy: policy),
            let stay = try await components.membership.resume(record)
        else { throw .noRoom }
        return room(stay)
    }

    /// Joins the room that `invitation` opens.
    ///
    /// Cancelling ends the attempt, and the node can begin another at once. A single-use
    /// invitation may have been spent by then.
    public func join(_ invitation: Invitation) async throws(JoinError) -> Room {
        let port: UInt16 = configuration.discoveryPort
        let search: Task<Void, Never> = Task { await components.network.probeNeighbors(port: port) }
        defer { search.cancel() }
        return room(try await components.membership.join(invitation))
    }

    /// Asks the host of a room from ``nearbyRooms(for:within:)`` to admit this node, and joins.
    ///
    /// It waits for as long as the host takes to decide; cancel it to give up. Throws `declined`, `roomFull`,
    /// or `unreachable` if the host is silent for 5 s.
    public func join(_ nearby: NearbyRoom) async throws(JoinError) -> Room {
        try await components.membership.requireFreeToJoin()
        return try await join(components.browser.invitation(to: nearby, for: profile.name))
    }

    /// The rooms whose state ``Room/leave()`` has kept, the latest first.
    public var keptRooms: [KeptRoom] { components.rooms.kept }

    /// Opens a kept room again, with its values, logs and state machines.
    ///
    /// The room gets a new secret, and this node is its only member. If the former members still run
    /// the room, both grant the same locks; join them with a new invitation instead.
    public func recover(_ kept: KeptRoom) async throws(HuddleError) -> Room {
        room(try await components.membership.recover(kept))
    }

    /// Leaves the room for good, or gives up entering one; returns the room if it has kept its state.
    @discardableResult
    package func leaveRoom() async throws(HuddleError) -> KeptRoom? {
        try await components.membership.leave()
    }

    private func room(_ stay: RoomStay) -> Room { room(stay, stay.context.name) }

    private func room(_ stay: RoomStay, _ name: String) -> Room {
        Room(StayHandle(stay, on: self), name: name)
    }

    // MARK: This node

    /// What this node shows to others.
    public var profile: Profile { components.profiles.own }

    /// Shows this to the others, in this room and in later ones.
    ///
    /// The profile is signed with the node's key. Throws `tooLarge` if the name has more than 64 bytes
    /// without its control characters and marks of direction, and `tooFast` beyond 5 changes and one more
    /// each second. After `timedOut` or `suspended`, the room learns of it with the next change.
    public func setProfile(_ profile: Profile) async throws(HuddleError) {
        try await components.stay.members.setProfile(profile)
    }

    /// What is or was wrong with this node's stored copy of the room, as sentences for people.
    ///
    /// The node recovers from the other members by itself. Show these to the user, because a write that
    /// only this node had may be gone.
    public var storageWarnings: [String] { components.rooms.warnings(isStale: driver.isStale) }

    /// The current message counts.
    public var messageStatistics: MessageStatistics {
        MessageStatistics(components.network.messageStatistics)
    }

    /// Returns the updates of this room and of later ones, until the node stops.
    package func updates() -> MailboxSequence<RoomUpdate> { observers.roomUpdates.subscribe() }

    /// The node's clock, which is virtual in a simulation.
    package nonisolated var instant: Instant { loop.now }

    /// Returns after `duration` on the node's clock, or when the task is cancelled.
    package nonisolated func sleep(for duration: Duration) async { await loop.sleep(for: duration) }

    /// Reads or changes the fault rules in force.
    @discardableResult
    package func withFaults<Value: Sendable>(_ body: @Sendable (inout FaultRules) -> Value) -> Value
    {
        components.network.withFaults(body)
    }

    // MARK: The components

    /// Runs `body` on the node's thread.
    @discardableResult
    package func read<Value: Sendable, Failure>(
        _ body: @Sendable (NodeComponents) throws(Failure) -> Value
    ) throws(Failure) -> Value {
        try body(components)
    }

    /// Runs `body` on the node's thread, which does other work while `body` is suspended.
    @discardableResult
    package func perform<Value: Sendable, Failure>(
        _ body: @Sendable (NodeComponents) async throws(Failure) -> Value
    ) async throws(Failure) -> Value {
        try await body(components)
    }

    /// Returns a handle for the present stay in a room, or else for the next one.
    var currentStay: StayHandle { StayHandle(components.stay, on: self) }

    /// Takes a datagram from a simulated network.
    package func receive(_ datagram: RawSpan, from sender: SocketAddress) {
        driver.receive(datagram, from: sender)
    }

    func deliver(_ events: EngineEvents) { components.deliver(events) }
}
