import HuddleStorage
import MeshConsensus
import MeshContent
import MeshCrypto
import MeshMessaging
import MeshNet
import MeshSession
import MeshTransport
import MeshWire

@testable import Huddle
@testable import MeshEngine

/// A port without an engine: it records commands, and applies those of the log to a state of its own.
///
/// It is used on the main actor only, and its clock moves only when somebody sleeps.
final class FakePort: EnginePort, @unchecked Sendable {
    private struct Confined<Value>: @unchecked Sendable {
        let value: Value
    }

    static let me = process(1)
    static let peer = process(2)

    let sends: SendQueue
    let readers: ReadScheduler
    private(set) var isStopping = false
    private(set) var now = Instant.zero
    /// What the components have passed to the engine.
    private(set) var commands: [MeshEngine.Command] = []
    /// Returns the answer to a command, or `nil` to leave it waiting; the default is to apply a write.
    var respond: ((MeshEngine.Command) -> Event?)?
    /// Takes the events of each change of the state.
    var deliver: ([RoomEvent]) -> Void = { _ in }

    var room: RoomState? = RoomState(digest: digest, pageDigest: digest)
    var writesAreFinal = true
    var lacksStoredState = false
    var isRecovering = false
    var transferProgress: CatchUpProgress?
    var connectedPrograms: [NodeID] = []
    var latestValues: [ParticipantID: [UInt8]] = [:]
    var holdings: [ContentID: Holding] = [:]

    private var requests = RequestTable()
    private var observer = RoomObserver(seen: RoomState(digest: digest))
    private var secrets = SystemSecrets()
    private var index: UInt64 = 0

    init() throws {
        let loop = try EventLoop()
        sends = SendQueue(loop: loop)
        readers = ReadScheduler(loop: loop)
        room?.install(members: [Self.me, Self.peer], leader: 1, departed: [], at: nextPosition())
    }

    private static func process(_ number: UInt64) -> ProcessID {
        ProcessID(nodeID: NodeID(words: (number, 0, 0, 0)), incarnation: 1, tag: number)
    }

    @Sendable private static func digest(_ bytes: [UInt8]) -> Digest {
        Digest(Hash.plain(bytes.raw, outputBytes: 32)) ?? .zero
    }

    private func nextPosition() -> Position {
        index += 1
        return Position(epoch: Epoch(counter: 1, proposer: 1), index: index)
    }

    /// Applies a command of any member, and delivers its events.
    @discardableResult
    func apply(_ command: RoomCommand, to session: SessionID, by author: ProcessID) -> Committed {
        let position = nextPosition()
        let record = Command(command, session: session, origin: Origin(author), sequence: index)
        let result = room?.result(of: record, at: position) ?? .refused(.notMember)
        if let room { deliver(observer.observe(room)) }
        return Committed(position: position, result: result)
    }

    /// Returns once a command like this one was passed on.
    @MainActor
    func waitFor(_ matches: (MeshEngine.Command) -> Bool) async {
        while !commands.contains(where: matches) { await Task.yield() }
    }

    // MARK: EnginePort

    var turnInstant: Instant { now }
    var cancel: @Sendable (RequestID) -> Void { callback { self.answer($0, with: nil) } }

    func handle(_ command: MeshEngine.Command) { commands.append(command) }

    func submit(
        _ command: MeshEngine.Command,
        as request: RequestID,
        timeout: Duration?,
        waiter: RequestTable.Waiter
    ) {
        requests.add(waiter, for: request)
        handle(command)
        spawn { _ in
            if let event = (self.respond ?? self.commit)(command) {
                self.answer(request, with: event)
            }
        }
    }

    func commit(_ command: MeshEngine.Command) -> Event? {
        switch command {
        case .submit(let request, let change, let session, _, _):
            .completed(request, .success(apply(change, to: session, by: Self.me)))
        case .read(let request, _): .readReady(request, .success(.zero))
        default: nil
        }
    }

    func answer(_ request: RequestID, with event: Event?) { requests.answer(request, with: event) }
    func flushSends() {}
    func beginStopping() { isStopping = true }

    func stop() -> [MessagingEvent] {
        requests.abandonAll()
        return []
    }

    func newIdentifier<Kind>() -> ShortIdentifier<Kind> { secrets.identifier() }

    func sleep(for duration: Duration) async {
        now += duration
        await Task.yield()
    }

    @discardableResult
    func spawn<Value: Sendable>(
        _ operation: @escaping (any EnginePort) async -> Value
    ) -> Task<Value, Never> {
        let operation = Confined(value: operation)
        return Task { @MainActor in await operation.value(self) }
    }

