import MeshEngine
import MeshMessaging
import MeshPlayback
import MeshSession
import MeshTransport
import MeshWire

/// The application's readers and callbacks for one session; confined to the node's thread.
final class SessionHub {
    /// What ends when the local participant leaves.
    final class Participation {
        let events: Broadcast<SessionEvent> = Broadcast(capacity: 4096)
        let log: Broadcast<LogChange> = Broadcast(capacity: 1024)
        let attachments: Broadcast<[Attachment]> = Broadcast(capacity: 64)
        let journal: Broadcast<JournalChange> = Broadcast(capacity: 4096)
        let playback: Broadcast<PlaybackView> = Broadcast(capacity: 1)
        var pendingEntries: [(id: LogEntry.ID, payload: [UInt8])] = []
        var provider: (@Sendable () async -> [UInt8])?
        var decider: (@Sendable (Move) async -> MoveDecision)?
        var isDeciding: Bool = false
        var local: Participant?
        /// The random part of the next join, drawn early so that the participant's ID is known.
        var nonce: UInt64?
    }

    /// What ends with the session.
    final class Observers {
        let participants: Broadcast<ParticipantChange> = Broadcast(capacity: 4096)
        let values: Broadcast<ValueChange> = Broadcast(capacity: 4096)
        let notices: Broadcast<Notice> = Broadcast(capacity: 256)
        let backPressure: Broadcast<BackPressure> = Broadcast(capacity: 256)
        var latest: [(name: String, changes: Broadcast<LatestChange>)] = []
    }

    let id: SessionID
    let failures: FailureLog = FailureLog()
    private(set) var failureSink: FailureSink?
    /// The session as the application last saw it; `nil` before its start and after its end.
    var update: SessionUpdate?
    private(set) var end: GroupSessionError?
    /// Why the last local participation ended.
    private(set) var invalidation: GroupSessionError?
    private(set) var attachments: [Attachment] = []
    private(set) var queues: [(channel: Channel, queue: SharedReadQueue)] = []

    private var liveParticipation: Participation? = Participation()
    private var liveObservers: Observers? = Observers()
    private var queueIndices: [Channel: Int] = [:]
    /// Where each stream's messages go; emptied when a queue is replaced or a participant changes.
    private var routes: [UInt64: (queue: SharedReadQueue, sender: Sender)] = [:]
    private var previousLocal: ParticipantID?
    private let scheduler: ReadScheduler

    init(_ id: SessionID, scheduler: ReadScheduler) {
        self.id = id
        self.scheduler = scheduler
        failureSink = FailureSink(failures)
    }

    // After the end these are temporaries, so that a late subscription finishes at once.
    var participation: Participation { liveParticipation ?? Participation() }
    var observers: Observers { liveObservers ?? Observers() }

    /// Returns a channel's queue; `renewing` replaces one that ended with an earlier participation.
    func queue(_ channel: Channel, renewing: Bool = false) -> SharedReadQueue {
        let index: Int? = queueIndices[channel]
        if let index, !renewing || end != nil || !queues[index].queue.update(\.isFinished) {
            return queues[index].queue
        }
        let queue = SharedReadQueue(session: id, channel: channel, scheduler: scheduler)
        if end != nil { queue.update { $0.finish() } }
        if let index {
            (queues[index].queue, routes) = (queue, [:])
        } else {
            queueIndices[channel] = queues.count
            queues.append((channel, queue))
        }
        return queue
    }

    func receive(_ batch: MessageBatch, on node: isolated Node) {
        if let (queue, sender) = routes[batch.stream] {
            return queue.update { $0.append(batch, annotation: sender) }
        }
        let channel: Channel = batch.header.flow.channel
        // Fast messages hold no credit, so the number of unread fast channels needs its own limit.
        if channel.lane == .fast, queues.count >= ReadQueue.unclaimedTopics,
            queueIndices[channel] == nil
        {
            let unread = queues.filter { $0.channel.lane == .fast && !$0.queue.update(\.isOpen) }
            if unread.count >= ReadQueue.unclaimedTopics {
                return unread[0].queue.update { $0.drop(batch) }
            }
        }
        if routes.count >= FlowControl.channelsPerSession { routes = [:] }
        routes[batch.stream] = (queue(channel), Sender(node.participant(batch.sender)))
        receive(batch, on: node)
    }

