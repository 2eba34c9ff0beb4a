import HuddleStorage
import MeshMessaging
import MeshConsensus
import MeshCrypto
import MeshEngine
import MeshNet
import MeshSession
import MeshTransport
import MeshWire

// Passes the engine's events to the callers and observers that wait for them.

extension Node {
    /// Passes on the events that wait now; those that this causes wait for the next poll.
    func deliver(_ events: EngineEvents) {
        var isRoomChanged = false
        var isViewChanged = false
        for _ in 0..<events.count {
            if events.isBatchNext {
                let batch: MessageBatch = events.removeBatch()
                registry[batch.session].receive(batch, on: self)
            } else if let event = events.next() {
                if case .room = event { isRoomChanged = true }
                if case .view = event { isViewChanged = true }
                hear(event)
            }
        }
        if isRoomChanged || isViewChanged { publishLogViews() }
        guard isRoomChanged else { return }
        publishHosts()
        for hub in registry.hubs {
            hub.publishAttachments()
            hub.publishParticipants(on: self)
        }
        for hub in registry.hubs where !hub.participation.playback.subscribers.isEmpty {
            PlaybackPort(session: hub.key, node: self).view(on: self).map {
                hub.participation.playback.send($0)
            }
        }
    }

    private func hear(_ event: Event) {
        switch event {
        case .messaging(let event): dispatch(event)
        case .attachment(let event): contents.handle(event, on: self)
        case .roomPhase(let phase): enter(phase)
        case .roomRecord(let record):
            if !record.name.isEmpty { stay.roomName = record.name }
            rememberRoomName()
            storage.save(StoredRoom(member: record), name: stay.roomName)
        case .store(let write):
            storage.write(write) { [weak self, loop] outcome in
                loop.execute { [weak self] in
                    self?.assumeIsolated { $0.handle(.stored(write.id, outcome)) }
                }
            }
        case .audit(let event): eventLog?.record(event, on: self)
        case .view(let summary):
            let wasRecovering: Bool = stay.view?.isRecovering == true
            stay.view = summary
            if wasRecovering != summary.isRecovering {
                for hub in registry.hubs where hub.participation.local != nil {
                    hub.participation.events.send(wasRecovering ? .back : .away)
                }
                publishHosts()
            }
            tell(.view(RoomView(summary)))
            if summary.isUsable {
                joinSharedSession()
                for hub in registry.hubs { submitOwedCommand(of: hub) }
            }
        case .room(let event): hear(event)
        case .lock(let request, let event): hear(event, of: request)
        case .clock(let map): observers.sharedClock = map
        case .invitesChanged: saveInvites()
        case .inviteUsed(let node, let slot):
            tell(.inviteUsed(slot: Int(slot), by: node))
        case .inviteBurned(let slot, let reason):
            tell(.inviteBurned(slot: Int(slot), reason: Self.words(reason)))
        case .peer(let node, let change):
            if case .connected(let address) = change { driver.note(address, of: node) }
            if case .migrated(let path) = change { driver.note(path.remote, of: node) }
            observers.peerChanges.send((node, change))
            eventLog?.record(change, of: node, on: self)
        case .merged(let report): tell(.merged(MergeSummary(report)))
        case .versionMismatch(let mismatch): eventLog?.record(mismatch)
        case .evidence(let against): tell(.equivocated(against))
        case .branchDiscarded(let writes): tell(.writesDiscarded(count: writes.count))
        case .inviteOpened(let request, _), .inviteRefused(let request, _), .joined(let request),
            .joinFailed(let request, _), .invitedBack(let request, _), .removed(let request, _),
            .left(let request), .completed(let request, _), .readReady(let request, _):
            driver.answer(request, with: event)
        }
    }

    func dispatch(_ event: MessagingEvent) {
        switch event {
        case .received(let batch): registry[batch.session].receive(batch, on: self)
        case .accepted(let request), .failed(let request, _), .continued(let request),
            .finished(let request, _), .state(let request, _), .moveAnswered(let request, _):
            driver.answer(request, with: .messaging(event))
        case .undelivered(let observer, let report, let count):
            (observer as? FailureSink)?.log.record(report, messages: count)
        case .blocked(let stream):
            registry[stream.session].observers.backPressure.send(
                BackPressure(participant: stream.target, channel: stream.flow.channel.name)
            )
        case .latest(let session, let sender, let name, let value):
            registry[session].observers.latest.first { $0.name == name }?.changes.send(
                LatestChange(participant: participant(sender), value: value)
            )
        case .notice(_, let sender, let payload):
            notices.show(payload, from: participant(sender), on: self)
        case .missedMessages(let session):
            registry[session].participation.events.send(.away)
            if stay.view?.isRecovering != true {
                registry[session].participation.events.send(.back)
            }
        case .drainWanted(let session):
            for (_, queue) in registry[session].queues { queue.update { $0.reportUntilDrained() } }
        case .covered(let session, let cut):
            for (_, queue) in registry[session].queues {
                queue.update { $0.remove(coveredBy: cut) }
            }
        case .snapshotWanted(let session, let position):
            let provider: (@Sendable () async -> [UInt8])? = registry[session].participation
                .provider
            Task { [weak self] in
                let bytes: [UInt8]? = await provider?()
                let content: StateContent = bytes.map { .bytes($0) } ?? .absent(.noProvider)
                await self?.handle(.messaging(.provideState(session, position, content)))
            }
        case .moveReady(let session): Arbiter.decideNext(in: key(of: session), on: self)
        }
    }

