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
        var log: Broadcast<LogChange> = Broadcast(capacity: 1024)
        let attachments: Broadcast<[Attachment]> = Broadcast(capacity: 64)
        let journal: Broadcast<JournalChange> = Broadcast(capacity: 4096)
        let playback: Broadcast<PlaybackView> = Broadcast(capacity: 1)
        var pendingEntries: [(id: LogEntry.ID, payload: [UInt8])] = []
        var provider: (@Sendable () async -> [UInt8])?
        var decider: (@Sendable (Move) async -> MoveDecision)?
        var isDeciding: Bool = false
        /// The tasks that wait for the answer to a proposal.
        var proposingTasks: [RequestID: TaskID] = [:]
        var local: Participant?
        /// The random part of the next join, drawn early so that the participant's ID is known.
        var nonce: UInt64?
        /// A leave or an end that the room could not take, and that is retried with each view.
        var owedCommand: RoomCommand?
    }

    /// What ends with the session.
    final class Observers {
        let participants: Broadcast<ParticipantChange> = Broadcast(capacity: 4096)
        let participantLists: Broadcast<[Participant]> = Broadcast(capacity: 1)
        let turnover: Broadcast<Turnover> = Broadcast(capacity: 256)
        let values: ValueFeeds = ValueFeeds()
        let notices: Broadcast<Notice> = Broadcast(capacity: 256)
        let backPressure: Broadcast<BackPressure> = Broadcast(capacity: 256)
        let hosts: Broadcast<HostChange> = Broadcast(capacity: 64)
        let logViews: Broadcast<LogView> = Broadcast(capacity: 1)
        var lastLogView: LogView?
        var lastHost: HostChange?
        var latest: [(name: String, changes: Broadcast<LatestChange>)] = []
    }

    /// A ``SessionUpdate`` without its handle, which would keep the node alive.
    struct Info {
        let slot: String
        var activity: SessionActivity
        let initiator: NodeID
        let isLocallyInitiated: Bool
    }

    let key: SessionKey
    let failures: FailureLog = FailureLog()
    private(set) var failureSink: FailureSink?
    /// The session as the application last saw it; `nil` before its start and after its end.
    var info: Info?
    private(set) var end: GroupSessionError?
    /// Why the last local participation ended.
    private(set) var invalidation: GroupSessionError?
    /// The log as its readers have been sent it; the engine's may be ahead.
    private(set) var logHead: LogMark = .start
    private(set) var attachments: [Attachment] = []
    private(set) var queues: [(channel: Channel, queue: SharedReadQueue)] = []

    private var liveParticipation: Participation? = Participation()
    private var liveObservers: Observers? = Observers()
    private var queueIndices: [Channel: Int] = [:]
    /// Where each stream's messages go; emptied when a queue is replaced or a participant changes.
    private var routes: [UInt64: (queue: SharedReadQueue, sender: Sender)] = [:] {
        didSet { lastRoute = nil }
    }
    private var lastRoute: (stream: UInt64, queue: SharedReadQueue, sender: Sender)?
    /// The number of queues at which the unused ones are removed next.
    private var queueLimit: Int = 1024
    private var haveParticipantsChanged: Bool = false
    private var previousLocal: ParticipantID?
    /// Set while ``attachments`` has changes that are not published: whether those are additions.
    private var unpublishedAreAdditions: Bool?
    private let scheduler: ReadScheduler

    init(_ key: SessionKey, scheduler: ReadScheduler) {
        self.key = key
        self.scheduler = scheduler
        failureSink = FailureSink(failures)
    }

    var id: SessionID { key.id }

    // After the end these are temporaries, so that a late subscription finishes at once.
    var participation: Participation { liveParticipation ?? Participation() }
    var observers: Observers { liveObservers ?? Observers() }

    func update(on node: Node, isAgain: Bool = false) -> SessionUpdate? {
        info.map {
            SessionUpdate(
                session: Session(key, node: node),
                slot: $0.slot,
                activity: $0.activity,
                initiator: $0.initiator,
                isLocallyInitiated: $0.isLocallyInitiated,
                isAgain: isAgain
            )
        }
    }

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
            if queues.count >= queueLimit { removeUnusedQueues() }
            queueIndices[channel] = queues.count
            queues.append((channel, queue))
        }
        return queue
    }

    /// Forgets the channels that have neither a reader nor a message.
    private func removeUnusedQueues() {
        queues.removeAll { $0.channel.kind == .application && $0.queue.update(\.isUnused) }
        queueIndices = Dictionary(uniqueKeysWithValues: zip(queues.map(\.channel), queues.indices))
        (routes, queueLimit) = ([:], max(1024, 2 * queues.count))
    }

    func receive(_ batch: MessageBatch, on node: isolated Node) {
        let stream: UInt64 = batch.stream
        if lastRoute?.stream != stream {
            lastRoute = routes[stream].map { (stream, $0.queue, $0.sender) }
        }
        if let (_, queue, sender) = lastRoute {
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
        if node.configuration.servesClients, channel.lane == .reliable {
            queue(channel).update { $0.open() }
        }
        if routes.count >= FlowControl.channelsPerSession { routes = [:] }
        routes[batch.stream] = (
            queue(channel), Sender(node.participant(batch.sender), flow: batch.header.flow)
        )
        receive(batch, on: node)
    }

    func publish(_ change: @autoclosure () -> ParticipantChange) {
        routes = [:]
        observers.participants.send(change())
        haveParticipantsChanged = true
    }

    func publishParticipants(on node: isolated Node) {
        guard exchange(&haveParticipantsChanged, with: false),
            !observers.participantLists.subscribers.isEmpty
        else { return }
        let list: [Participant] = node.participants(of: key)
        observers.participantLists.send(list)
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
            if who.process == node.driver.engine.process,
                node.state(of: key)?.participant(who.id) == nil
            {
                node.sends.close(id)
                invalidate(
                    GroupSessionError(reason, of: who.id, in: node.state(of: key)) {
                        node.participant($0)
                    }
                )
            }
            observers.turnover.send(Turnover(who, leavingBecause: reason))
            publish(.left(node.participant(who)))
        case .leadChanged: publish(.lead(node.lead(of: key)))
        case .valueChanged(_, let name, let value, _):
            observers.values.send(name, value) { node.state(of: key)?.values }
        case .valuesReplaced(_, let old, let new): observers.values.replace(old, with: new)
        case .logAppended(_, let record):
            let entry = LogEntry(record)
            logHead = LogMark(after: record)
            participation.pendingEntries.removeAll { $0.id == entry.id }
            participation.log.send(.confirmed(entry))
        case .logRolledBack(_, let records):
            logHead = node.state(of: key)?.log.mark(count: records[0].index) ?? .start
            rollBack(records.map { LogEntry($0).id })
        case .logReplaced:
            // The closure would decide on what the ended readers have built.
            if !participation.log.subscribers.isEmpty { participation.decider = nil }
            participation.log = Broadcast(capacity: 1024)
        case .attachmentAdded(_, let record):
            willChangeAttachments(byAdding: true)
            attachments.append(Attachment(record, of: id))
            participation.journal.send(.added(Attachment(record, of: id)))
        case .attachmentRemoved(_, let removed):
            willChangeAttachments(byAdding: false)
            attachments.removeAll { $0.id == removed }
            participation.journal.send(.removed(removed))
        case .activityChanged(_, let activity):
            info?.activity = SessionActivity(activity)
            participation.events.send(.activityChanged(SessionActivity(activity)))
        case .optionsChanged(_, let options):
            participation.events.send(
                .optionsChanged(
                    Session.Options(options, node.state(of: key)?.lifetime ?? .untilEmpty)
                )
            )
        default: break
        }
    }

    /// Publishes one list for a run of additions or removals, because each list is a copy.
    func publishAttachments() {
        if unpublishedAreAdditions.take() != nil { participation.attachments.send(attachments) }
    }

    private func willChangeAttachments(byAdding isAdding: Bool) {
        if unpublishedAreAdditions != isAdding { publishAttachments() }
        unpublishedAreAdditions = isAdding
    }

    func rollBack(_ entries: [LogEntry.ID]) {
        participation.pendingEntries.removeAll { entries.contains($0.id) }
        participation.log.send(.rolledBack(entries))
    }

    /// Ends the local participation; raw message readers continue after a later join.
    func invalidate(_ reason: GroupSessionError) {
        publishAttachments()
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
        (info, liveObservers, failureSink, attachments) = (nil, nil, nil, [])
    }

    private func noteJoin(_ who: MeshSession.Participant, on node: isolated Node) {
        observers.turnover.send(Turnover(arriving: who))
        guard who.process == node.driver.engine.process,
            participation.local?.participantID != who.id
        else { return }
        for (channel, _) in queues where previousLocal != nil {
            let queue: SharedReadQueue = queue(channel, renewing: true)
            if previousLocal != who.id { queue.update { $0.removeUnclaimed() } }
        }
        let local: Participant = node.participant(who)
        (participation.local, participation.nonce, previousLocal) = (local, nil, who.id)
        if !node.isStopped { node.sends.open(key) }
        participation.events.send(.joined(local))
    }
}
