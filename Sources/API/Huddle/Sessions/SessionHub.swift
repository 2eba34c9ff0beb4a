import MeshEngine
import MeshSession
import MeshWire

/// Owns the components of one session, and routes that session's events to them.
final class SessionHub {
    let context: SessionContext
    let participants: ParticipantTracker
    let inbox: SessionInbox
    let latest: LatestService
    let host: HostTracker
    let hosted: HostedStateService
    let values: ValueService
    let log: LogService
    let moves: MoveService
    let machine: MachineService
    let state: StateService
    let journal: JournalService
    let playback: PlaybackService

    /// The local participant before the present one.
    private var previousLocal: ParticipantID?

    init(_ context: SessionContext, contents: ContentStore, servesClients: Bool) {
        self.context = context
        participants = ParticipantTracker(context)
        inbox = SessionInbox(context, opensChannels: servesClients)
        latest = LatestService(context)
        host = HostTracker(context)
        hosted = HostedStateService(context, host: host, latest: latest)
        values = ValueService(context)
        log = LogService(context)
        moves = MoveService(context, log: log)
        machine = MachineService(context)
        state = StateService(context)
        journal = JournalService(context, contents: contents)
        playback = PlaybackService(context)
    }

    func handle(_ event: RoomEvent) {
        let profiles: ProfileCache = context.profiles
        switch event {
        case .participantJoined(_, let who):
            didArrive(who)
            publish(.joined(profiles.participant(who)))
        case .participantBack(_, let who), .participantReturned(_, let who):
            didArrive(who)
            publish(.returned(profiles.participant(who)))
        case .participantAway(_, let who): publish(.away(profiles.participant(who)))
        case .participantLeft(_, let who, let reason):
            // A merge can remove a participant and restore it in one step.
            if who.process == context.port.process, context.state?.participant(who.id) == nil {
                context.port.sends.close(context.id)
                invalidate(
                    GroupSessionError(reason, of: who.id, in: context.state) {
                        profiles.participant($0)
                    }
                )
            }
            participants.publish(Turnover(who, leavingBecause: reason))
            publish(.left(profiles.participant(who)))
        case .leadChanged: publish(.lead(context.lead))
        case .valueChanged(_, let key, let value, _): values.didChange(key, to: value)
        case .valuesReplaced(_, let old, let new): values.didReplace(old, with: new)
        case .logAppended(_, let record): log.didAppend(record)
        case .logRolledBack(_, let records): log.didRollBack(records)
        case .logReplaced:
            // The closure would decide on what the ended readers have built.
            if !log.readers.isEmpty { moves.dropDecider() }
            log.endReaders()
        case .attachmentAdded(_, let record): journal.didAdd(record)
        case .attachmentRemoved(_, let id): journal.didRemove(id)
        case .activityChanged(_, let activity): participants.didChange(SessionActivity(activity))
        case .optionsChanged(_, let options): participants.didChange(options)
        default: break
        }
    }

    /// Tells the readers and the hosted states who the host is now.
    func publishHost() {
        host.publish()
        hosted.review()
    }

    func didChangeProfile(of process: ProcessID) {
        guard let who = context.state?.participant(of: process) else { return }
        publish(.profile(context.profiles.participant(who)))
    }

    /// Ends the local participation; readers of plain channels continue after a later join.
    func invalidate(_ reason: GroupSessionError) {
        journal.publish()
        context.didLeave(reason)
        participants.endParticipation(reason)
        hosted.review()
        log.endParticipation()
        journal.endParticipation()
        playback.endParticipation()
        moves.endParticipation()
        state.endParticipation()
        inbox.endParticipation()
    }

    /// Ends the session; the sequences of later readers finish at once.
    func finish(_ reason: GroupSessionError) {
        context.didEnd(reason)
        invalidate(reason)
        participants.finish()
        values.finish()
        inbox.finish()
        host.finish()
        machine.finish()
        latest.finish()
    }

    private func publish(_ change: @autoclosure () -> ParticipantChange) {
        inbox.forgetSenders()
        participants.publish(change())
    }

    private func didArrive(_ who: MeshSession.Participant) {
        participants.publish(Turnover(arriving: who))
        guard who.process == context.port.process, context.local?.participantID != who.id else {
            return
        }
        if let previous = exchange(&previousLocal, with: who.id) {
            inbox.renewQueues(keepingUnclaimed: previous == who.id)
        }
        let local: Participant = context.profiles.participant(who)
        context.didJoin(as: local)
        inbox.openSends()
        participants.didJoin(as: local)
    }
}
