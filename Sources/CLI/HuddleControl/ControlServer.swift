package import Huddle
import HuddleMeasurement
import MeshNet
import MeshWire

/// Serves a node's control socket, on the node's own thread (`ControlMessage` has the language).
///
/// Hostile input costs a typed error or the connection, never more: lines, connections and waiting
/// requests are bounded, and only processes of the same user are let in.
package actor ControlServer {
    nonisolated let node: Node
    nonisolated let loop: EventLoop
    private var listener: UnixListener
    private var registration: LoopRegistration?
    private var connections: [Int: ControlConnection] = [:]
    private var nextConnection = 1
    var chat = ChatRoom()
    var notices = NoticeLog()
    var invites: InviteLedger = InviteLedger()
    let names: NameService
    let probes: ProbeService
    let files: FileService
    private var watches: [Int: Task<Void, Never>] = [:]
    private var nextWatch = 1
    /// The room that `huddle up` made because there was none, until it gives way to an invitation.
    var unusedRoom: String?
    /// Whether a join is taking the node out of its unused room and into another one.
    var isReplacingRoom: Bool = false
    var leftRoom: String?
    let started: Instant
    /// Called when somebody asks the node to stop.
    let onDown: @Sendable () -> Void
    /// Called for each notice from a member.
    let onNotice: @Sendable (NoticeInfo) -> Void
    /// Called after a change with the offers that have arrived, and all that await a decision.
    private let onOffers: @Sendable (_ arrived: [OfferSummary], _ waiting: [OfferSummary]) -> Void
    /// Writes a line to the node's log.
    let log: @Sendable (String) -> Void
    /// The program's version, as `status` reports it.
    let version: String

    package nonisolated var unownedExecutor: UnownedSerialExecutor {
        unsafe loop.asUnownedSerialExecutor()
    }

    /// Listens at `path`.
    package init(
        node: Node,
        path: String,
        version: String,
        accept: AcceptPolicy,
        log: @escaping @Sendable (String) -> Void = { _ in },
        onNotice: @escaping @Sendable (NoticeInfo) -> Void,
        onOffers: @escaping @Sendable ([OfferSummary], [OfferSummary]) -> Void = { _, _ in },
        onDown: @escaping @Sendable () -> Void
    ) throws(ControlFailure) {
        self.node = node
        loop = node.loop
        probes = ProbeService(node: node)
        names = NameService(node: node, log: log)
        files = FileService(node: node, names: names, policy: accept, log: log)
        (self.version, self.log) = (version, log)
        (self.onNotice, self.onOffers) = (onNotice, onOffers)
        self.onDown = onDown
        started = SystemClock.now()
        do {
            listener = try UnixListener(path: path)
        } catch {
            throw ControlFailure(
                "controlSocket",
                error.description,
                exit: error.isAboutFiles ? 2 : 1
            )
        }
    }

    /// Notes that the node's room was just made and is nobody's yet.
    package func noteUnused(room: String) {
        unusedRoom = room
    }

    /// Begins to accept.
    package func start() throws(ControlFailure) {
        try listen()
        for message in names.damage + [files.damage].compactMap(\.self) {
            node.assumeIsolated { $0.noteDamage(message) }
        }
        watch { await $0.followRoom() }
        watch { await $0.followNotices() }
        watch { await $0.probes.run() }
        watch { await $0.files.run() }
        watch { await $0.names.run() }
        watch { await $0.repair() }
        watch { server in
            while (try? await Task.sleep(for: .seconds(1))) != nil {
                await server.names.tick()
                await server.announceClosedInvites()
                if let (arrived, waiting) = await server.files.takeArrivals() {
                    server.onOffers(arrived, waiting)
                }
            }
        }
    }

    /// Adds a part to a connection's import, and returns the whole after the last one.
    func collect(_ values: [ValueInfo], on id: Int, isLast: Bool) throws -> ImportBatch? {
        guard let connection = connections[id] else { throw CancellationError() }
        defer { if isLast { connection.importBatch = ImportBatch() } }
        try connection.importBatch.add(values, decode: bytes)
        return isLast ? connection.importBatch : nil
    }

    /// Restores a deleted control socket and the room's files, and logs what is wrong with those.
    private func repair() async {
        var logged: [String] = []
        while (try? await Task.sleep(for: .seconds(1))) != nil {
            if !listener.isReachable, let new = try? UnixListener(path: listener.path) {
                if let registration { loop.remove(registration) }
                listener = new
                try? listen()
            }
            await node.repairStorage()
            var current: [String] = await node.storageNotes
            if await node.storeFailure != nil {
                current.append("the room cannot be stored; see 'huddle status'")
            }
            if await node.isStale { current.append(Node.staleWarning) }
            for line in current where !logged.contains(line) { log(line) }
            logged = current
        }
    }

    private func listen() throws(ControlFailure) {
        do {
            registration = try loop.register(listener.descriptor) { [weak self] _ in
                guard let self else { return }
                assumeIsolated { $0.accept() }
            }
        } catch {
            throw ControlFailure("system", "cannot monitor the control socket: \(error)")
        }
    }

    /// Closes everything and removes the socket's file.
    package func stop() {
        if let registration { loop.remove(registration) }
        registration = nil
        listener.close()
        names.assumeIsolated { $0.save() }
        files.assumeIsolated { $0.flush() }
        for task in watches.values { task.cancel() }
        watches = [:]
        for id in connections.keys { close(id) }
    }

    /// Runs `body` until it ends by itself or the server stops.
    func watch(_ body: @escaping @Sendable (isolated ControlServer) async -> Void) {
        let id = nextWatch
        nextWatch += 1
        watches[id] = Task {
            await body(self)
            self.watches[id] = nil
        }
    }

    // MARK: Connections

    private func accept() {
        while true {
            let connection: UnixConnection?
            do {
                connection = try listener.accept()
            } catch {
                return  // one visitor less; the next turn tells if others wait
            }
            guard let connection else { return }
            guard connections.count < ControlMessage.connectionsMaximum else {
                let failure = ControlFailure(
                    "tooMany",
                    "too many clients are connected to the node"
                )
                connection.send(line: Line.failure(failure).utf8)
                continue
            }
            serve(connection)
        }
    }

    private func serve(_ socket: UnixConnection) {
        let id = nextConnection
        nextConnection += 1
        do {
            let registration = try loop.register(socket.descriptor) { [weak self] readiness in
                guard let self else { return }
                assumeIsolated { $0.handle(id, readiness) }
            }
            connections[id] = ControlConnection(
                id: id,
                socket: socket,
                registration: registration,
                loop: loop,
                requests: RequestScheduler(for: ControlPeer(server: self, connection: id))
            )
        } catch {
            return  // the socket closes as it goes out of scope
        }
    }

    private func handle(_ id: Int, _ readiness: MeshNet.Readiness) {
        guard let connection = connections[id] else { return }
        if readiness.isWritable { connection.flush() }
        if readiness.isReadable || readiness.isClosed { receive(from: connection) }
        closeIfOver(id)
    }

    private func receive(from connection: ControlConnection) {
        connection.receive()
        while let frame = connection.nextFrame() {
            connection.requests.assumeIsolated { $0.submit(frame) }
        }
    }

    /// Runs a step that a request needs before it can take effect, so that later requests do not overtake it.
    func holding<Value>(
        _ hold: RequestHold,
        on id: Int,
        _ step: () async throws -> Value
    ) async rethrows -> Value {
        let requests: RequestScheduler? = connections[id]?.requests
        requests?.acquire(hold)
        defer { requests?.release(hold) }
        return try await step()
    }

    /// Executes a request and sends its response.
    func respond(
        to request: Request,
        id requestID: JSON?,
        on id: Int,
        receivedAt arrival: Instant
    ) async {
        let answer: String
        do {
            let body: (any Encodable)? = try await perform(request, on: id, receivedAt: arrival)
            answer = Line.success(body, id: requestID)
        } catch {
            answer = Line.failure(ControlFailure(describing: error), id: requestID)
        }
        guard let connection = connections[id] else { return }
        send(answer, to: connection)
        for event in connection.owed { send(event, to: connection) }
        connection.owed = []
    }

    /// Sends events to every connection that subscribed to `topic`.
    func publish(_ topic: String, _ kind: EventKind, _ body: any Encodable) {
        for connection in connections.values where connection.topics.contains(topic) {
            send(Line.event(kind, body), to: connection)
        }
    }

    /// Sends an event to one connection, unless it has closed.
    func publish(_ kind: EventKind, _ body: any Encodable, to id: Int) {
        if let connection = connections[id] { send(Line.event(kind, body), to: connection) }
    }

    /// Channels that are collected, for all connections together.
    var collectorCount: Int { connections.values.reduce(0) { $0 + $1.readers.count } }

    /// The connection a request came on, unless it closed meanwhile.
    func connection(_ id: Int) -> ControlConnection? { connections[id] }

    /// Runs `body` on a connection that is still open, and closes it if that broke it.
    func withConnection(_ id: Int, _ body: (ControlConnection) -> Void) {
        guard let connection = connections[id] else { return }
        let wasOver: Bool = connection.isOver
        body(connection)
        guard connection.isOver, !wasOver else { return }
        // A client that has gone may have left acknowledgments in the socket.
        Task {
            if let connection = self.connections[id] { self.receive(from: connection) }
            self.closeIfOver(id)
        }
    }

    private func send(_ line: String, to connection: ControlConnection) {
        withConnection(connection.id) { $0.send(line) }
    }

    /// Closes a connection that is over, once the requests that it sent before have begun.
    func closeIfOver(_ id: Int) {
        guard let connection = connections[id], connection.isOver else { return }
        let isSettled: Bool = connection.requests.assumeIsolated { $0.isSettled }
        if isSettled { close(id) } else { connection.stopPolling() }
    }

    private func close(_ id: Int) { connections.removeValue(forKey: id)?.close() }
}

extension UnixSocketError {
    /// Whether a file or folder is not as it must be, which its owner can mend.
    fileprivate var isAboutFiles: Bool {
        switch self {
        case .directoryNotPrivate, .notSocket: true
        case .inUse, .system: false
        }
    }
}
