package import MeshConsensus
package import MeshCrypto
package import MeshEngine
package import MeshMessaging
package import MeshSession
package import MeshWire

/// The product's engine on a simulated node.
///
/// With `World` the second caller of the engine; all keys and all chance come from the seed.
package final class EngineProcess: MeshProcess {
    package typealias Command = MeshEngine.Command
    package typealias Event = MeshEngine.Event

    /// This process.
    package var process: ProcessID { engine.process }

    /// The application, in runs that have one.
    var client: SimulatedClient?
    package private(set) var transfers: Int = 0
    /// Excused steps that are taken a round trip after their datagram was sent.
    private var awaitedAcknowledgments: Int {
        get { client?.records.awaitedAcknowledgments[process.nodeID] ?? 0 }
        set { client?.records.awaitedAcknowledgments[process.nodeID] = newValue }
    }

    private var engine: Engine
    private let life: Life
    private let disk: SimulatedDisk?
    private var hangs: HangDetection = HangDetection()

    /// Seconds since 1970 at the world's beginning; any recent time would do.
    private static let unixOrigin: Int64 = 1_800_000_000

    /// The engine of `life`; its identity is that of the node, whatever the incarnation.
    ///
    /// `isOpen` says whether the secret of a room that it creates admits any key.
    package init(
        life: Life,
        seed: UInt64,
        port: UInt16,
        clock: VirtualClock,
        disk: SimulatedDisk? = nil,
        isOpen: Bool = true,
        isServer: Bool = false,
        verifier: any SignatureVerifier = Ed25519Verifier(),
        retention: RetentionLimits = .standard,
        now: Instant
    ) {
        (self.life, self.disk) = (life, disk)
        let generator = SeededGenerator(seed: seed)
        var node = generator.stream("identity", UInt64(life.node))
        var own = generator.stream(
            "process",
            UInt64(life.node) << 32 | UInt64(life.incarnation)
        )
        var identitySecrets = SeededSecrets(seed: node.next())
        var configuration = EngineConfiguration(
            displayName: "n\(life.node)",
            incarnation: own.next(),
            seed: own.next(),
            hardwareAES: false,
            dataPort: port
        )
        configuration.unixOrigin = Self.unixOrigin - clock.offset.components.seconds
        configuration.createsOpenRooms = isOpen
        configuration.isServer = isServer
        configuration.verifier = verifier
        configuration.retention = retention
        if disk != nil { configuration.kind = .durable(store: 0) }
        engine = Engine(
            configuration: configuration,
            identity: Identity(from: &identitySecrets),
            secrets: SeededSecrets(seed: own.next()),
            now: now
        )
    }

    package func handle(datagram: RawSpan, from sender: SocketAddress, now: Instant) {
        handle(datagram: datagram, on: NetworkPath(sender), now: now)
    }

    package func handle(datagram: RawSpan, on path: NetworkPath, now: Instant) {
        if spendAllowance(bytes: datagram.byteCount) {
            transfers += 2
        } else if awaitedAcknowledgments > 0 {
            awaitedAcknowledgments -= 1
            transfers += 1
        }
        engine.handle(.datagram(datagram, from: path.remote, to: path.local), now: now)
    }

    package static func networkChanged(own: [SocketAddress], lost: [SocketAddress]) -> Command? {
        .networkChanged(own: own, lost: lost)
    }

    package static func portUnreachable(_ address: SocketAddress, quote: [UInt8]) -> Command? {
        .portUnreachable(address, quote: quote)
    }

    package func handleTimer(now: Instant) {
        engine.handle(.timer, now: now)
    }

    package func handle(command: Command, now: Instant) {
        engine.handle(.command(command), now: now)
    }

    package func poll(
        now: Instant,
        into batch: inout DatagramBatch,
        events: inout [Event]
    ) -> Instant? {
        var deadline: Instant?
        var commands: [Command] = []
        while let (id, outcome) = disk?.finish(now: now) {
            hangs.noteEnd(ofWrite: id)
            commands.append(.stored(id, outcome))
        }
        repeat {
            for command in commands { handle(command: command, now: now) }
            deadline = engine.poll(now: now, into: &batch)
            var emitted: [Event] = engine.events.removeAll()
            deadline = earliest(deadline, client?.poll(&emitted, of: engine, now: now))
            for case .store(let write) in emitted {
                let voters: Int = engine.inspectConsensus { $0.view?.voters.count ?? 0 } ?? 0
                disk?.begin(write, head: head.index, isReplicated: voters >= 3, now: now)
                hangs.noteStart(ofWrite: write.id, storageStatus, now: now)
            }
            emitted.drain(into: &events)
            commands = client?.calls.takeCommands() ?? []
        } while !commands.isEmpty
        if client != nil {
            let sent: Int = batch.entries.count { spendAllowance(bytes: $0.byteCount) }
            transfers += sent
            awaitedAcknowledgments += sent
        }
        if disk?.deadline != nil { checkForHang(now: now) }
        return earliest(deadline, disk?.deadline)
    }

    private var storageStatus: HangDetection.Status? {
        engine.inspectConsensus {
            $0.role == .left ? nil : .init(isHalted: $0.isHalted, pauses: $0.statistics.pauses)
        } ?? nil
    }

    private func checkForHang(now: Instant) {
        do throws(Violation) {
            try hangs.check(life, storageStatus, now: now)
        } catch {
            if let records = client?.records { records.violation = records.violation ?? error }
        }
    }

    /// Excuses a full datagram's step and its acknowledgment's, while large payloads justify them.
    private func spendAllowance(bytes: Int) -> Bool {
        guard bytes >= 1000, let records = client?.records, records.transferAllowance > 0 else {
            return false
        }
        records.transferAllowance -= 2
        return true
    }

    package var marks: ConsensusMarks? { engine.inspectConsensus { $0.marks } }

    /// Lets `body` look at the room's consensus; `nil` outside every room.
    func inspect<Seen>(_ body: (borrowing Consensus<RoomState>) -> Seen) -> Seen? {
        engine.inspectConsensus(body)
    }

    package var required: [PrimaryConfiguration]? {
        engine.inspectConsensus { $0.view == nil ? nil : $0.required } ?? nil
    }

    /// The room's state as this node has applied it.
    package var room: RoomState? { engine.room }

    var roster: Roster? { engine.roster }

    var isServer: Bool { engine.configuration.isServer && process.isDurable }

    var exitCause: ExitCause { engine.exitCause }

    /// The node's state in figures.
    package var status: EngineStatus { engine.status }

    package func pendingMove(in session: SessionID) -> Proposal? {
        engine.messaging.pendingMove(in: session)
    }

    package var attachmentBytes: Int { engine.attachments.receivedBytes }

    package func observation(of life: Life, hashingState: Bool) -> Observation? {
        engine.inspectConsensus {
            var seen: Observation = Observation(
                $0,
                tag: process.tag,
                life: life,
                hashingState: hashingState
            )
            (seen.voter, seen.isStale) = (process.voter, $0.isStale)
            return seen
        }
    }
}
