import MeshCrypto
import MeshEngine
import MeshFaults
import MeshMessaging
import MeshNet
import MeshTransport
import MeshWire

/// Connects a node's engine to its sockets and timers; nothing else changes the engine.
///
/// It never calls the node, which takes the engine's events after each step. It is a struct so that
/// the packet path reaches the engine without a reference count.
struct NodeDriver: ~Copyable {
    enum Timer: Int, CaseIterable {
        case engine, delayedPackets, interfaces, readers, requests
    }

    /// A descriptor that can become readable.
    enum Source {
        case data(socket: Int)
        case discovery(socket: Int)
        case interfaces
    }

    typealias Handler = @Sendable () -> Void

    private(set) var engine: Engine
    private(set) var network: NodeNetwork
    /// Whether the engine has had an input since it was last polled.
    private(set) var isDirty: Bool = true
    /// Raised when readers have something to report.
    let readers: ReadScheduler.Signal

    private let loop: EventLoop
    private var secrets: any SecretSource
    private var received: ReceiveBatch
    private var outgoing: DatagramBatch = DatagramBatch()
    private var requests: RequestTable = RequestTable()
    private var takenSends: Ring<Submission> = Ring()
    private var monitor: InterfaceMonitor?
    private var registrations: [LoopRegistration] = []
    private var timers: [LoopTimer] = []
    private var turnHandler: LoopTurnHandler?

    init(parts: consuming NodeParts, readers: ReadScheduler.Signal) {
        network = NodeNetwork(
            socket: parts.socket,
            discovery: parts.discovery,
            host: parts.host,
            capture: parts.configuration.capture
        )
        self.readers = readers
        loop = parts.loop
        secrets = parts.secrets
        received = ReceiveBatch(isUsable: !parts.socket.sockets.isEmpty)
        engine = parts.engine
    }

    // MARK: Starting and stopping

    var isRunning: Bool { !timers.isEmpty }

    /// Registers the descriptors and the timers with the loop, each with the handler that is made for it.
    mutating func start(
        sources: (Source) -> Handler,
        timers handler: (Timer) -> Handler,
        endOfTurn: @escaping Handler
    ) throws(SystemError) {
        monitor = network.host == nil ? nil : try? InterfaceMonitor()
        var watched: [(descriptor: Int32, source: Source)] = []
        for (index, socket) in network.socket.sockets.enumerated() {
            watched.append((socket.descriptor, .data(socket: index)))
        }
        for (index, socket) in (network.discovery?.receivers ?? []).enumerated() {
            watched.append((socket.descriptor, .discovery(socket: index)))
        }
        if let monitor { watched.append((monitor.descriptor, .interfaces)) }
        for (descriptor, source) in watched {
            let call: Handler = sources(source)
            registrations.append(try loop.register(descriptor) { _ in call() })
        }
        for timer in Timer.allCases { timers.append(loop.makeTimer(handler(timer))) }
        turnHandler = loop.addTurnHandler(endOfTurn)
    }

    mutating func stop() {
        for registration in registrations { loop.remove(registration) }
        for timer in timers { loop.remove(timer) }
        if let turnHandler { loop.remove(turnHandler) }
        (registrations, timers, turnHandler) = ([], [], nil)
    }

    func arm(_ timer: Timer, at deadline: Instant?) {
        loop.arm(timers[timer.rawValue], at: deadline)
    }

    // MARK: Inputs

    /// Whether the last read may have left datagrams in its socket.
    var isBatchFull: Bool { received.isFull }

    /// Passes one batch from a data socket to the engine; returns `false` if there was none.
    mutating func receiveData(from socket: Int) -> Bool {
        network.socket.sockets[socket].receive(into: &received)
        return handleReceived(isDiscovery: false)
    }

    /// The same for a discovery socket.
    mutating func receiveDiscovery(from socket: Int) -> Bool {
        guard let discovery = network.discovery else { return false }
        discovery.receive(from: socket, into: &received, now: loop.turnInstant)
        return handleReceived(isDiscovery: true)
    }

    /// Passes on a datagram from a simulated network.
    mutating func receive(_ bytes: RawSpan, from sender: SocketAddress) {
        isDirty = true
        let path: NetworkPath = NetworkPath(sender)
        network.receive(bytes, on: path, isDiscovery: false, into: &engine, now: loop.turnInstant)
    }

