import MeshEngine
import MeshMessaging
import MeshNet
import MeshWire
import Synchronization

/// The actor that keeps a ``DriverPort`` alive, and receives its events.
protocol DriverOwner: Actor {
    var driver: DriverPort { get }

    /// Handles the events that wait now; those that this causes wait for the next call.
    func deliver(_ events: EngineEvents)
}

/// The port of a running node, which drives the engine in the turns of its loop.
///
/// During a turn, the loop's handlers and the components pass inputs to the engine. At its end, the
/// port transmits, and delivers the engine's events to its owner. The loop holds that owner weakly.
final class DriverPort: EnginePort {
    /// Carries a value through the loop's queue; it is used only on the node's thread.
    fileprivate struct Confined<Value>: @unchecked Sendable {
        let value: Value
    }

    let sends: SendQueue
    let readers: ReadScheduler
    private(set) var driver: NodeDriver
    private(set) var isStopping: Bool = false
    private(set) var cancel: @Sendable (RequestID) -> Void = { _ in }

    private let loop: EventLoop
    private let advertisesAddresses: Bool
    private weak var owner: (any DriverOwner)?

    init(parts: consuming NodeParts) {
        loop = parts.loop
        advertisesAddresses = parts.configuration.advertisesAddresses
        sends = SendQueue(loop: loop)
        readers = ReadScheduler(loop: loop)
        driver = NodeDriver(parts: parts, readers: readers.signal)
    }

    // MARK: Starting and stopping

    /// Registers the sockets and the timers with the loop.
    func start<Owner: DriverOwner>(on owner: isolated Owner) throws(HuddleError) {
        assert(owner.driver === self && self.owner == nil)
        self.owner = owner
        cancel = { [weak weakOwner = owner as Owner] in weakOwner?.cancelLater($0) }
        let loop: EventLoop = loop
        do {
            try driver.start(
                sources: { Self.handler(for: $0, on: loop, owner) },
                timers: { Self.handler(for: $0, on: loop, owner) },
                endOfTurn: loop.handler(for: owner) { $0.driver.endTurn(for: $0) }
            )
        } catch {
            throw HuddleError(.system, "cannot monitor the node's sockets: \(error)")
        }
        loop.setExpressHandler(loop.handler(for: owner) { $0.driver.sendFromCaller() })
        if driver.network.host != nil {
            announceAddresses(lost: [])
            rescanInterfaces()
        }
        endTurn(for: owner)
    }

    func beginStopping() {
        isStopping = true
        sends.close()
    }

    func stop() -> [MessagingEvent] {
        assert(isStopping)
        driver.stop()
        flushSends()
        driver.abandonRequests()
        return driver.engine.events.removeAll().compactMap {
            if case .messaging(let event) = $0, case .undelivered = event { event } else { nil }
        }
    }

    private static func handler(
        for source: NodeDriver.Source,
        on loop: EventLoop,
        _ owner: some DriverOwner
    ) -> NodeDriver.Handler {
        switch source {
        case .data(let socket):
            loop.handler(for: owner) { $0.driver.receiveData(from: socket, for: $0) }
        case .discovery(let socket):
            loop.handler(for: owner) { $0.driver.receiveDiscovery(from: socket, for: $0) }
        case .interfaces: loop.handler(for: owner) { $0.driver.rescanInterfaces() }
        }
    }

    private static func handler(
        for timer: NodeDriver.Timer,
        on loop: EventLoop,
        _ owner: some DriverOwner
    ) -> NodeDriver.Handler {
        switch timer {
        case .engine: loop.handler(for: owner) { $0.driver.driver.handleDeadline() }
        case .delayedPackets: loop.handler(for: owner) { $0.driver.driver.releaseDelayedPackets() }
        case .interfaces: loop.handler(for: owner) { $0.driver.rescanInterfaces() }
        case .readers: loop.handler(for: owner) { $0.driver.pollReaders() }
        case .requests: loop.handler(for: owner) { $0.driver.driver.expireRequests() }
        }
    }

    // MARK: Commands

    func handle(_ command: MeshEngine.Command) {
        flushSends()
        driver.handle(command)
    }

    func submit(
        _ command: MeshEngine.Command,
        as request: RequestID,
        timeout: Duration?,
        waiter: RequestTable.Waiter
    ) {
        driver.addWaiter(waiter, for: request, timeout: timeout)
        handle(command)
        if !driver.isRunning { driver.answer(request, with: nil) }
    }

    func answer(_ request: RequestID, with event: Event?) { driver.answer(request, with: event) }

    func flushSends() { driver.takeSends(from: sends) }

    /// Passes a send to the engine ahead of the end of the turn; see ``DirectSender``.
    @inline(__always)
    func post(_ message: inout OutboundMessage, _ unattended: Unattended) {
        driver.post(&message, unattended)
    }

