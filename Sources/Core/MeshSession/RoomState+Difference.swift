import MeshWire

/// The events that lead from one state to another, where nobody recorded them.
///
/// What left comes before what came, so that nobody is seen twice; both are sorted.
struct RoomDifference {
    private(set) var events: [RoomEvent] = []

    init(from old: RoomState, to new: RoomState) {
        for session in old.sessions where new.session(session.id) == nil {
            // Who has its slot now took its place, here or on the way.
            let heir = new.session(inSlot: session.slot)
            events.append(
                .sessionEnded(
                    session.id,
                    heir.map { .replaced(by: $0.activity.identifier) } ?? .unobserved
                )
            )
        }
        for member in old.members where new.member(member.process) == nil {
            events.append(.memberLeft(member.process))
        }
        for member in new.members { append(member, from: old.member(member.process)) }
        events += Self.events(from: old.conflicts, to: new.conflicts)
        for session in new.sessions {
            if let before = old.session(session.id), session.continues(before) {
                append(session, from: before)
                if session.hostDecliners != before.hostDecliners
                    || session.log.machine != before.log.machine
                {
                    events.append(.sessionChanged(session.id))
                }
            } else {
                if old.session(session.id) != nil {
                    events.append(.sessionEnded(session.id, .unobserved))
                }
                events += RoomDifference(bringing: session).events
            }
        }
    }

    /// The events that bring a session into being as it stands.
    init(bringing session: RoomSession) {
        events.append(.sessionStarted(session.started))
        append(session, from: session.started)
    }

    private mutating func append(_ member: RoomMember, from old: RoomMember?) {
        if let old {
            if old.isPresent != member.isPresent {
                events.append(
                    member.isPresent ? .memberBack(member.process) : .memberAway(member.process)
                )
            }
        } else {
            events.append(.memberJoined(member.process))
            if !member.isPresent { events.append(.memberAway(member.process)) }
        }
        if !(old?.profile ?? MemberProfile()).isSame(as: member.profile) {
            events.append(.profileChanged(member.process, member.profile))
        }
    }

    private mutating func append(_ session: RoomSession, from old: RoomSession) {
        let id = session.id
        if session.activity != old.activity {
            events.append(.activityChanged(id, session.activity))
        }
        if session.options != old.options {
            events.append(.optionsChanged(id, session.options))
        }
        for participant in old.participants where session.participant(participant.id) == nil {
            events.append(.participantLeft(id, participant, .unobserved))
        }
        for participant in session.participants {
            let before = old.participant(participant.id)
            if before == nil { events.append(.participantJoined(id, participant)) }
            guard before?.isPresent ?? true != participant.isPresent else { continue }
            events.append(
                participant.isPresent
                    ? .participantBack(id, participant) : .participantAway(id, participant)
            )
        }
        if session.leadMode != old.leadMode {
            events.append(.leadModeChanged(id, session.leadMode))
        }
        if session.lead != old.lead {
            events.append(.leadChanged(id, old: old.lead, new: session.lead, .unobserved))
        }
        events += Self.events(from: old.values, to: session.values, in: id)
        append(session.journal, in: id, from: old.journal)
        append(session.log, in: id, from: old.log)
        appendRefusedMoves(of: session, from: old)
        if session.playback != old.playback { events.append(.playbackChanged(id)) }
    }

    /// A refusal leaves only the number of its move in the state, so its note is lost.
    private mutating func appendRefusedMoves(of session: RoomSession, from old: RoomSession) {
        for participant in session.participants {
            let move: MoveID = MoveID(participant: participant.id, number: participant.decidedMove)
            guard old.participant(participant.id) != nil, !old.isDecided(move),
                !session.log.entries.contains(where: { $0.draft.answers == move })
            else { continue }
            events.append(.moveRefused(session.id, move, note: ""))
        }
    }

    /// Rolls the old log back to the last entry that both have, and appends the rest of the new one.
    private mutating func append(_ log: OrderedLog, in id: SessionID, from old: OrderedLog) {
        let overlap: UInt64 = max(old.firstIndex, log.firstIndex)
        let lastCommon: LogRecord? = old.entries.last { log.entry(at: $0.index) == $0 }
        let fork: UInt64 = lastCommon.map { $0.index + 1 } ?? overlap
        let lost: [LogRecord] = old.entries.filter { $0.index >= fork }
        if !lost.isEmpty { events.append(.logRolledBack(id, lost)) }
        // Without a common entry, the logs may have parted earlier. A gap in the indices shows that by itself.
        let isUncertain: Bool = lastCommon == nil && overlap > 0 && log.firstIndex <= old.nextIndex
        if isUncertain { events.append(.logReplaced(id)) }
        for record in log.entries where isUncertain || record.index >= fork {
            events.append(.logAppended(id, record))
        }
    }

    private mutating func append(
        _ journal: [JournalRecord],
        in id: SessionID,
        from old: [JournalRecord]
    ) {
        guard journal != old else { return }
        let (former, present) = (Set(old.map(\.entry.id)), Set(journal.map(\.entry.id)))
        for record in old where !present.contains(record.entry.id) {
            events.append(.attachmentRemoved(id, record.entry.id))
        }
        for record in journal where !former.contains(record.entry.id) {
            events.append(.attachmentAdded(id, record))
        }
    }

    /// Returns an event for each of the first conflicts that differ; the list itself has the others.
    static func events(from old: ConflictList, to new: ConflictList) -> [RoomEvent] {
        var byteCount: Int = 0
        return ConflictDifference(from: old, to: new).prefix(SessionLimits.conflictEvents).sorted()
            .compactMap { id in
                guard let conflict = new[id] else {
                    return .conflictSettled(id.session, id.subject, key: id.key)
                }
                defer { byteCount += conflict.byteCount }
                return byteCount < SessionLimits.recentBytes / 2 ? .conflictFound(conflict) : nil
            }
    }

    /// Returns an event for each removal and then for each write, or else one for all.
    static func events(from old: ValueTable, to new: ValueTable, in id: SessionID) -> [RoomEvent] {
        var removals: [RoomEvent] = []
        var writes: [RoomEvent] = []
        var byteCount: Int = 0
        for change in ValueDifference(from: old, to: new) {
            let event: RoomEvent = .valueChanged(
                id,
                key: change.key,
                value: change.new,
                by: change.new?.author
            )
            if change.new == nil { removals.append(event) } else { writes.append(event) }
            byteCount += change.byteCount
            guard removals.count + writes.count <= SessionLimits.valueEvents,
                byteCount <= SessionLimits.recentBytes / 2
            else { return [.valuesReplaced(id, old: old, new: new)] }
        }
        return removals + writes
    }
}

extension RoomSession {
    /// Whether this is the same session to its participants.
    ///
    /// If both sides of a partition start one standing session, the merge moves the loser's participants into the winner's.
    fileprivate func continues(_ old: RoomSession) -> Bool {
        startedAt == old.startedAt || old.participants.contains { participant($0.id) != nil }
    }

    /// The session as it was when it started: nobody in it, no values.
    fileprivate var started: RoomSession {
        RoomSession(
            id: id,
            initiator: initiator,
            startedAt: startedAt,
            blueprint: SessionBlueprint(
                activity: activity,
                lifetime: lifetime,
                leadMode: leadMode,
                options: options,
                slot: slot
            )
        )
    }
}
