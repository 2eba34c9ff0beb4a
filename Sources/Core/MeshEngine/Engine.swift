package import MeshConsensus
package import MeshCrypto
package import MeshMessaging
package import MeshSession
import MeshTransport
package import MeshWire

/// One node's whole protocol, as a state machine without I/O.
///
/// Datagrams, commands and the time go in; datagrams, events and a deadline come out. The engine has no
/// clock, socket, disk or randomness of its own, so the same inputs at the same instants give the same
/// bytes. That lets a real node and the simulator run the same code, in the same loop:
///
/// 1. Wait for a datagram, a command or the deadline.
/// 2. Read the clock once.
/// 3. Pass each input to ``handle(_:now:)``.
/// 4. Call ``poll(now:into:)`` once.
/// 5. Send the batch, take the ``events``, and go to 1.
///
/// The rules are in the components; the engine only connects them:
///
/// ```
/// datagram ─▶ Discovery ─▶ Contacts or JoinSearch ─▶ dial
///          └▶ Endpoint ─┬▶ RosterKeeper              who may connect
///                       ├▶ RoomRuntime ─▶ event      consensus, and what follows the room's state
///                       ├▶ Messaging ───▶ event
///                       └▶ Attachments ─▶ event
/// command ──▶ RoomLifecycle, RoomRuntime, Messaging or Attachments ─▶ Endpoint ─▶ datagram
/// ```
///
/// `Engine+Inbound` follows the first path and `Engine+Outbound` the second. `Engine+Membership` opens
/// and closes rooms.
package struct Engine: ~Copyable {
    /// Bounds one ``settle(now:)``; what is left over comes with the next poll.
    private static let settleRounds: Int = 16
    /// The bytes between two reports that show a bulk transfer, which may delay a peer's answers.
    private static let bulkBytes: UInt64 = 1000

    package internal(set) var configuration: EngineConfiguration
    /// The queue has no limit, so take all events after each poll.
    package let events: EngineEvents = EngineEvents()

    // MARK: State that outlasts a room

    let identity: Identity
    var secrets: any SecretSource
    /// Whether all long-term secrets so far could be kept out of swap.
    var areSecretsLocked: Bool
    /// The source of randomness that need not be secret.
    var generator: SeededGenerator
    var lifecycle: RoomLifecycle

    var endpoint: Endpoint
    /// The connected nodes, sorted by key.
    var links: [Link] = []
    var discovery: Discovery
    var lobbyHost: LobbyHost = LobbyHost()
    var lobbyGuest: LobbyGuest = LobbyGuest()
    var interests: InterestRouter = InterestRouter()
    var contacts: Contacts = Contacts()
    var directory: Directory = Directory()
    var mismatches: VersionMismatches = VersionMismatches()
    var prober: LinkProber = LinkProber()

    package let messaging: Messaging
    package let attachments: Attachments
    var playback: PlaybackDuties
    private(set) var deferred: DeferredCommands = DeferredCommands()

    // MARK: State that follows the lifecycle

    /// Set while the node looks for an inviter.
    var search: JoinSearch?
    /// Both are set while the node has a room.
    var runtime: RoomRuntime?
    var keeper: RosterKeeper?

    // MARK: Scheduling

    /// Whether anything but traffic has happened since the last maintenance.
    ///
    /// Most turns only move messages. They skip membership, discovery, dialing and playback.
    var needsMaintenance: Bool = true
    /// When the room's record is stored next.
    var recordDue: Instant?
    /// What the last poll returned.
    private(set) var lastDeadline: Instant?
    private var maintenanceDeadline: Instant?
    /// The arrival of the newest packet that was reported to consensus.
    private var newestReported: Instant = .distantPast
    /// Empty between calls; it is kept so that an idle poll of consensus creates nothing.
    private var consensusOutput: ConsensusOutput = ConsensusOutput()

    /// Creates an engine that is in no room.
    package init(
        configuration: EngineConfiguration,
        identity: Identity,
        secrets: any SecretSource,
        now: Instant
    ) {
        // Each component draws from a stream of its own, so that a change in one does not shift the others.
        let streams: SeededGenerator = SeededGenerator(seed: configuration.seed)
        var endpointStream: SeededGenerator = streams.stream("endpoint")
        var secrets: any SecretSource = secrets
        self.configuration = configuration
        self.identity = identity
        generator = streams.stream("engine")
        lifecycle = RoomLifecycle(
            admissionTimeout: configuration.admissionTimeout,
            resumeWindow: configuration.resumeWindow
        )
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
            generator: streams.stream("discovery"),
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
        playback = PlaybackDuties(generator: streams.stream("clock"))
        self.secrets = secrets.fork()
        areSecretsLocked = configuration.locksSecrets
        // A failure is reported with the first room's secrets.
        if areSecretsLocked { _ = identity.lockMemory() }
    }

    /// This incarnation of the node; each stay in a room has a new one.
    package var process: ProcessID { endpoint.process }

    /// The room's state as the application was told of it; `nil` outside a room.
    package var room: RoomState? { runtime?.state }

    /// The keys that belong to the room; `nil` outside one, and until a guest has received them.
    package var roster: Roster? { keeper?.roster }

    /// The newest view in the log.
    package var view: View? { runtime?.consensus.view }

    // MARK: Step 3: inputs

    package mutating func handle(_ input: consuming Input, now: Instant) {
        switch consume input {
        case .datagram(let bytes, let source, let local):
            receive(bytes, from: source, to: local, now: now)
        case .timer:
            break  // `poll` runs every timer that is due.
        case .command(.messaging(let command)):
            messaging.handle(command, endpoint: &endpoint, now: now)
        case .command(let command):
            if !deferred.hold(command, behind: messaging, now: now) { perform(command, now: now) }
        }
    }

    /// Sends a message for a request, without the cost of wrapping it in an ``Input``.
    package mutating func send(
        _ message: consuming OutboundMessage,
        for request: RequestID,
        now: Instant
    ) {
        messaging.handle(.send(request, message), endpoint: &endpoint, now: now)
    }

    /// Sends a message whose outcome nobody waits for, without copying it.
    package mutating func post(
        _ message: inout OutboundMessage,
        _ unattended: consuming Unattended,
        now: Instant
    ) {
        messaging.post(&message, unattended, endpoint: &endpoint, now: now)
    }

    /// Turns the inputs so far into ``events``, before any packet is built.
    ///
    /// Calling it is optional. It lets a reader on the driver's thread reply in the packets of this turn.
    package mutating func finishInputs(now: Instant) {
        receiveMessages(now: now)
        if endpoint.hasEvents { _ = settle(now: now) }
    }

    // MARK: Step 4: outputs

    /// Runs the timers that are due, appends the datagrams to send, and returns the next deadline.
    package mutating func poll(now: Instant, into batch: inout DatagramBatch) -> Instant? {
        if hasStalled(now: now) { interests.didStall() }
        endpoint.advance(to: now)
        if runtime?.consensus.isDue(at: now) == true {
            reportTraffic()
            runtime?.consensus.advance(to: now)
        }
        let isMaintenanceDue: Bool =
            needsMaintenance || maintenanceDeadline ?? .distantFuture <= now
        if isMaintenanceDue { maintain(now: now) }
        var deadline: Instant? = settle(now: now)
        deadline = earliest(deadline, endpoint.poll(now: now, into: &batch))
        // Building packets can end sends, and their outcomes belong to this turn.
        if endpoint.hasEvents { deadline = earliest(deadline, settle(now: now)) }
        if isMaintenanceDue || needsMaintenance {
            maintenanceDeadline = finishMaintenance(now: now, into: &batch)
        }
        deadline = earliest(deadline, earliest(maintenanceDeadline, messaging.deadline))
        lastDeadline = earliest(deadline, earliest(attachments.deadline, deferred.deadline))
        return lastDeadline
    }

    /// Tells consensus which peers were heard, because any authenticated packet is a heartbeat.
    ///
    /// Call it before consensus runs its timers or takes a message, which may ask whom it hears.
    mutating func reportTraffic() {
        endpoint.forEachPeer(heardSince: newestReported) { node, heard in
            guard let index = links.index(of: node), heard > links[index].heard else { return }
            links[index].heard = heard
            newestReported = max(newestReported, heard)
            let bytes: UInt64 = endpoint.bytesReceived(from: node)
            let growth: UInt64 = bytes &- exchange(&links[index].heardBytes, with: bytes)
            runtime?.consensus.heard(
                links[index].process,
                timeout: endpoint.roundTripTimeout(to: node),
                isBulk: growth >= Self.bulkBytes,
                now: heard
            )
        }
    }

    /// Passes events and messages between the components until none has any left.
    ///
    /// Returns the deadline of consensus.
    private mutating func settle(now: Instant) -> Instant? {
        var deadline: Instant?
        for _ in 0..<Self.settleRounds {
            receiveEndpointEvents(now: now)
            for (request, failure) in runtime?.flushBatches(now: now) ?? [] {
                complete(request, .failure(failure), now: now)
            }
            deadline = earliest(
                runtime?.consensus.poll(into: &consensusOutput),
                runtime?.batchDeadline
            )
            let hasOutput: Bool =
                !consensusOutput.messages.isEmpty || !consensusOutput.events.isEmpty
                || !consensusOutput.writes.isEmpty
            if hasOutput { receive(exchange(&consensusOutput, with: ConsensusOutput()), now: now) }
            let hasCommands: Bool = pollSessions(now: now)
            guard endpoint.hasEvents || hasOutput || hasCommands else { break }
        }
        return deadline
    }

    /// Polls messaging and attachments, and returns whether that gave consensus new commands.
    private mutating func pollSessions(now: Instant) -> Bool {
        var hasCommands: Bool = false
        // Consensus applies some entries without an event.
        if messaging.isWaitingForState, let applied = runtime?.consensus.applied {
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

    // MARK: Maintenance

    /// Runs the timers that traffic alone never affects.
    private mutating func maintain(now: Instant) {
        // While the node enters or leaves a room, or removes a member, any turn may bring that further.
        needsMaintenance = !lifecycle.isMember || keeper?.pendingRemoval != nil
        advanceEntry(to: now)
        advanceRemoval(now: now)
        if recordDue ?? .distantFuture <= now {
            recordDue = nil
            recordAddresses()
        }
        if let runtime {
            runtime.expireAbsences(now: now)
            runtime.revive(with: roster, now: now)
            if runtime.standing.deadline ?? .distantFuture <= now {
                reviewStanding(reportsView: true, now: now)
            }
            if runtime.isLeaseReviewDue(now: now) { reviewLeases(now: now) }
        }
        advancePlayback(to: now)
        advanceInterests(now: now)
        maintainLinks(now: now)
    }

    private mutating func maintainLinks(now: Instant) {
        dialContacts(now: now)
        if let peer = directory.advance(links: links, endpoint: &endpoint, now: now) {
            endpoint.sendControl(machine: .rosterDigest, (roster?.digest ?? .zero).bytes, to: peer)
        }
        if prober.advance(links: links, endpoint: &endpoint, now: now) {
            messaging.roundTrip = links.reduce(.zero) {
                max($0, endpoint.roundTripTimeout(to: $1.process.nodeID) ?? .zero)
            }
        }
    }

    /// Sends what discovery has ready, and returns when maintenance is due again.
    private mutating func finishMaintenance(
        now: Instant,
        into batch: inout DatagramBatch
    ) -> Instant? {
        let announcement: Announcement = announcement
        discovery.poll(now: now, announcing: announcement, into: &batch)
        mismatches.poll(now: now, into: &batch)
        var deadline: Instant? = discovery.deadline(announcing: announcement)
        deadline = earliest(deadline, interests.deadline(now: now))
        deadline = earliest(deadline, pollLobbies(now: now, into: &batch))
        deadline = earliest(deadline, earliest(mismatches.deadline, directory.deadline))
        deadline = earliest(deadline, earliest(prober.deadline, playback.deadline))
        deadline = earliest(deadline, earliest(search?.deadline, recordDue))
        // Outside a room nobody is dialed.
        guard let runtime else { return deadline }
        deadline = earliest(deadline, earliest(contacts.deadline, lifecycle.deadline))
        return earliest(deadline, earliest(runtime.deadline, keeper?.deadline))
    }
}