    func publish(_ change: @autoclosure () -> ParticipantChange) {
        routes = [:]
        observers.participants.send(change())
    }

    func apply(_ event: RoomEvent, on node: isolated Node) {
        switch event {
        case .participantJoined(_, let who):
            noteJoin(who, on: node)
            publish(.joined(node.participant(who)))
        case .participantBack(_, let who), .participantReturned(_, let who):
            noteJoin(who, on: node)
            publish(.returned(node.participant(who)))
        case .participantAway(_, let who): publish(.away(node.participant(who)))
        case .participantLeft(_, let who, let reason):
            // A merge can remove a participant and restore it in one step.
            if who.process == node.engine.process, node.state(of: id)?.participant(who.id) == nil {
                node.sends.setOpen(id, false)
                invalidate(
                    GroupSessionError(reason, of: who.id, in: node.state(of: id)) {
                        node.participant($0)
                    }
                )
            }
            publish(.left(node.participant(who)))
        case .leadChanged: publish(.lead(node.lead(of: id)))
        case .valueChanged(_, let key, let value, _):
            observers.values.send(ValueChange(key: key, value: value.flatMap(Value.init)))
        case .logAppended(_, let record):
            let entry = LogEntry(record)
            participation.pendingEntries.removeAll { $0.id == entry.id }
            participation.log.send(.confirmed(entry))
        case .logRolledBack(_, let records): rollBack(records.map { LogEntry($0).id })
        case .attachmentAdded(_, let record):
            attachments.append(Attachment(record, of: id))
            participation.attachments.send(attachments)
            participation.journal.send(.added(Attachment(record, of: id)))
        case .attachmentRemoved(_, let removed):
            attachments.removeAll { $0.id == removed }
            participation.attachments.send(attachments)
            participation.journal.send(.removed(removed))
        case .activityChanged(_, let activity):
            update?.activity = SessionActivity(activity)
            participation.events.send(.activityChanged(SessionActivity(activity)))
        case .optionsChanged(_, let options):
            participation.events.send(
                .optionsChanged(
                    Session.Options(options, node.state(of: id)?.lifetime ?? .untilEmpty)
                )
            )
        default: break
        }
    }

    func rollBack(_ entries: [LogEntry.ID]) {
        participation.pendingEntries.removeAll { entries.contains($0.id) }
        participation.log.send(.rolledBack(entries))
    }

    /// Ends the local participation; raw message readers continue after a later join.
    func invalidate(_ reason: GroupSessionError) {
        invalidation = reason
        participation.events.send(.invalidated(reason))
        liveParticipation = end == nil ? Participation() : nil
        for (channel, queue) in queues where end != nil || channel.kind == .messenger {
            queue.update { $0.finish() }
        }
    }

    func finish(_ reason: GroupSessionError) {
        end = reason
        invalidate(reason)
        (update, liveObservers, failureSink, attachments) = (nil, nil, nil, [])
    }

    private func noteJoin(_ who: MeshSession.Participant, on node: isolated Node) {
        guard who.process == node.engine.process, participation.local?.participantID != who.id
        else { return }
        for (channel, _) in queues where previousLocal != nil {
            let queue: SharedReadQueue = queue(channel, renewing: true)
            if previousLocal != who.id { queue.update { $0.removeUnclaimed() } }
        }
        let local: Participant = node.participant(who)
        (participation.local, participation.nonce, previousLocal) = (local, nil, who.id)
        node.sends.setOpen(id, !node.isStopped)
        participation.events.send(.joined(local))
    }
}
