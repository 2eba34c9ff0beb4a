import MeshConsensus
import MeshMessaging
import MeshSession
import MeshTransport
import MeshWire

// Passes what consensus puts out to the peers, the disk, the other components and the application.
extension Engine {
    mutating func receive(_ output: ConsensusOutput, now: Instant) {
        for message in output.messages { send(message, now: now) }
        for write in output.writes {
            // The others count on this vote from now on, so the node must be able to come back.
            if lifecycle.isEntering, write.snapshots != nil { storeRecord() }
            events.append(.store(write))
        }
        if !output.events.isEmpty {
            reviewStanding(reportsView: !output.events.contains(where: \.changesView), now: now)
        }
        for event in output.events { receive(event, now: now) }
        guard !output.events.isEmpty else { return }
        needsMaintenance = true
        observeRoom(now: now)
        reviewLeases(now: now)
    }

    /// Sends a message, unless its recipient is gone, has been replaced or has missed a removal.
    private mutating func send(_ message: OutgoingMessage, now: Instant) {
        if let index = links.index(of: message.to.nodeID), links[index].process == message.to,
            keeper?.isCurrent(message.to.nodeID) == true,
            links[index].lane.send(message, endpoint: &endpoint, now: now)
        {
            return
        }
        guard let transfer = message.transfer else { return }
        runtime?.consensus.didLose(transfer, to: message.to, now: now)
    }

    private mutating func receive(_ event: ConsensusEvent, now: Instant) {
        switch event {
        case .viewInstalled, .viewUsable, .roleChanged:
            viewChanged(now: now)
        case .completed(let ticket, let result):
            complete(runtime?.takeRequests(for: ticket) ?? [], with: result, now: now)
        case .readReady(let ticket, let position):
            runtime?.didRead(ticket, now: now)
            for request in runtime?.takeRequests(for: ticket) ?? [] {
                events.append(.readReady(request, .success(position)))
            }
        case .readRefused(let ticket, let error):
            for request in runtime?.takeRequests(for: ticket) ?? [] {
                events.append(.readReady(request, .failure(.refused(error))))
            }
        case .merged(let report):
            events.append(.merged(report))
        case .branchDiscarded(let entries):
            events.append(.branchDiscarded(entries.flatMap(DiscardedWrite.writes)))
        case .evidence(let against, _, _):
            events.append(.evidence(against: against.nodeID))
        case .contactWanted(let process):
            runtime?.requestContact(with: process.nodeID)
        case .left(let reason):
            let owner: NodeID? = roster?.owners[process.nodeID]
            exitRoom(lifecycle.exitCause.exit(for: reason, owner: owner, now: now), now: now)
        case .refused(.full): transition(.failed(.roomFull), now: now)
        case .refused(.duplicateIdentity): transition(.failed(.duplicateIdentity), now: now)
        case .refused: transition(.failed(nil), now: now)
        case .estranged:
            runtime?.follow(roster, now: now)
        case .applied(let position, let command, _) where command.requiresPrimary:
            if runtime?.noteFinalWrite(at: position) == true, lifecycle.isMember { storeRecord() }
        case .applied, .stateReplaced, .linkShaky:
            break  // The room is observed once the batch is through, and beacons follow the view.
        }
    }

    /// Whether a removal could happen without this node; a room without disks may never be primary again.
    var mayMissRemovals: Bool {
        guard let runtime else { return false }
        return process.isDurable && runtime.standing.writesAreFinal && !runtime.consensus.isPrimary
    }

    /// Reacts to a new policy, and to the start or end of the wait for the primary side.
    mutating func reviewStanding(reportsView: Bool, now: Instant) {
        guard let runtime else { return }
        let stored: PartitionPolicy? = runtime.standing.chosen
        let hasChanged: Bool = runtime.updateStanding(now: now)
        endpoint.setCutOff(mayMissRemovals, now: now)
        guard hasChanged else { return }
        messaging.awaitsPrimary = runtime.standing.awaitsPrimary
        if lifecycle.isMember, runtime.standing.chosen != stored { storeRecord() }

        // A joiner learns the policy from a view that it is not in yet.
        guard reportsView, view?.members.contains(where: { $0.process == process }) == true,
            let summary = runtime.summary
        else { return }
        events.append(.view(summary))
    }

