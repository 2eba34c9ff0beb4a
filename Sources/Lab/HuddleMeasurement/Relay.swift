package import MeshFaults
package import MeshNet
package import MeshWire

/// Forwards the datagrams of any UDP program to one server, through the fault rules.
///
/// Each client gets its own socket towards the server, so that replies find their way back.
package actor Relay {
    private struct Client {
        let socket: UDPSocket
        let registration: LoopRegistration
        var lastHeard: Instant
    }

    /// Beyond this number, the client that has been silent longest is forgotten.
    private static let clientLimit: Int = 256

    /// The datagrams that passed the rules, but that the kernel did not take or that had no socket.
    package private(set) var unsentCount: Int = 0
    /// A route's local address is that of its client.
    private var emulator: NetworkEmulator
    private let loop: EventLoop
    private let listener: UDPSocket
    private let server: SocketAddress
    private var clients: [SocketAddress: Client] = [:]
    private var received: ReceiveBatch = ReceiveBatch()
    private var timer: LoopTimer?

    package nonisolated var unownedExecutor: UnownedSerialExecutor {
        unsafe loop.asUnownedSerialExecutor()
    }

    /// Binds the relay; the rules' outgoing direction is the one towards the server.
    package init(
        listen: SocketAddress,
        server: SocketAddress,
        rules: FaultRules
    ) throws(SystemError) {
        loop = try EventLoop(name: "huddle-relay")
        listener = try UDPSocket(bind: listen)
        self.server = server
        emulator = NetworkEmulator(rules)
    }

    package var rules: FaultRules { emulator.rules }

    package func start() throws(SystemError) {
        timer = loop.makeTimer { [weak self] in self?.assumeIsolated { $0.forward([]) } }
        _ = try loop.register(listener.descriptor) { [weak self] _ in
            self?.assumeIsolated { $0.receive(for: nil) }
        }
    }

    /// Reads the listening socket, or the socket of one client.
    private func receive(for client: SocketAddress?) {
        let socket: UDPSocket? = client.map { clients[$0]?.socket } ?? listener
        socket?.receive(into: &received)
        let now: Instant = loop.now
        var passed: [NetworkEmulator.Datagram] = []
        received.forEach { bytes, sender in
            guard client == nil || sender == server else { return }
            let route: NetworkEmulator.Route = .init(
                client == nil ? .outgoing : .incoming,
                address: server,
                local: client ?? sender
            )
            if NetworkEmulator.passesAtOnce(emulator.submit(bytes, on: route, now: now)) {
                passed.append((route, bytes.copied))
            }
        }
        received.removeAll()
        forward(passed)
    }

    /// Returns whether the client has a socket, after opening one if necessary.
    private func admit(_ address: SocketAddress, now: Instant) -> Bool {
        clients[address]?.lastHeard = now
        guard clients[address] == nil else { return true }
        if clients.count >= Self.clientLimit,
            let oldest = clients.min(by: { $0.value.lastHeard < $1.value.lastHeard })
        {
            loop.remove(oldest.value.registration)
            clients[oldest.key] = nil
        }
        guard let socket = try? UDPSocket(bind: .any(server.isIPv4 ? .ipv4 : .ipv6)),
            let registration = try? loop.register(
                socket.descriptor,
                handler: { [weak self] _ in self?.assumeIsolated { $0.receive(for: address) } }
            )
        else { return false }
        clients[address] = Client(socket: socket, registration: registration, lastHeard: now)
        return true
    }

    /// Sends the delayed datagrams that are due, and then those that have just passed.
    private func forward(_ passed: [NetworkEmulator.Datagram]) {
        var due: [NetworkEmulator.Datagram] = []
        while let datagram = emulator.popDue(now: loop.now) { due.append(datagram) }
        var (request, replies): (DatagramBatch, DatagramBatch) = (DatagramBatch(), DatagramBatch())
        for (route, bytes) in due + passed {
            guard let client = route.local else { continue }
            if route.direction == .incoming {
                replies.append(bytes, to: .address(client))
            } else if admit(client, now: loop.now) {
                request.append(bytes, to: .address(server))
                if let socket = clients[client]?.socket { send(request, on: socket) }
                request.removeAll()
            } else {
                unsentCount += 1
            }
        }
        send(replies, on: listener)
        if let timer { loop.arm(timer, at: emulator.deadline) }
    }

    private func send(_ batch: DatagramBatch, on socket: UDPSocket) {
        let before: Int = socket.statistics.sent
        socket.send(batch)
        unsentCount += batch.entries.count - (socket.statistics.sent - before)
    }
}