    fileprivate func cancel(_ request: RequestID, for owner: isolated some DriverOwner) {
        // Whether a send is withdrawn depends on whether the engine has accepted it.
        if driver.isRunning { endTurn(for: owner) }
        guard case .send(let tracker) = driver.waiter(for: request) else {
            return driver.answer(request, with: nil)
        }
        let (unconfirmed, hasLeft) = driver.engine.messaging.progress(of: request)
        if tracker.cancel(unconfirmed: unconfirmed, hasLeft: hasLeft) {
            handle(.messaging(.cancel(request)))
        }
    }

    // MARK: The clock and the thread

    var turnInstant: Instant { loop.turnInstant }
    var now: Instant { loop.now }

    func newIdentifier<Kind>() -> ShortIdentifier<Kind> { driver.newIdentifier() }

    func sleep(for duration: Duration) async { await loop.sleep(for: duration) }

    func spawn<Value: Sendable>(
        _ operation: @escaping (any EnginePort) async -> Value
    ) -> Task<Value, Never> {
        guard let owner else { preconditionFailure("components run only while their node lives") }
        return owner.spawn(Confined(value: operation))
    }

    func callback<Argument: Sendable>(
        _ body: @escaping (Argument) -> Void
    ) -> @Sendable (Argument) -> Void {
        let call: Confined<(Argument) -> Void> = Confined { [weak self] argument in
            // The owner's release on another thread would tear the components down meanwhile.
            guard let owner = self?.owner else { return }
            withExtendedLifetime(owner) { body(argument) }
        }
        return { [loop] argument in loop.execute { call.value(argument) } }
    }

    // MARK: Inputs

    /// Takes a datagram from a simulated network.
    func receive(_ datagram: RawSpan, from sender: SocketAddress) {
        if driver.isRunning { driver.receive(datagram, from: sender) }
    }

    /// Records the address at which a peer was met, for fault rules and for ``isNearby(_:)``.
    func note(_ address: SocketAddress, of node: NodeID) { driver.note(address, of: node) }

    func isNearby(_ node: NodeID) -> Bool { driver.isNearby(node) }

    /// Reports to the engine what readers have consumed.
    func pollReaders(all: Bool = false) {
        guard driver.isRunning, let reports = readers.poll(now: loop.turnInstant, all: all) else {
            return
        }
        for report in reports { handle(.messaging(.report(report))) }
        driver.arm(.readers, at: readers.deadline)
    }

    /// Reads at most four batches in a turn, so that one socket cannot starve the rest.
    private func receiveData(from socket: Int, for owner: isolated some DriverOwner) {
        for _ in 0..<4 {
            // A socket that is readable without datagrams has errors.
            guard driver.receiveData(from: socket) else { return receiveErrors(from: socket) }
            deliverEvents(to: owner)
            guard driver.isBatchFull else { return }
        }
    }

    private func receiveDiscovery(from socket: Int, for owner: isolated some DriverOwner) {
        if driver.receiveDiscovery(from: socket) { deliverEvents(to: owner) }
    }

    private func receiveErrors(from socket: Int) {
        for (address, quote) in driver.network.socket.sockets[socket].takeRefusals() {
            handle(.portUnreachable(address, quote: quote))
        }
    }

    private func rescanInterfaces() {
        if let lost = driver.rescanInterfaces() { announceAddresses(lost: lost) }
    }

    private func announceAddresses(lost: [SocketAddress]) {
        handle(.networkChanged(own: advertisesAddresses ? addresses : [], lost: lost))
    }

    // MARK: The end of a turn

    private func endTurn(for owner: isolated some DriverOwner) {
        flushSends()
        if driver.readers.isRaised.load(ordering: .relaxed) { pollReaders() }
        // Delivering events can cause further commands.
        for _ in 0..<4 where driver.isDirty {
            driver.transmit(refunding: sends)
            deliverEvents(to: owner)
        }
        if driver.isDirty { driver.arm(.engine, at: loop.turnInstant) }
    }

    /// Sends the queued messages on a sender's thread, and leaves the resulting events to the node's.
    private func sendFromCaller() {
        guard driver.isRunning else { return }
        flushSends()
        driver.transmit(refunding: sends)
        if !driver.engine.events.isEmpty { driver.requestTurn() }
    }

    private func deliverEvents(to owner: isolated some DriverOwner) {
        let events: EngineEvents = driver.engine.events
        guard !events.isEmpty else { return }
        owner.deliver(events)
        loop.spoke()
    }
}

extension DriverOwner {
    /// Ends the wait for a request, or withdraws a send, from any thread.
    nonisolated func cancelLater(_ request: RequestID) { Task { await cancel(request) } }

    private func cancel(_ request: RequestID) { driver.cancel(request, for: self) }

    fileprivate nonisolated func spawn<Value: Sendable>(
        _ operation: DriverPort.Confined<(any EnginePort) async -> Value>
    ) -> Task<Value, Never> {
        assumeIsolated { owner in
            Task {
                await operation.value(owner.driver)
            }
        }
    }
}