    private mutating func handleReceived(isDiscovery: Bool) -> Bool {
        guard !received.isEmpty else { return false }
        loop.advance(to: received.instant)
        let now: Instant = loop.turnInstant
        isDirty = true
        network.receive(&received, isDiscovery: isDiscovery, into: &engine, now: now)
        // Readers on this thread answer within the turn, and those of others begin sooner.
        engine.finishInputs(now: now)
        return true
    }

    /// Passes on the packets whose injected delay is over.
    mutating func releaseDelayedPackets() {
        for (route, bytes) in network.socket.releaseDue(now: loop.turnInstant) {
            isDirty = true
            engine.handle(
                .datagram(bytes.raw, from: route.address, to: route.local),
                now: loop.turnInstant
            )
        }
        arm(.delayedPackets, at: network.socket.deadline)
    }

    /// Returns the addresses that this machine has lost, or `nil` if its interfaces are unchanged.
    mutating func rescanInterfaces() -> [SocketAddress]? {
        monitor?.drain()
        if monitor == nil { arm(.interfaces, at: loop.turnInstant + .seconds(3)) }
        return network.rescan()
    }

    mutating func handleDeadline() {
        isDirty = true
        engine.handle(.timer, now: loop.turnInstant)
    }

    mutating func handle(_ command: MeshEngine.Command) {
        isDirty = true
        engine.handle(.command(command), now: loop.turnInstant)
    }

    @inline(__always)
    mutating func post(_ message: inout OutboundMessage, _ unattended: Unattended) {
        isDirty = true
        engine.post(&message, unattended, now: loop.turnInstant)
    }

    /// Passes the queued sends to the engine.
    mutating func takeSends(from sends: SendQueue) {
        sends.take(into: &takenSends)
        while !takenSends.isEmpty {
            let sink: FailureSink? =
                takenSends[0].message.channel.lane == .fast
                ? nil : takenSends[0].failures
            isDirty = true
            if takenSends[0].advance > 0 {
                let unattended = Unattended(allowance: takenSends[0].advance, observer: sink)
                engine.post(&takenSends[0].message, unattended, now: loop.turnInstant)
                takenSends.dropFirst()
                continue
            }
            // A submission holds many references, so it moves into its tracker without a copy.
            let request: RequestID = takenSends[0].task?.request ?? sends.takeRequest()
            let message: OutboundMessage = takenSends[0].message
            let tracker = SendTracker(takenSends.removeFirst(), failures: sink, queue: sends)
            requests.add(.send(tracker), for: request)
            engine.send(message, for: request, now: loop.turnInstant)
        }
    }

    // MARK: Outputs

    /// Polls the engine, sends its packets and arms its timer.
    mutating func transmit(refunding sends: SendQueue) {
        isDirty = false
        let now: Instant = loop.turnInstant
        let deadline: Instant? = engine.poll(now: now, into: &outgoing)
        if !outgoing.isEmpty { network.send(&outgoing, of: engine, now: now) }
        sends.refund(engine.messaging.takeAllowance())
        arm(.engine, at: deadline)
        if let delayed = network.socket.deadline { arm(.delayedPackets, at: delayed) }
    }

    /// Makes the loop run a turn for events that arose outside one.
    mutating func requestTurn() {
        isDirty = true
        loop.wake()
    }

    // MARK: Requests

    /// The numbers of commands and of sends that the application is waiting for.
    var requestCounts: (commands: Int, sends: Int) { requests.counts }

    func waiter(for request: RequestID) -> RequestTable.Waiter? { requests[request] }

    mutating func addWaiter(
        _ waiter: RequestTable.Waiter,
        for request: RequestID,
        timeout: Duration? = nil
    ) {
        requests.add(waiter, for: request)
        guard let timeout, isRunning else { return }
        requests.limit(request, to: loop.turnInstant + timeout)
        arm(.requests, at: requests.nextDeadline)
    }

    /// Passes an event to the request's waiter; `nil` ends the wait without an answer.
    mutating func answer(_ request: RequestID, with event: Event?) {
        requests.answer(request, with: event)
    }

    mutating func expireRequests() {
        requests.expire(now: loop.turnInstant)
        arm(.requests, at: requests.nextDeadline)
        loop.spoke()
    }

    mutating func abandonRequests() {
        requests.abandonAll()
        engine.messaging.abandon()
    }

    // MARK: The machine

    mutating func newIdentifier<Kind>() -> ShortIdentifier<Kind> { secrets.identifier() }

    mutating func note(_ address: SocketAddress, of node: NodeID) {
        network.note(address, of: node)
    }

    mutating func isNearby(_ node: NodeID) -> Bool { network.isNearby(node, now: loop.turnInstant) }
}
