import MeshEngine
import MeshMessaging
import MeshNet
import MeshWire
import Synchronization

// A turn of the loop: handlers and the actor's jobs pass inputs to the driver. At the end of the turn
// the driver transmits, and the node hands out the engine's events.

extension Node {
    /// Opens the loop's registrations; from here on the node lives.
    func startDriving() throws(HuddleError) {
        do {
            try driver.start(
                sources: handler(for:),
                timers: handler(for:),
                endOfTurn: loop.handler(for: self) { $0.endTurn() }
            )
        } catch {
            throw HuddleError(.system, "cannot monitor the node's sockets: \(error)")
        }
        loop.setExpressHandler(loop.handler(for: self) { $0.sendFromCaller() })
        if driver.network.host != nil {
            announceAddresses(lost: [])
            rescanInterfaces()
        }
        endTurn()
    }

    /// Drops every registration and gives up whoever waits.
    func stopDriving() {
        driver.stop()
        abandonAll()
    }

    private nonisolated func handler(for source: NodeDriver.Source) -> NodeDriver.Handler {
        switch source {
        case .data(let socket): loop.handler(for: self) { $0.receiveData(from: socket) }
        case .discovery(let socket):
            loop.handler(for: self) {
                if $0.driver.receiveDiscovery(from: socket) { $0.deliverEvents() }
            }
        case .interfaces: loop.handler(for: self) { $0.rescanInterfaces() }
        }
    }

    private nonisolated func handler(for timer: NodeDriver.Timer) -> NodeDriver.Handler {
        switch timer {
        case .engine: loop.handler(for: self) { $0.driver.handleDeadline() }
        case .delayedPackets: loop.handler(for: self) { $0.driver.releaseDelayedPackets() }
        case .interfaces: loop.handler(for: self) { $0.rescanInterfaces() }
        case .readers: loop.handler(for: self) { $0.pollReaders() }
        case .requests: loop.handler(for: self) { $0.driver.expireRequests() }
        }
    }

    // MARK: Inputs

    /// Hands the datagrams that wait at a data socket to the engine, at most four batches a turn.
    private func receiveData(from socket: Int) {
        for _ in 0..<4 {
            // A socket that is readable without datagrams has errors.
            guard driver.receiveData(from: socket) else { return receiveErrors(from: socket) }
            deliverEvents()
            guard driver.isBatchFull else { return }
        }
    }

    private func receiveErrors(from socket: Int) {
        for (address, quote) in driver.network.socket.sockets[socket].takeRefusals() {
            handle(.portUnreachable(address, quote: quote))
        }
    }

    /// Hands a command of the application to the engine, behind the messages sent before it.
    func handle(_ command: MeshEngine.Command) {
        takeSends()
        driver.handle(command)
    }

    func takeSends() { driver.takeSends(from: sends, sessions: registry) }

    /// Reports to the engine what readers have consumed.
    func pollReaders(all: Bool = false) {
        guard driver.isRunning,
            let reports = registry.scheduler.poll(now: loop.turnInstant, all: all)
        else { return }
        for report in reports { handle(.messaging(.report(report))) }
        driver.arm(.readers, at: registry.scheduler.deadline)
    }

    /// Follows interfaces that come and go.
    private func rescanInterfaces() {
        if let lost = driver.rescanInterfaces() { announceAddresses(lost: lost) }
    }

    private func announceAddresses(lost: [SocketAddress]) {
        let own: [SocketAddress]? =
            configuration.advertisesAddresses ? driver.network.host?.advertised(port: port) : nil
        handle(.networkChanged(own: own ?? [], lost: lost))
    }

    // MARK: The end of a turn

    func endTurn() {
        takeSends()
        if driver.readers.isRaised.load(ordering: .relaxed) { pollReaders() }
        // Handing out events can make a command.
        for _ in 0..<4 where driver.isDirty {
            driver.transmit(refunding: sends)
            deliverEvents()
        }
        if driver.isDirty { driver.arm(.engine, at: loop.turnInstant) }
    }

    /// Sends the queued messages on a sender's thread, and leaves the resulting events to the node's.
    private func sendFromCaller() {
        guard driver.isRunning else { return }
        takeSends()
        driver.transmit(refunding: sends)
        if !driver.engine.events.isEmpty { driver.requestTurn() }
    }

    private func deliverEvents() {
        let events: EngineEvents = driver.engine.events
        guard !events.isEmpty else { return }
        deliver(events)
        loop.spoke()
    }
}
