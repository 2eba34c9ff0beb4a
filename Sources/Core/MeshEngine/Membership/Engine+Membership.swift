import MeshConsensus
import MeshCrypto
import MeshMessaging
import MeshSession
import MeshTransport
import MeshWire

// Feeds ``RoomLifecycle`` and ``RosterKeeper``, and carries out their actions. No other file opens
// or closes a room.
extension Engine {
    // MARK: The ways in

    mutating func createRoom(
        _ name: String,
        _ policy: PartitionPolicy,
        request: RequestID,
        now: Instant
    ) {
        guard prepareEntry(request) else { return }
        let secret: RoomSecret = RoomSecret(from: &secrets)
        let record: RoomRecord = RoomRecord(
            secret: secret,
            name: name,
            addresses: [],
            policy: policy
        )
        openRoom(record, on: .create(request), now: now)
        let founder: NodeID? = configuration.createsOpenRooms ? nil : process.nodeID
        start(with: Roster(secret: secret, founder: founder), now: now)
        runtime?.consensus.create(now: now)
    }

    mutating func resume(
        _ record: RoomRecord,
        from state: RecoveredState?,
        invites: [LastingInvites.Entry],
        request: RequestID,
        now: Instant
    ) {
        guard prepareEntry(request, as: state?.kind) else { return }
        openRoom(record, on: .resume(request), now: now)
        dialMembers(of: record, now: now)
        if let state {
            runtime?.consensus.recover(state, within: configuration.resumeWindow * 4 / 5, now: now)
        }
        start(with: record.roster ?? Roster(secret: record.secret, founder: nil), now: now)
        if roster?.secret.generation == record.secret.generation { keeper?.recover(invites) }
    }

    mutating func finishResuming(now: Instant) {
        guard lifecycle.isResuming, let runtime, runtime.consensus.role == .suspended else {
            return
        }
        if runtime.consensus.applied == runtime.consensus.head {
            transition(.stalled, now: now)
        } else if links.isEmpty {
            // The log ends with entries that may have been acknowledged, and only a view applies them.
            runtime.consensus.stopWaitingForQuorum(now: now)
        }
    }

    mutating func join(
        _ target: JoinTarget,
        at addresses: [SocketAddress],
        stored: [RoomID],
        request: RequestID,
        now: Instant
    ) {
        guard prepareEntry(request) else { return }
        search = JoinSearch(
            for: target,
            at: addresses,
            storedRooms: stored,
            timeout: configuration.joinTimeout,
            endpoint: &endpoint,
            now: now
        )
        transition(.search(request), now: now)
        discovery.hurry(now: now)
    }

    /// Enters the room whose secret an inviter has granted.
    mutating func receiveGrant(_ secret: RoomSecret, from inviter: NodeID, now: Instant) {
        guard links[inviter] != nil, let finished = search.take() else { return }
        finished.cancel(&endpoint, now: now)
        let addresses: [SocketAddress] = Array(endpoint.addresses(of: inviter).prefix(1))
        let record: RoomRecord = RoomRecord(secret: secret, name: "", addresses: addresses)
        openRoom(record, on: .granted(isStored: finished.hasStored(secret.room)), now: now)
        if let early = finished.earlyRoster { receiveRoster(early, from: inviter, now: now) }
    }

    /// Enters the room again as a temporary process, after an invitation has turned out to be for one.
    private mutating func reenter(_ granted: RoomRecord, request: RequestID, now: Instant) {
        guard let roster = granted.roster, prepareEntry(request, as: .temporary) else { return }
        openRoom(granted, on: .reenter(request), now: now)
        dialMembers(of: granted, now: now)
        start(with: roster, now: now)
    }

    private mutating func dialMembers(of record: RoomRecord, now: Instant) {
        for address in record.addresses {
            contacts.note(address, nodeID: nil, isMember: true, now: now)
        }
    }

    /// Returns whether the node is free to enter a room, and makes it a new process if it has to be.
    private mutating func prepareEntry(_ request: RequestID, as kind: ProcessKind? = nil) -> Bool {
        guard lifecycle.isOutside else {
            events.append(.joinFailed(request, .busy))
            return false
        }
        if lifecycle.retireProcess() || kind != nil {
            let random: UInt64 = secrets.word()
            let incarnation: UInt64? = kind?.incarnation(random: random)
            endpoint.beginLife(
                incarnation: incarnation ?? configuration.incarnation(random: random)
            )
        }
        return true
    }

    // MARK: The lifecycle

