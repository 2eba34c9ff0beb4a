package import Huddle
package import HuddleClient
package import MeshNet
import MeshWire

/// Serves a daemon on a Unix socket, on the node's own thread; <doc:ControlSocket> has the protocol.
///
/// Hostile input costs a typed error or the connection, never more: lines, connections and waiting
/// requests are bounded, and only processes of the same user, or of a chosen group, are let in.
package actor ControlServer: LoopActor {
    /// The longest path that the address of a Unix socket can hold.
    private static let pathLimit: Int = 107

    /// Leads from the daemon to a connection, for as long as that is open.
    private struct Link: ClientLink {
        let server: ControlServer
        let id: Int

        var isDrained: Bool { server.assumeIsolated { $0.connections[id]?.isDrained ?? true } }
        var isOver: Bool { server.assumeIsolated { $0.connections[id]?.isOver ?? true } }

        func send(_ output: ClientOutput) {
            server.assumeIsolated { $0.use(id) { $0.send(output) } }
        }

        func setPaused(_ isPaused: Bool) {
            server.assumeIsolated { $0.use(id) { $0.isPaused = isPaused } }
        }

        func closeIfOver() { server.assumeIsolated { $0.closeIfOver(id) } }
    }

    package nonisolated let daemon: Daemon
    package nonisolated let loop: EventLoop
    private let path: @Sendable () -> String
    private var listener: UnixListener
    private var registration: LoopRegistration?
    private var connections: [Int: ControlConnection] = [:]
    private var quota: ConnectionQuota = ConnectionQuota(
        fileLimit: ServerProcess.raiseFileLimit(to: ConnectionQuota.wantedFiles)
    )
    private var lastConnection: Int = 0

    /// Whether any client has ever connected, also before ``start()``.
    package var hasHadClient: Bool {
        lastConnection > 0 || waitReadable([listener.descriptor], until: SystemClock.now())[0]
    }

    /// Listens at `path`, which it evaluates again if the socket is deleted, as at a logout.
    package init(
        node: Node,
        path: @autoclosure @escaping @Sendable () -> String,
        configuration: Daemon.Configuration
    ) throws(ControlFailure) {
        (daemon, loop) = (Daemon(node: node, configuration: configuration), node.loop)
        self.path = path
        guard path().utf8.count <= Self.pathLimit else {
            throw ControlFailure(
                "controlSocket",
                "the path of the control socket has more than \(Self.pathLimit) bytes: \(path())",
                hint: "choose a shorter HUDDLE_HOME, or set HUDDLE_SOCKET to a shorter path",
                exit: 2
            )
        }
        do {
            listener = try UnixListener(path: path(), group: configuration.group)
        } catch {
            let exit: Int32 = error.isAboutFiles ? 2 : 1
            throw ControlFailure("controlSocket", error.description, exit: exit)
        }
    }

    /// Starts the daemon, and begins to accept.
    package func start() async throws(ControlFailure) {
        try listen()
        await daemon.start { [weak self] in self?.assumeIsolated { $0.restoreSocket() } }
    }

    /// Closes everything and removes the socket's file.
    package func stop() async {
        if let registration = registration.take() { loop.remove(registration) }
        listener.close()
        await daemon.stop()
        for id in connections.keys { close(id) }
    }

    private func listen() throws(ControlFailure) {
        do {
            registration = try loop.register(listener.descriptor) { [weak self] _ in
                self?.assumeIsolated { $0.accept() }
            }
        } catch {
            throw ControlFailure("system", "cannot monitor the control socket: \(error)")
        }
    }

    /// Creates the socket again if its file has been deleted.
    private func restoreSocket() {
        guard let old = registration, !listener.isReachable,
            let new = try? UnixListener(path: path(), group: listener.group)
        else { return }
        loop.remove(old)
        listener = new
        try? listen()
    }

    // MARK: Connections

    private func accept() {
        // The rest waits for the next turn, so that a burst cannot displace a client before it is served.
        for _ in 0..<ConnectionQuota.reserveSize / 8 {
            guard let socket = try? listener.accept() else { return }
            serve(socket)
        }
    }

    private func serve(_ socket: UnixConnection) {
        lastConnection += 1
        let id: Int = lastConnection
        let registration: LoopRegistration? = try? loop.register(socket.descriptor) {
            [weak self] readiness in
            self?.assumeIsolated { $0.handle(id, readiness) }
        }
        // Without one, the socket closes as it goes out of scope.
        guard let registration else { return }
        connections[id] = ControlConnection(
            socket: socket,
            registration: registration,
            loop: loop,
            client: daemon.connect(Link(server: self, id: id), isOwner: socket.isOwner)
        ) { bytes in
            self.loop.execute { self.assumeIsolated { $0.use(id) { $0.didEncode(bytes) } } }
        }
        guard let displaced = quota.add(id) else { return }
        connections[displaced]?.send(.failure(RequestTag(id: .none), quota.refusal))
        close(displaced)
    }

    private func handle(_ id: Int, _ readiness: MeshNet.Readiness) {
        guard let connection = connections[id] else { return }
        if readiness.isWritable { connection.flush() }
        if readiness.isReadable || readiness.isClosed {
            receive(on: id, expectsEnd: readiness.isClosed)
        }
        closeIfOver(id)
    }

    private func receive(on id: Int, expectsEnd: Bool = true) {
        connections[id]?.receive(expectsEnd: expectsEnd) {
            quota.allows($0, on: id) ? nil : quota.refusal
        }
    }

    /// Runs `body` on a connection that is still open, and closes it if that broke it.
    private func use(_ id: Int, _ body: (ControlConnection) -> Void) {
        guard let connection = connections[id] else { return }
        let wasOver: Bool = connection.isOver
        body(connection)
        guard connection.isOver, !wasOver else { return }
        // A client that has gone may have left acknowledgments in the socket.
        Task {
            receive(on: id)
            closeIfOver(id)
        }
    }

    /// Closes a connection that is over, once the requests that it sent before have begun.
    private func closeIfOver(_ id: Int) {
        guard let connection = connections[id], connection.isOver else { return }
        if connection.isSettled { close(id) } else { connection.stopPolling() }
    }

    private func close(_ id: Int) {
        guard let connection = connections.removeValue(forKey: id) else { return }
        quota.remove(id)
        connection.close()
    }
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