    func callback<Argument: Sendable>(
        _ body: @escaping (Argument) -> Void
    ) -> @Sendable (Argument) -> Void {
        let body = Confined(value: body)
        return { argument in Task { @MainActor in body.value(argument) } }
    }

    // MARK: EngineState

    var process: ProcessID { Self.me }
    var person: NodeID? { nil }
    var addresses: [SocketAddress] { [SocketAddress(127, 0, 0, 1, port: 9)] }
    var exitCause: ExitCause { ExitCause() }
    var applied: Position? { Position(epoch: Epoch(counter: 1, proposer: 1), index: index) }
    var roster: Roster? { nil }
    var policy: MeshConsensus.PartitionPolicy? { nil }
    var fenceRoom: UInt64? { 7 }
    var isStale: Bool { false }
    var missingQuorum: MissingQuorum? { nil }
    var owesPrimaryRole: Bool { false }
    func countsVote(of node: NodeID) -> Bool { false }
    var invites: [OpenInvite] { [] }
    var reservedInvites: [OpenInvite] { [] }
    var lastingInvites: LastingInvites? { nil }
    var roundTrip: Duration { .zero }
    var isInterestRefreshDue: Bool { false }
    var knownInterests: [(node: NodeID, interests: [Interest])] { [] }
    var isFlushed: Bool { true }
    var knownContents: Set<ContentID> { [] }

    func isParticipant(in session: SessionID) -> Bool {
        room?.session(session)?.participant(of: Self.me) != nil
    }

    func verifiedProfile(of member: RoomMember) -> MemberProfile? { nil }
    func isConnected(to node: NodeID) -> Bool { true }
    func isInReach(_ node: NodeID) -> Bool { true }
    func mayRead(_ channel: Interest, at process: ProcessID) -> Bool { true }
    func isNearby(_ node: NodeID) -> Bool { false }
    func mayBeWithMajority(_ node: NodeID) -> Bool { false }
    func report(of request: RequestID) -> SendReport? { nil }
    func pendingMove(in session: SessionID, preferringLocal: Bool) -> MeshMessaging.Proposal? {
        nil
    }
    func holding(_ content: ContentID) -> Holding { holdings[content] ?? .none }
    func tree(of content: ContentID) -> ContentTree? { nil }
    func holderCount(of content: ContentID) -> Int { 0 }

    func latest(_ name: String, of participant: ParticipantID, in session: SessionID) -> [UInt8]? {
        latestValues[participant]
    }
}

/// A node's components on a ``FakePort``.
@MainActor
struct FakeNode {
    let port: FakePort
    let services: NodeServices
    let membership: Membership

    /// Creates a node that is in no room.
    init() throws {
        port = try FakePort()
        let configuration = NodeConfiguration(name: "ada", places: Places(below: "/nonexistent"))
        let storage = RoomStorage(nil, database: nil)
        services = NodeServices(
            port: port,
            configuration: configuration,
            rooms: StoredRooms(storage, of: FakePort.me.nodeID),
            invites: InviteKeeper(port: port, storage: storage),
            profiles: ProfileCache(own: configuration.profile, port: port),
            contents: ContentStore(port: port, folder: ""),
            observers: NodeObservers(),
            log: nil
        )
        membership = Membership(services)
        port.deliver = { [weak membership] events in
            for event in events { membership?.stay.handle(event) }
            membership?.stay.publishChanges()
        }
    }

    /// Returns a node that has joined a room and its shared session, and a session that the peer is in too.
    static func playing() async throws -> (node: FakeNode, hub: SessionHub) {
        let node = try FakeNode()
        node.install(isPrimary: true)
        node.membership.didReach(.joined)
        await node.stay.sessions.waitForShared()
        let id = try await node.stay.sessions.joinStanding("game")
        node.port.apply(.join(nonce: 1), to: id, by: FakePort.peer)
        return (node, node.stay.hubs[id])
    }

    var stay: RoomStay { membership.stay }

    func install(isPrimary: Bool) {
        stay.install(
            ViewSummary(
                epoch: Epoch(counter: 1, proposer: 1),
                members: [FakePort.me, FakePort.peer],
                leader: FakePort.me,
                isPrimary: isPrimary,
                isUsable: true
            )
        )
        stay.publishChanges()
    }
}

extension MailboxSequence {
    /// Its elements until its end.
    var remaining: [Element] {
        get async {
            var elements: [Element] = []
            for await element in self { elements.append(element) }
            return elements
        }
    }
}