    /// Reacts to a new view, a new leader, or a new role of this node.
    private mutating func viewChanged(now: Instant) {
        guard let runtime, let view, let summary = runtime.summary else { return }
        discovery.setView(view.epoch)
        interests.didInstallView(
            others: view.members.map(\.process).filter { $0 != process },
            roundTrip: messaging.roundTrip,
            now: now
        )
        messaging.isPrimary = view.primary
        messaging.awaitsPrimary = runtime.standing.awaitsPrimary
        events.append(.view(summary))
        reviewPlayback(now: now)
        runtime.follow(roster, now: now)
        let changes: [Bool] = [runtime.noteVoters(), runtime.noteLastWrite()]
        if changes.contains(true), lifecycle.isMember { storeRecord() }
        guard runtime.isUsable else { return }
        guard lifecycle.isMember else { return transition(.usable, now: now) }
        // A node that has waited for a majority is in its first view only now.
        if runtime.lacksProfile { showProfile(for: nil, now: now) }
    }

    // MARK: Results

    /// Passes a command's result to the session protocol that submitted it, or else to the application.
    mutating func complete(
        _ request: RequestID,
        _ result: Result<Committed, SubmitFailure>,
        now: Instant
    ) {
        let outcome: CommandResult? = try? result.get().result
        runtime?.didComplete(request, result: outcome)
        guard !messaging.complete(request, result: outcome, now: now) else { return }
        events.append(.completed(request, result))
    }

    /// Whether this node is cut off, has no disk and is about to leave, so that a write would end with it.
    private var isLeavingAlone: Bool {
        deferred.isLeavingRoom && !process.isDurable && view?.members.count == 1
            && runtime?.consensus.estranged.isEmpty == false
    }

    /// Completes the request of a command, or those of a batch.
    private mutating func complete(
        _ requests: [RequestID],
        with result: Result<Completion, SubmitError>,
        now: Instant
    ) {
        // Nobody but this version's own machine made these bytes; `.sequenced` has none.
        let bytes: [UInt8] = (try? result.get().result) ?? []
        let results: [CommandResult]? = WriteBatch.results(in: bytes)
        let isLost: Bool = isLeavingAlone
        for (ordinal, request) in requests.enumerated() {
            let own: CommandResult? =
                results?.dropFirst(ordinal).first ?? (try? CommandResult(decoding: bytes))
            let committed: Result<Committed, SubmitFailure> = result.mapError { .refused($0) }.map {
                Committed(position: $0.position, result: own ?? .done, ordinal: UInt8(ordinal))
            }
            complete(request, isLost ? .failure(.notJoined) : committed, now: now)
        }
    }

    // MARK: The room's state

    /// Lets the locks and ephemeral values act on a change of the room, of the view or of the time.
    func reviewLeases(now: Instant) {
        guard let runtime else { return }
        events.append(contentsOf: runtime.reviewLeases(now: now))
    }

    /// Tells the application and the other components what has changed in the room's state.
    private mutating func observeRoom(now: Instant) {
        // Until it is admitted, a resuming node may still discard what it has learned.
        guard let runtime, !lifecycle.isResuming || runtime.consensus.role != .joining else {
            return
        }
        let changes: [RoomEvent] = runtime.observe()
        if !changes.isEmpty {
            publish(changes, of: runtime.state, now: now)
            runtime.follow(changes, now: now)
            // Dialing every container that has ever crashed would delay the dials that matter.
            for case .memberLeft(let member) in changes
            where member.kind == .temporary && links[member.nodeID] == nil {
                contacts.forget(member.nodeID)
            }
            reviewPlayback(now: now)
        }
        // This comes last, so that the messages which waited for the changes follow them.
        messaging.advance(to: runtime.consensus.applied, hasChanges: !changes.isEmpty, now: now)
    }

    /// Emits room changes after the messages that precede them, and before those they admit.
    mutating func publish(_ changes: [RoomEvent], of room: RoomState?, now: Instant) {
        messaging.update(room, changes: changes, process: process, now: now)
        events.append(contentsOf: changes.map(Event.room))
        messaging.apply(changes, endpoint: &endpoint)
        attachments.update(room, changes: changes, process: process, now: now)
    }
}

extension DiscardedWrite {
    /// Returns the writes in an entry, unless nobody had been told that they were done.
    fileprivate static func writes(in entry: DiscardedEntry) -> [DiscardedWrite] {
        guard entry.isCommitted else { return [] }
        return entry.command.parts.map { DiscardedWrite($0, at: entry.position) }
    }

    private init(_ record: MeshConsensus.Command, at position: Position) {
        self.position = position
        origin = record.origin.nodeID
        session = record.session
        // A command that cannot be read is named by its place alone.
        command = try? RoomCommand(type: record.type, payload: record.payload)
    }
}

extension ConsensusEvent {
    fileprivate var changesView: Bool {
        switch self {
        case .viewInstalled, .viewUsable, .roleChanged: true
        default: false
        }
    }
}
