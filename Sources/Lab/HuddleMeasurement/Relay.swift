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

    package private(set) var rules: FaultRules
    private let loop: EventLoop
    private let listener: UDPSocket
    private let server: SocketAddress
    private var clients: [SocketAddress: Client] = [:]
    private var received: ReceiveBatch = ReceiveBatch()
    /// The delayed datagrams of each direction, by the address of their client.
    private var requests: HeldDatagrams = HeldDatagrams()
    private var replies: HeldDatagrams = HeldDatagrams()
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
        self.rules = rules
    }

    package func start() throws(SystemError) {
        timer = loop.makeTimer { [weak self] in self?.assumeIsolated { $0.flush() } }
        _ = try loop.register(listener.descriptor) { [weak self] _ in
            self?.assumeIsolated { $0.receive(for: nil) }
        }
    }

    /// Reads the listening socket, or the socket of one client.
    private func receive(for client: SocketAddress?) {
        let socket: UDPSocket? = client.map { clients[$0]?.socket } ?? listener
        socket?.receive(into: &received)
        let now: Instant = loop.now
        received.forEach { bytes, sender in
            guard client == nil ? admit(sender, now: now) : sender == server else { return }
            let deliveries: [Delivery] =
                rules.judge(
                    byteCount: bytes.byteCount,
                    direction: client == nil ? .outgoing : .incoming,
                    address: server,
                    node: nil,
                    now: now
                ) ?? [Delivery(delay: .zero)]
            if let client {
                replies.hold(bytes.copied, address: client, deliveries: deliveries, now: now)
            } else {
                requests.hold(bytes.copied, address: sender, deliveries: deliveries, now: now)
            }
        }
        received.removeAll()
        flush()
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

    private func flush() {
        var batch: DatagramBatch = DatagramBatch()
        while let (client, _, bytes, _) = requests.popDue(now: loop.now) {
            batch.append(bytes, to: .address(server))
            clients[client]?.socket.send(batch)
            batch.removeAll()
        }
        while let (client, _, bytes, _) = replies.popDue(now: loop.now) {
            batch.append(bytes, to: .address(client))
        }
        listener.send(batch)
        if let timer { loop.arm(timer, at: earliest(requests.deadline, replies.deadline)) }
    }
}
