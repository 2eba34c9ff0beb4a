import MeshMessaging
import MeshEngine
import MeshNet
import MeshWire
import Synchronization

// The run loop, in the numbers of `Engine.swift` and `SimulatedNode.swift`. `EventLoop` does (1) and
// (2); handlers that it calls within the turn, and the actor's own jobs, do (3); the handler of the
// turn's end does (4) and (5). Nothing is handled between (4) and its end.

extension Node {
    /// Opens the loop's registrations; from here on the node lives.
    func startDriving() throws(HuddleError) {
        do {
            for (index, socket) in socket.sockets.enumerated() {
                try watch(socket.descriptor) { $0.receiveData(from: index, into: &$0.received) }
            }
            for (index, receiver) in (discovery?.receivers ?? []).enumerated() {
                try watch(receiver.descriptor) { $0.receiveDiscovery(from: index) }
            }
            monitor = host == nil ? nil : try? InterfaceMonitor()
            if let monitor { try watch(monitor.descriptor) { $0.rescanInterfaces() } }
        } catch {
            throw HuddleError(.system, "cannot monitor the node's sockets: \(error)")
        }
        let deadline = timer { $0.deadlineCame() }
        let due = timer { $0.releaseDelayed() }
        let rescan = timer { $0.rescanInterfaces() }
        let readers = timer { $0.pollReaders() }
        let timeouts: LoopTimer = timer {
            $0.requests.expire(now: $0.loop.turnInstant)
            $0.loop.arm($0.timers[4], at: $0.requests.nextDeadline)
            $0.loop.spoke()
        }
        if configuration.capture != nil { socket.captured = [] }
        timers = [deadline, due, rescan, readers, timeouts]
        turnHandler = loop.addTurnHandler(loop.handler(for: self) { $0.endTurn() })
        loop.setExpressHandler(loop.handler(for: self) { $0.sendFromCaller() })
        if host != nil {
            announceAddresses(lost: [])
            rescanInterfaces()
        }
        endTurn()
    }

    /// Drops every registration and gives up whoever waits.
    func stopDriving() {
        for registration in registrations { loop.remove(registration) }
        for timer in timers { loop.remove(timer) }
        if let turnHandler { loop.remove(turnHandler) }
        registrations = []
        timers = []
        turnHandler = nil
        abandonAll()
    }

    // (3) Inputs of the turn.

    /// Hands the datagrams that wait at a data socket to the engine, at most four batches a turn.
    private func receiveData(from index: Int, into batch: inout ReceiveBatch) {
        for _ in 0..<4 {
            socket.sockets[index].receive(into: &batch)
            // A socket that is readable without datagrams has errors.
            guard !batch.isEmpty else { return receiveErrors(from: index) }
            handleReceived(&batch, isDiscovery: false)
            guard batch.isFull else { return }
        }
    }

    private func receiveErrors(from index: Int) {
        for (address, quote) in socket.sockets[index].takeRefusals() {
            handle(.portUnreachable(address, quote: quote))
        }
    }

    private func receiveDiscovery(from index: Int) {
        guard let discovery else { return }
        discovery.receive(from: index, into: &received, now: loop.turnInstant)
        handleReceived(&received, isDiscovery: true)
    }

    /// The batch is `inout` only so that it is not copied.
    private func handleReceived(_ batch: inout ReceiveBatch, isDiscovery: Bool) {
        guard !batch.isEmpty else { return }
        loop.advance(to: batch.instant)
        let now = loop.turnInstant
        for datagram in batch.datagrams where host?.accepts(interface: datagram.interface) != false
        {
            let path: NetworkPath = NetworkPath(datagram.from, from: datagram.to)
            take(batch.bytes(of: datagram), on: path, isDiscovery: isDiscovery, now: now)
        }
        // Readers on this thread answer within the turn, and those of others begin sooner.
        engine.finishInputs(now: now)
        deliverEvents()
    }

    /// Passes a datagram through the fault rules to the engine.
    func take(_ bytes: RawSpan, on path: NetworkPath, isDiscovery: Bool, now: Instant) {
        isDirty = true
        if socket.isImpaired {
            let node: NodeID? = engine.sender(of: bytes) ?? owner(of: path.remote)
            let passes: Bool = socket.admit(
                bytes,
                on: path,
                node: node,
                isDiscovery: isDiscovery,
                now: now
            )
            reportCaptured()
            guard passes else { return }
        }
        engine.receive(bytes, from: path.remote, to: path.local, now: now)
    }

