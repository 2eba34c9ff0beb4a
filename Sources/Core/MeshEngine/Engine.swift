package import MeshMessaging
package import MeshConsensus
package import MeshCrypto
package import MeshSession
import MeshTransport
package import MeshWire

/// One node's protocol: bytes, time and commands in; bytes, deadline and events out.
///
/// The run loop, numbered alike here and in `SimulatedNode.swift`:
/// 1. wait for readiness, the deadline or a command;
/// 2. read the clock once;
/// 3. ``handle(_:now:)`` each input of the batch; ``finishInputs(now:)`` makes their events available at once;
/// 4. ``poll(now:into:)`` once: it drains everything and answers with the next deadline;
/// 5. send the batch, take the ``events``, arm the deadline, go to 1.
///
/// Nothing is handled between 4 and 5. The engine has no clock, no socket and no chance of its own:
/// the same inputs at the same instants give the same bytes. It composes ``Endpoint`` (connections),
/// ``Consensus`` over ``RoomState``, ``Discovery``, ``/MeshMessaging/Messaging`` and ``Attachments``.
///
/// ```
/// datagram → Discovery.receive | Endpoint.receive → Connection → control → Consensus → RoomState
///                                                              → message → Messaging → event
/// command  → Consensus.submit | Messaging.handle → Connection → Endpoint.poll → datagram
/// ```
package struct Engine: ~Copyable {
    package internal(set) var configuration: EngineConfiguration
    /// This life of the node; whoever enters a room after another one does so as a new process.
    package var process: ProcessID { endpoint.process }

    let identity: Identity
    var secrets: any SecretSource
    var generator: SeededGenerator
    var endpoint: Endpoint
    var consensus: Consensus<RoomState>?
    var membership = Membership.none
    /// The keys that belong to the room; `nil` outside one, and until a guest has received it.
    package internal(set) var roster: Roster?
    var rosterExchange: RosterExchange = RosterExchange()
    var voidCertificates: VoidCertificates = VoidCertificates()
    /// The slots of the invitations that admit this node's programs.
    var programSlots: Set<UInt8> = []
    var dismissal: Dismissal?
    /// The member that has asked this node to leave for good.
    package internal(set) var dismissedBy: NodeID?
    /// Whether no member has confirmed this node's last departure from a room.
    package internal(set) var hasLeftUnconfirmed: Bool = false
    /// Whether this node was invited to a room that it has stored.
    var isReturning: Bool = false
    /// Whether all long-term secrets so far could be locked in memory.
    var isLocked: Bool
    var discovery: Discovery
    var mismatches = VersionMismatches()
    var levels: LevelTracker = LevelTracker()
    var replacedAt: Instant?
    var contacts = Contacts()
    var directory: Directory = Directory()
    package let messaging: Messaging
    package let attachments: Attachments
    private(set) var deferred: DeferredCommands = DeferredCommands()
    var operations = Operations()
    /// Whether this life was in a room: that takes nobody back who left it.
    var wasInRoom = false
    var upkeep = Upkeep()
    var leases: Leases = Leases()
    private var prober: LinkProber = LinkProber()
    var playback: PlaybackDuties
    /// What the application knows of the room.
    var observer = RoomObserver(seen: .empty)
    /// The nodes with a live pair, sorted by identity.
    var links: [Link] = []
    /// The arrival of the newest packet that consensus was told of.
    private var newestHeard: Instant = .distantPast
    /// What the driver has to pass on; it has no limit, so take all after each poll.
    package let events: EngineEvents = EngineEvents()
    private var consensusOutput = ConsensusOutput()
    /// Whether anything but traffic has happened since the last maintenance.
    ///
    /// Membership, discovery, dialing and playback are polled only then, or at their deadline.
    var needsMaintenance: Bool = true
    private var maintenanceDeadline: Instant?

    /// An engine in no room.
    package init(
        configuration: EngineConfiguration,
        identity: Identity,
        secrets: any SecretSource,
        now: Instant
    ) {
        let generator = SeededGenerator(seed: configuration.seed)
        var secrets = secrets
        self.configuration = configuration
        self.identity = identity
        isLocked = configuration.locksSecrets
        self.generator = generator.stream("engine")
        var endpointStream = generator.stream("endpoint")
        self.configuration.endpoint.supportedLevel = configuration.features.level
        endpoint = Endpoint(
            configuration: self.configuration.endpoint,
            identity: identity,
            incarnation: configuration.incarnation(random: configuration.incarnation),
            secrets: secrets.fork(),
            hardwareAES: configuration.hardwareAES,
            seed: endpointStream.next(),
            now: now
        )
        discovery = Discovery(
            nodeID: identity.nodeID,
            port: configuration.dataPort,
            unixOrigin: configuration.unixOrigin,
            generator: generator.stream("discovery"),
            secrets: secrets.fork(),
            now: now
        )
        messaging = Messaging(
            events: events,
            retention: MessagingRetention(
                departedSenders: configuration.retention.departedSenders,
                droppedParticipants: configuration.retention.droppedParticipants
            )
        )
        attachments = Attachments(seed: configuration.seed)
        playback = PlaybackDuties(generator: generator.stream("clock"))
        self.secrets = secrets.fork()
        // A failure is reported with the first room's secrets.
        if isLocked { _ = identity.lockMemory() }
    }

    /// Step 3: takes one input.
    package mutating func handle(_ input: consuming Input, now: Instant) {
        switch consume input {
        case .datagram(let bytes, let source, let local):
            receive(bytes, from: source, to: local, now: now)
        case .timer:
            break  // `poll` runs every timer that is due
        case .command(.messaging(let command)):
            messaging.handle(command, endpoint: &endpoint, now: now)
        case .command(let command):
            if !deferred.hold(command, behind: messaging, now: now) { perform(command, now: now) }
        }
    }

    /// Step 3 for a send that nobody waits for, without a copy of the message.
    package mutating func post(
        _ message: inout OutboundMessage,
        _ unattended: consuming Unattended,
        now: Instant
    ) {
        messaging.post(&message, unattended, endpoint: &endpoint, now: now)
    }

    /// Ends step 3: turns the inputs so far into ``events``, before anything is built or sent.
    ///
    /// A reader on the driver's thread can then get its reply into the packets of this turn.
    package mutating func finishInputs(now: Instant) {
        receiveMessages(now: now)
        if endpoint.hasEvents { _ = settle(now: now) }
    }

    /// Step 4: runs what is due, drains every machine and answers with the next deadline.
    package mutating func poll(now: Instant, into batch: inout DatagramBatch) -> Instant? {
        endpoint.advance(to: now)
        if inspectConsensus({ $0.isDue(at: now) }) == true {
            tellHeard()
            consensus?.advance(to: now)
        }
        let isDue: Bool =
            exchange(&needsMaintenance, with: false) || maintenanceDeadline ?? .distantFuture <= now
        if isDue { maintain(now: now) }
        var deadline = settle(now: now)
        deadline = earliest(deadline, endpoint.poll(now: now, into: &batch))
        // Building packets can end sends; what follows from that is drained at once.
        if endpoint.hasEvents { deadline = earliest(deadline, settle(now: now)) }
        if isDue || needsMaintenance {
            maintenanceDeadline = finishMaintenance(now: now, into: &batch)
        }
        deadline = earliest(deadline, earliest(maintenanceDeadline, messaging.deadline))
        return earliest(deadline, earliest(attachments.deadline, deferred.deadline))
    }

    /// Sends what discovery has ready, and returns when maintenance is due again.
    private mutating func finishMaintenance(
        now: Instant,
        into batch: inout DatagramBatch
    ) -> Instant? {
        let announcement: Announcement = announcement
        discovery.poll(now: now, announcing: announcement, into: &batch)
        mismatches.poll(now: now, into: &batch)
        var deadline = earliest(mismatches.deadline, discovery.deadline(announcing: announcement))
        // Outside a room nobody is dialed, so nothing is due.
        if let due = contacts.deadline, membership.record != nil {
            deadline = earliest(deadline, due)
        }
        deadline = earliest(deadline, earliest(membership.deadline, dismissal?.deadline))
        deadline = earliest(deadline, earliest(upkeep.deadline, prober.deadline))
        deadline = earliest(deadline, leases.deadline)
        return earliest(deadline, earliest(playback.deadline, directory.deadline))
    }

    private mutating func maintain(now: Instant) {
        // While the node enters or leaves a room, each turn may bring it further.
        needsMaintenance = dismissal != nil || !membership.isMember
        advanceMembership(to: now)
        advanceDismissal(now: now)
        advanceUpkeep(to: now)
        supportNextLevel(now: now)
        raiseLevel(now: now)
        // At level 0, a move that this node cannot decide arrives without a change of the room.
        let mayHoldMove: Bool = configuration.declinesHosting && observer.seen.level == .base
        if mayHoldMove || leases.deadline ?? .distantFuture <= now { reviewLeases(now: now) }
        advancePlayback(to: now)
        dialContacts(now: now)
        if let peer = directory.advance(links: links, endpoint: &endpoint, now: now) {
            let digest: Digest = roster?.digest ?? .zero
            endpoint.sendControl(machine: .rosterDigest, digest.bytes, to: peer)
        }
        if prober.advance(links: links, endpoint: &endpoint, now: now) {
            messaging.roundTrip = links.reduce(.zero) {
                max($0, endpoint.roundTripTimeout(to: $1.process.nodeID) ?? .zero)
            }
        }
    }

    /// Tells consensus whom the endpoint heard: any authenticated packet is a heartbeat.
    ///
    /// It must know before its timers run, and before it takes a message that asks whom it hears.
    mutating func tellHeard() {
        endpoint.forEachPeer(heardSince: newestHeard) { node, heard in
            let index: Int = links.partitionPoint { !($0.process.nodeID < node) }
            guard index < links.count, links[index].process.nodeID == node,
                heard > links[index].heard
            else { return }
            (links[index].heard, newestHeard) = (heard, max(newestHeard, heard))
            let bytes: UInt64 = endpoint.bytesReceived(from: node)
            let isBulk: Bool = bytes &- exchange(&links[index].heardBytes, with: bytes) >= 1000
            let timeout: Duration? = endpoint.roundTripTimeout(to: node)
            consensus?.heard(links[index].process, timeout: timeout, isBulk: isBulk, now: heard)
        }
    }

    /// Passes events and messages between the machines until none has any left.
    ///
    /// Bounded: a machine that always had more would be a fault, and the timer comes back anyway.
    private mutating func settle(now: Instant) -> Instant? {
        var deadline: Instant?
        for _ in 0..<16 {
            receiveEndpointEvents(now: now)
            deadline = consensus?.poll(into: &consensusOutput)
            let hasOutput =
                !consensusOutput.messages.isEmpty || !consensusOutput.events.isEmpty
                || !consensusOutput.writes.isEmpty
            if hasOutput { takeConsensusOutput(now: now) }
            let hasCommands: Bool = pollSessions(now: now)
            guard endpoint.hasEvents || hasOutput || hasCommands else { break }
        }
        return deadline
    }

    /// Polls messaging and attachments, and returns whether that gave consensus new commands.
    private mutating func pollSessions(now: Instant) -> Bool {
        var hasCommands: Bool = false
        // Consensus applies some entries without an event.
        if messaging.isWaitingForState, let applied = consensus?.applied {
            messaging.advance(to: applied, hasChanges: false, now: now)
        }
        if let submissions = messaging.poll(endpoint: &endpoint, now: now) {
            for (request, command, session) in submissions {
                perform(.submit(request, command, session: session, level: .majority), now: now)
            }
            hasCommands = true
        }
        while let command = deferred.takeReady(behind: messaging, now: now) {
            perform(command, now: now)
            hasCommands = true
        }
        attachments.poll(endpoint: &endpoint, now: now, into: events)
        return hasCommands
    }

    private mutating func takeConsensusOutput(now: Instant) {
        let output = consensusOutput
        consensusOutput = ConsensusOutput()
        guard output.events.isEmpty || adoptLevel(now: now) else { return }
        for message in output.messages { submit(message, now: now) }
        for write in output.writes { store(write) }
        for event in output.events { receive(event, now: now) }
        guard !output.events.isEmpty else { return }
        needsMaintenance = true
        observeRoom(now: now)
        reviewLeases(now: now)
    }

    /// The room's replicated state as the application was told of it; `nil` outside every room.
    package var room: RoomState? { inspectConsensus { _ in observer.seen } }

    /// The same as this node has applied it, which only the observer need know.
    var appliedRoom: RoomState? { inspectConsensus { $0.machine } }

    /// The installed view.
    package var view: View? { inspectConsensus { $0.view } ?? nil }

    /// The pair with `nodeID`, if one is up.
    func link(_ nodeID: NodeID) -> Link? {
        let index: Int = links.partitionPoint { !($0.process.nodeID < nodeID) }
        return index < links.count && links[index].process.nodeID == nodeID ? links[index] : nil
    }
}

/// A node with a live pair.
struct Link: Sendable {
    var process: ProcessID
    let supportedLevel: FeatureLevel
    /// When consensus was last told that something came.
    var heard: Instant
    var heardBytes: UInt64 = 0
    /// Whether its beacons arrive.
    var isDiscovered: Bool = false
    /// How its beacons name it, once one has arrived.
    var reference: UInt64?
    var lane: ConsensusLane = ConsensusLane()
}