    private func enter(_ phase: RoomPhase) {
        lifeCycle.didReach(phase)
        switch phase {
        case .joined:
            rememberRoomName()
            saveInvites()
            joinSharedSession()
        case .left(let exit):
            if exit == .evicted, let record = storage.record {
                storage.save(StoredRoom(member: record).afterRemoval(), name: stay.roomName)
                storage.closeDatabase()
            }
            tell(.left)
            endMembership(GroupSessionError(exit))
        case .none: endMembership(.roomLeft)
        case .connecting: break
        }
    }

    /// Copies the name out of the room's state, which is gone by the time the node learns of its removal.
    private func rememberRoomName() {
        if !currentRoomName.isEmpty { stay.roomName = currentRoomName }
    }

    /// Ends everything that belongs to the room, so that its handles are inert from here on.
    private func endMembership(_ reason: GroupSessionError) {
        (stay.view, storage.record) = (nil, nil)
        end(nil, reason)
        exchange(&stay, with: Membership()).finish()
        memberships.advance()
    }

    private func hear(_ event: RoomEvent) {
        switch event {
        case .memberJoined(let process): tell(.memberJoined(process.nodeID))
        case .memberAway(let process): tell(.memberAway(process.nodeID))
        case .memberBack(let process): tell(.memberReturned(process.nodeID))
        case .memberLeft(let process): tell(.memberLeft(process.nodeID))
        case .profileChanged(let process, _):
            tell(.nameChanged(process.nodeID, shown(process).profile.name))
            changedProfile(of: process)
        case .sessionStarted(let session):
            registry.start(
                session.id,
                SessionHub.Info(
                    slot: session.slot,
                    activity: SessionActivity(session.activity),
                    initiator: session.initiator.nodeID,
                    isLocallyInitiated: session.initiator == driver.engine.process
                ),
                on: self
            )
            tell(.sessionStarted(session.id))
        case .sessionEnded(let session, let reason):
            end(session, GroupSessionError(reason, describe: participant))
            tell(.sessionEnded(session))
        case .conflictFound(let conflict): tell(.conflictFound(Conflict(conflict)))
        case .conflictSettled(let session, let subject, let key):
            tell(.conflictSettled(session, Conflict.Subject(subject), key: key))
        case .participantLeft(let id, let participant, let reason):
            registry[id].apply(event, on: self)
            // Only a merge restores a participant that the room has dropped, and a return may need none.
            if id == .shared, participant.process == driver.engine.process,
                reason == .expired || reason == .unobserved
            {
                stay.hasJoinedSharedSession = false
            }
            // Another's place may be the one that this node was refused.
            if id == .shared { joinSharedSession() }
        case .participantJoined(let id, _), .leadChanged(let id, _, _, _),
            .participantAway(let id, _),
            .participantBack(let id, _), .participantReturned(let id, _),
            .valueChanged(let id, _, _, _), .valuesReplaced(let id, _, _), .logAppended(let id, _),
            .logRolledBack(let id, _),
            .attachmentAdded(let id, _), .attachmentRemoved(let id, _), .activityChanged(let id, _),
            .optionsChanged(let id, _), .logReplaced(let id):
            registry[id].apply(event, on: self)
        case .moveRefused, .stateRequested, .leadModeChanged, .playbackChanged, .sessionChanged:
            break
        }
    }

    /// Ends one session, or all; queued sends go first, so that their failures can still be reported.
    private func end(_ session: SessionID?, _ reason: GroupSessionError) {
        sends.close(session)
        takeSends()
        registry.end(session, reason)
    }

    private func tell(_ update: RoomUpdate) {
        observers.roomUpdates.send(update)
        stay.updates.send(update)
        eventLog?.record(update, on: self)
    }

    private static func words(_ reason: BurnReason) -> String {
        switch reason {
        case .guesses: "the invitation was closed after five wrong guesses"
        case .expired: "the invitation has expired"
        }
    }
}