    private func deadlineCame() {
        isDirty = true
        engine.handle(.timer, now: loop.turnInstant)
    }

    /// Hands a command of the application to the engine.
    func handle(_ command: MeshEngine.Command) {
        takeSends()
        isDirty = true
        engine.handle(.command(command), now: loop.turnInstant)
    }

    // (4) Drain, (5) send, hand out, arm.

    /// Reports to the engine what readers have consumed.
    func pollReaders(all: Bool = false) {
        guard !timers.isEmpty,
            let reports = registry.scheduler.poll(now: loop.turnInstant, all: all)
        else { return }
        for report in reports { handle(.messaging(.report(report))) }
        loop.arm(timers[3], at: registry.scheduler.deadline)
    }

    func endTurn() {
        takeSends()
        if readers.isRaised.load(ordering: .relaxed) { pollReaders() }
        // Handing out events can make a command.
        for _ in 0..<4 where isDirty { drain() }
        if isDirty { loop.arm(timers[0], at: loop.turnInstant) }
    }

    /// Sends the queued messages on a sender's thread, and leaves the resulting events to the node's.
    private func sendFromCaller() {
        guard !timers.isEmpty else { return }
        takeSends()
        transmit()
        guard !engine.events.isEmpty else { return }
        isDirty = true
        loop.wake()
    }

    private func drain() {
        transmit()
        deliverEvents()
    }

    private func transmit() {
        isDirty = false
        let now: Instant = loop.turnInstant
        let deadline: Instant? = engine.poll(now: now, into: &outgoing)
        if !outgoing.isEmpty { send(&outgoing, now: now) }
        sends.refund(engine.messaging.takeAllowance())
        loop.arm(timers[0], at: deadline)
        if let delayed = socket.deadline { loop.arm(timers[1], at: delayed) }
    }

    /// Sends and empties a batch.
    private func send(_ batch: inout DatagramBatch, now: Instant) {
        if socket.isImpaired {
            socket.send(batch, now: now, owner: owner)
            reportCaptured()
        } else {
            socket.send(batch)
        }
        if batch.hasDiscovery { discovery?.send(batch, now: now) }
        batch.removeAll()
    }

    /// Decrypts the captured packets while their keys still exist, and passes them on.
    private func reportCaptured() {
        guard let packets = socket.captured else { return }
        socket.captured = []
        for var packet in packets {
            packet.decrypt(with: engine)
            configuration.capture?(packet)
        }
    }

    private func deliverEvents() {
        guard !engine.events.isEmpty else { return }
        deliver(engine.events)
        loop.spoke()
    }

    private func releaseDelayed() {
        for (address, local, bytes, _) in socket.releaseDue(now: loop.turnInstant) {
            isDirty = true
            engine.handle(.datagram(bytes.raw, from: address, to: local), now: loop.turnInstant)
        }
        loop.arm(timers[1], at: socket.deadline)
    }

    /// Follows interfaces that come and go.
    private func rescanInterfaces() {
        monitor?.drain()
        discovery?.rescan()
        if let lost = host?.rescan() { announceAddresses(lost: lost) }
        if monitor == nil { loop.arm(timers[2], at: loop.turnInstant + .seconds(3)) }
    }

    private func announceAddresses(lost: [SocketAddress]) {
        let own: [SocketAddress]? =
            configuration.advertisesAddresses ? host?.advertised(port: port) : nil
        handle(.networkChanged(own: own ?? [], lost: lost))
    }

    private func watch(
        _ descriptor: Int32,
        _ body: @escaping @Sendable (isolated Node) -> Void
    ) throws(SystemError) {
        let call: @Sendable () -> Void = loop.handler(for: self, body)
        registrations.append(try loop.register(descriptor) { _ in call() })
    }

    private func timer(_ body: @escaping @Sendable (isolated Node) -> Void) -> LoopTimer {
        loop.makeTimer(loop.handler(for: self, body))
    }

    /// Returns the node that is connected at `address`, or else one that was.
    private func owner(of address: SocketAddress) -> NodeID? {
        engine.node(at: address) ?? addresses.first { $0.value.contains(address) }?.key
    }
}