    /// Runs the timers of a node that is on its way into a room.
    mutating func advanceEntry(to now: Instant) {
        if search?.expire(endpoint, now: now) == true {
            return transition(.failed(search?.failure), now: now)
        }
        guard let runtime, lifecycle.deadline ?? .distantFuture <= now else { return }
        // Nobody has taken the node in, so it is the room until it meets the others. A process that is
        // listed already keeps its promises and waits for its view, however late it wakes.
        if lifecycle.isResuming, runtime.consensus.role == .joining {
            runtime.continueAlone(links: links, seed: generator.next(), now: now)
        }
        // Only a majority can say what the room had decided, and the node waits for it as a member.
        let isStalled: Bool = lifecycle.isResuming && runtime.consensus.role == .suspended
        let progressAt: Instant = runtime.consensus.lastJoinProgress
        transition(isStalled ? .stalled : .timeout(progressAt: progressAt), now: now)
    }

    mutating func exitRoom(_ exit: RoomExit, now: Instant) {
        guard let runtime else { return }
        transition(.ended(exit, isUnconfirmed: runtime.consensus.hasLeftUnconfirmed), now: now)
    }

    mutating func transition(_ input: RoomLifecycle.Input, now: Instant) {
        for action in lifecycle.handle(input, now: now) {
            switch action {
            case .emit(let event): events.append(event)
            case .abandonSearch:
                search.take()?.cancel(&endpoint, now: now)
                endpoint.closeAll(reason: .leaving, now: now)
            case .joinView(let inviter): runtime?.consensus.join(via: inviter, now: now)
            case .reenter(let request, let granted): reenter(granted, request: request, now: now)
            case .arrive:
                storeRecord()
                RosterExchange.send(.arrival, to: links.nodes, endpoint: &endpoint, now: now)
            case .greet:
                showProfile(for: nil, now: now)
                scheduleRecord(now: now)
                discovery.hurry(now: now)
            case .flushMessages: messaging.prepareToLeave()
            case .leaveView:
                if runtime?.noteLastWrite() == true { storeRecord() }
                runtime?.leave(isFinal: keeper?.hasResigned == true, now: now)
            case .closeRoom: closeRoom(now: now)
            }
        }
        endpoint.setCutOff(mayMissRemovals, now: now)
        if lifecycle.isMember, keeper?.reopenInvitations(endpoint: &endpoint, now: now) == true {
            discovery.hurry(now: now)
        }
        assert(lifecycle.isSearching == (search != nil))
        assert(lifecycle.hasRoom == (runtime != nil) && lifecycle.hasRoom == (keeper != nil))
    }

    private mutating func openRoom(
        _ record: RoomRecord,
        on input: RoomLifecycle.Input,
        now: Instant
    ) {
        endpoint.setRoom(record.secret, now: now)
        endpoint.setRoster([], isOpen: false, now: now)
        let opened: RoomRuntime = RoomRuntime(
            record: record,
            process: process,
            identity: identity,
            configuration: configuration,
            links: links,
            seed: generator.next(),
            now: now
        )
        runtime = opened
        keeper = RosterKeeper(
            of: process,
            identity: identity,
            room: record.secret.room,
            limits: configuration.retention,
            keysInUse: { Set(opened.state.members.map(\.process.nodeID)) }
        )
        transition(input, now: now)
    }

    /// Drops the room's components, fails what waited on them, and tells those that outlast a room.
    private mutating func closeRoom(now: Instant) {
        guard let closed = runtime.take() else { return }
        if let request = keeper.take()?.pendingRemoval {
            events.append(.removed(request, isDone: false))
        }
        for (request, isRead) in closed.waitingRequests {
            if isRead {
                events.append(.readReady(request, .failure(.notJoined)))
            } else {
                complete(request, .failure(.notJoined), now: now)
            }
        }
        for request in closed.lockRequests { events.append(.lock(request, .ended(.lost))) }
        lobbyHost.close()
        interests.didInstallView(others: [], roundTrip: .zero, now: now)
        endpoint.closeInvites(now: now)
        endpoint.closeAll(reason: .leaving, now: now)
        endpoint.setRoom(nil, now: now)
        discovery.setRoom(nil, now: now)
        contacts.removeAll()
        recordDue = nil
        playback.isClockRequested = false
        publish([], of: nil, now: now)
        reviewPlayback(now: now)
    }

    // MARK: The roster

    mutating func receiveRoster(_ bytes: [UInt8], from peer: NodeID, now: Instant) {
        guard let link = links[peer] else { return }
        switch RosterMessage(decoding: bytes) {
        case nil: break
        case .arrival: endpoint.confirmGuest(peer, now: now)
        case .dismissal:
            guard let runtime else { return }
            lifecycle.noteDismissal(by: peer)
            runtime.leave(isFinal: true, now: now)
        case .update(let update):
            search?.holdRoster(bytes)
            let isFirst: Bool = roster == nil
            let actions: [RosterKeeper.Action]? = keeper?.receive(
                update,
                from: peer,
                secrets: &secrets,
                endpoint: &endpoint,
                now: now
            )
            perform(actions, now: now)
            if isFirst, roster != nil, let granted = record {
                let isTemporary: Bool = keeper?.needsTemporaryProcess == true
                transition(
                    isTemporary ? .listedAsTemporary(granted) : .listed(by: link.process, granted),
                    now: now
                )
            }
            finishInterruptedDeparture(now: now)
        }
    }

    mutating func remove(_ target: NodeID, request: RequestID, now: Instant) {
        // A minority could otherwise end a working room; closing an open roster removes no member.
        guard lifecycle.isMember, keeper?.mayRemove(target) == true,
            !mayBeWithMajority(target) || target == .zero
        else { return events.append(.removed(request, isDone: false)) }
        let present: [ProcessID] = links.map(\.process) + (view?.members.map(\.process) ?? [])
        let actions: [RosterKeeper.Action]? = keeper?.beginRemoval(
            of: target,
            request: request,
            needsItsVote: runtime?.needsVote(of: target) == true,
            present: present,
            endpoint: &endpoint,
            now: now
        )
        perform(actions, now: now)
        advanceRemoval(now: now)
    }

    mutating func advanceRemoval(now: Instant) {
        guard let target = keeper?.removalTarget else { return }
        let mayHaveMajority: Bool = mayBeWithMajority(target)
        let actions: [RosterKeeper.Action]? = keeper?.advanceRemoval(
            isConnected: links[target] != nil,
            mayHaveMajority: mayHaveMajority,
            secrets: &secrets,
            endpoint: &endpoint,
            now: now
        )
        perform(actions, now: now)
    }

    mutating func perform(_ actions: [RosterKeeper.Action]?, now: Instant) {
        for action in actions ?? [] {
            switch action {
            case .emit(let event): events.append(event)
            case .broadcast(let message):
                RosterExchange.send(message, to: links.nodes, endpoint: &endpoint, now: now)
            case .startDiscovery(let secret): discovery.setRoom(secret, now: now)
            case .lockSecrets(let keys): lockSecrets(keys)
            case .didChange:
                runtime?.follow(roster, now: now)
                scheduleRecord(now: now)
            case .store: recordAddresses()
            case .forget(let revoked):
                for node in revoked.sorted() { contacts.forget(node) }
                // A node that crashes before it has left resumes the room, and must know of the removal.
                if lifecycle.isLeaving { storeRecord() }
            case .exit: exitRoom(.evicted, now: now)
            }
        }
    }

    private mutating func start(with first: Roster, now: Instant) {
        let actions: [RosterKeeper.Action]? = keeper?.start(
            with: first,
            secrets: &secrets,
            endpoint: &endpoint,
            now: now
        )
        perform(actions, now: now)
        finishInterruptedDeparture(now: now)
    }

    /// Ends the membership of a node that signed its departure, but stopped before it had left.
    private mutating func finishInterruptedDeparture(now: Instant) {
        if !lifecycle.isLeaving, keeper?.hasResigned == true { exitRoom(.evicted, now: now) }
    }

    private mutating func lockSecrets(_ keys: [Secret]) {
        guard areSecretsLocked, !endpoint.lockSecrets() || !keys.allSatisfy({ $0.lockMemory() })
        else { return }
        areSecretsLocked = false
        events.append(.audit(.secretsNotLocked))
    }

    // MARK: The record

    /// What the node needs in order to come back, as of now.
    private var record: RoomRecord? { runtime?.record(with: roster) }

    func storeRecord() { if let record { events.append(.roomRecord(record)) } }

    /// Has the record stored soon; changes that come together share a write, more so in a large room.
    mutating func scheduleRecord(now: Instant) {
        recordDue = earliest(recordDue, now + .milliseconds(100) * (1 + links.count / 4))
    }

    /// Has the roster stored, with the members' present addresses once the node is one of them.
    func recordAddresses() {
        if lifecycle.isMember {
            runtime?.noteAddresses(links.nodes.compactMap { endpoint.addresses(of: $0).first })
            storeRecord()
        } else if lifecycle.isResuming, roster?.digest != runtime?.resumedRoster {
            storeRecord()
        }
    }
}
