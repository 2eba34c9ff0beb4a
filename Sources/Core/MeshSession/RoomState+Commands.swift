import MeshConsensus
import MeshWire

extension RoomState {
    /// Does what `command` asks, or throws before it changed anything.
    mutating func perform(
        _ command: RoomCommand,
        from record: Command,
        at position: Position,
        ordinal: UInt8
    ) throws(CommandRefusal) -> CommandResult {
        guard let member = memberIndex(record.origin) else { throw .notMember }
        let origin = members[member].process

        // Commands that need no session.
        switch command {
        case .setProfile(let profile):
            set(profile, ofMemberAt: member)
            return .done
        case .startSession(let blueprint):
            return try start(record.session, blueprint, by: origin, at: position)
        case .acknowledgeConflict(let subject, let key):
            try acknowledge(Conflict.ID(record.session, subject, key))
            return .done
        case .acknowledgeConflicts(let receipts):
            return .counted(Int64(acknowledge(receipts)), version: position)
        case .requestLock(let name, let number):
            try locks.enqueue(number, of: origin, for: name, in: record.session, at: position)
            return .done
        case .releaseLock(let number):
            locks.release(number, of: origin, at: position)
            return .done
        case .setPolicy(let next, let isChange):
            if isChange || policy == nil { policy = next }
            return .done
        case .expireLocks(let start):
            guard origin.tag == leader else { throw .notLeader }
            locks.expire(absentSince: start, at: position)
            return .done
        default:
            break
        }

        guard let index = sessionIndex(record.session) else { throw .noSuchSession }
        // Commands of those that need not have joined.
        switch command {
        case .endSession(let isExpiry):
            try end(sessionAt: index, isExpiry: isExpiry, by: origin)
            return .done
        case .join(let nonce):
            return try join(
                sessionAt: index,
                members[member],
                nonce: nonce,
                at: position
            )
        case .expire(let participant):
            try expire(participant, sessionAt: index, by: origin)
            return .done
        case .removeEphemeral(let id, let key):
            guard let owner = sessions[index].participant(id) else { throw .noSuchParticipant(id) }
            if owner.process != origin {
                guard origin.tag == leader else { throw .notLeader }
                guard !owner.isPresent else { throw .notExpired }
            }
            removeEphemeralValues(of: id, key: key.isEmpty ? nil : key, sessionAt: index)
            return .done
        case .playback(let operation):
            // The leader starts what is ready, also in a session that it has not joined.
            try play(operation, by: origin, sessionAt: index, at: position)
            return .done
        default:
            break
        }

        guard let caller = sessions[index].participant(of: origin) else { throw .notJoined }
        switch command {
        case .setProfile, .startSession, .endSession, .join, .expire, .playback,
            .acknowledgeConflict, .removeEphemeral, .requestLock, .releaseLock, .expireLocks,
            .setPolicy, .acknowledgeConflicts:
            preconditionFailure("handled above: \(command.type)")
        case .leave:
            remove(caller.id, fromSessionAt: index, .left)
            return .done
        case .setActivity(let activity):
            try require(sessions[index].options.replacing, of: origin, sessionAt: index)
            let growth = activity.byteCount - sessions[index].activity.byteCount
            try requireRoom(forBytes: growth)
            sessions[index].activity = activity
            events.append(.activityChanged(record.session, activity))
            return .done
        case .setOptions(let options):
            let old = sessions[index].options
            let isGate = options.capacity != old.capacity || options.isLocked != old.isLocked
            let isRight = !options.hasSameRights(as: old)
            if isRight { try requireSteward(caller, sessionAt: index) }
            if isGate || !isRight { try require(old.mayLock, of: origin, sessionAt: index) }
            guard old != options else { return .done }
            sessions[index].options = options
            events.append(.optionsChanged(record.session, options))
            return .done
        case .remove(let target, let isBan, let note):
            try require(sessions[index].options.mayKick, of: origin, sessionAt: index)
            try remove(target, isBan: isBan, note: note, by: caller.id, sessionAt: index)
            return .done
        case .giveLead(let target):
            try give(to: target, by: caller, sessionAt: index)
            return .done
        case .takeLead:
            try take(by: caller, sessionAt: index)
            return .done
        case .setLeadMode(let mode):
            try requireSteward(caller, sessionAt: index)
            set(mode, by: caller, sessionAt: index)
            return .done
        case .acceptMove(_, let basis) where !basis.holds(in: sessions[index].log),
            .rejectMove(_, _, let basis) where !basis.holds(in: sessions[index].log):
            throw .stale
        case .append(let draft) where draft.answers != nil && rules.checksDecisions:
            // It does not say on which log it was decided.
            throw .stale
        case .appendCommands(let batch):
            try requireControl(caller, sessionAt: index)
            try append(batch, by: caller.id, sessionAt: index, at: position)
            return .done
        case .saveSnapshot(let snapshot, let previous):
            try requireControl(caller, sessionAt: index)
            try save(snapshot, replacing: previous, sessionAt: index, at: position)
            return .done
        case .listUndoneCommands(let commands):
            try requireControl(caller, sessionAt: index)
            try list(undone: commands, in: record.session, at: position)
            return .done
        case .declineHosting:
            for place in sessions[index].participants.indices
            where sessions[index].participants[place].id == caller.id {
                sessions[index].participants[place].declinesHosting = true
            }
            events.append(.sessionChanged(record.session))
            return .done
        case .append(let draft), .acceptMove(let draft, _):
            try requireControl(caller, sessionAt: index)
            return try append(draft, by: caller.id, sessionAt: index, at: position)
        case .refuseMove(let move, let note), .rejectMove(let move, let note, _):
            try refuse(move, note, by: caller.id, sessionAt: index)
            return .done
        case .addAttachment(let entry):
            try requireControl(caller, sessionAt: index)
            try add([entry], by: caller, sessionAt: index)
            return .done
        case .removeAttachment(let attachment):
            try require(sessions[index].options.removing, of: origin, sessionAt: index)
            try removeAttachment(attachment, sessionAt: index)
            return .done
        case .addAttachments(let entries):
            try requireControl(caller, sessionAt: index)
            try add(entries, by: caller, sessionAt: index)
            return .done
        case .removeAttachments(let ids):
            try require(sessions[index].options.removing, of: origin, sessionAt: index)
            for id in ids where sessions[index].attachment(id) != nil {
                try removeAttachment(id, sessionAt: index)
            }
            return .done
        case .requestState:
            let request = StateRequest(sessions[index], by: caller.id, at: position)
            events.append(.stateRequested(record.session, request))
            return .done
        case .put, .compareAndSet, .delete, .add, .insert, .withdraw, .edit, .putEphemeral,
            .importValues:
            try requireControl(caller, sessionAt: index)
            let writer: ValueWriter = ValueWriter(
                author: caller.id,
                isFinal: record.requiresPrimary,
                ordinal: ordinal
            )
            return try write(command, by: writer, sessionAt: index, at: position)
        }
    }

    mutating func set(_ profile: MemberProfile, ofMemberAt index: Int) {
        guard !members[index].profile.isSame(as: profile) else { return }
        members[index].profile = profile
        events.append(.profileChanged(members[index].process, profile))
    }

    private mutating func start(
        _ id: SessionID,
        _ blueprint: SessionBlueprint,
        by origin: ProcessID,
        at position: Position
    ) throws(CommandRefusal) -> CommandResult {
        guard id != .zero else { throw .invalid }
        guard sessionIndex(id) == nil else { throw .sessionExists }
        let holder = slotIndex(blueprint.slot)
        if let holder {
            let running = sessions[holder]
            // Two that start the same at once mean one session; who knows of it means a new one.
            if running.id != blueprint.expected,
                running.activity.isSameActivity(as: blueprint.activity)
            {
                return .merged(running.id)
            }
            try require(running.options.replacing, of: origin, sessionAt: holder)
        }
        guard sessions.count - (holder == nil ? 0 : 1) < rules.sessionLimit else {
            throw .full(.sessions, limit: rules.sessionLimit)
        }
        let freed = holder.map { sessions[$0].byteCount } ?? 0
        try requireRoom(forBytes: blueprint.activity.byteCount - freed)
        if let holder {
            end(sessionAt: holder, .replaced(by: blueprint.activity.identifier))
        }
        let session = RoomSession(
            id: id,
            initiator: origin,
            startedAt: position,
            blueprint: blueprint
        )
        let index = sessions.firstIndex { id < $0.id } ?? sessions.count
        sessions.insert(session, at: index)
        events.append(.sessionStarted(session))
        return .done
    }

    /// By the leader alone, and while nobody ever joined, if it is an expiry; else by control.
    private mutating func end(
        sessionAt index: Int,
        isExpiry: Bool,
        by origin: ProcessID
    ) throws(CommandRefusal) {
        let session = sessions[index]
        if isExpiry {
            guard origin.tag == leader else { throw .notLeader }
            guard !session.wasJoined else { throw .notExpired }
        } else {
            try require(session.options.ending, of: origin, sessionAt: index)
        }
        end(
            sessionAt: index,
            isExpiry ? .expired : .ended(by: origin, as: session.participant(of: origin))
        )
    }

    /// Throws unless a process, in the session or not, has a right of it.
    private func require(
        _ right: SessionRight,
        of origin: ProcessID,
        sessionAt index: Int
    ) throws(CommandRefusal) {
        let session = sessions[index]
        switch right {
        case .everyone: return
        case .initiator:
            guard session.initiator == origin else { throw .notInitiator }
        case .lead:
            let isHolder = session.participant(of: origin).map { $0.id == session.steward }
            guard isHolder ?? (session.steward == nil && session.initiator == origin) else {
                throw .notLead(holder: session.steward)
            }
        }
    }

    mutating func end(sessionAt index: Int, _ reason: SessionEndReason) {
        let session = sessions.remove(at: index)
        events.append(.sessionEnded(session.id, reason))
    }

    /// Capacity, lock and ban are decided here, so that no race breaks them.
    private mutating func join(
        sessionAt index: Int,
        _ member: RoomMember,
        nonce: UInt64,
        at position: Position
    ) throws(CommandRefusal) -> CommandResult {
        let session = sessions[index]
        if let present = session.participant(of: member.process) {
            throw .alreadyJoined(present.id)
        }
        guard !session.bans.contains(owner(of: member.process)) else { throw .banned }
        guard !session.options.isLocked else { throw .locked }
        let capacity = min(Int(session.options.capacity), Limits.participants)
        let isFull: Bool = session.participants.count >= capacity
        let displaced: ParticipantID? = isFull ? longestAway(in: session) : nil
        guard !isFull || displaced != nil else {
            throw .full(.participants, limit: capacity)
        }
        let number = session.nextNumber
        let (next, isOverflow) = number.addingReportingOverflow(1)
        guard !isOverflow else { throw .outOfRange }
        let participant = Participant(
            id: participantID(
                session: session.id,
                process: member.process,
                nonce: nonce
            ),
            number: number,
            process: member.process,
            joinedAt: position,
            isPresent: member.isPresent
        )
        guard session.participant(participant.id) == nil, !session.kicked.contains(participant.id)
        else { throw .invalid }
        if let displaced { remove(displaced, fromSessionAt: index, .expired) }
        sessions[index].nextNumber = next
        sessions[index].participants.append(participant)
        events.append(.participantJoined(session.id, participant))
        if participant.process == session.initiator { seat(participant, sessionAt: index) }
        assignLead(sessionAt: index, .first)
        if displaced != nil { forgetExpiredGuests() }
        return .joined(participant.id, number: number)
    }

    /// Returns the participant whose grace period ends early, so that a present member can take its place.
    ///
    /// A session that is meant for the whole room would otherwise fill up with crashed processes.
    private func longestAway(in session: RoomSession) -> ParticipantID? {
        guard rules.dropsAbsentEarly, session.participants.count == Limits.participants,
            Int(session.options.capacity) == Limits.participants
        else { return nil }
        // The session might end with its initiator.
        let away: [Participant] = session.participants.filter {
            !$0.isPresent && $0.process != session.initiator
        }
        return away.min { left, right in
            member(left.process)?.changedAt ?? .zero < member(right.process)?.changedAt ?? .zero
        }?.id
    }

    private mutating func expire(
        _ id: ParticipantID,
        sessionAt index: Int,
        by origin: ProcessID
    ) throws(CommandRefusal) {
        let owner: NodeID? = sessions[index].participant(id).map { self.owner(of: $0.process) }
        guard origin.tag == leader || rules.dropsAbsentEarly && owner == origin.nodeID else {
            throw .notLeader
        }
        guard let participant = sessions[index].participant(id) else {
            throw .noSuchParticipant(id)
        }
        guard !participant.isPresent else { throw .notExpired }
        remove(id, fromSessionAt: index, .expired)
        forgetExpiredGuests()
    }

    private mutating func remove(
        _ target: ParticipantID,
        isBan: Bool,
        note: String,
        by caller: ParticipantID,
        sessionAt index: Int
    ) throws(CommandRefusal) {
        guard let participant = sessions[index].participant(target) else {
            throw .noSuchParticipant(target)
        }
        let owner: NodeID = owner(of: participant.process)
        if isBan, !sessions[index].bans.contains(owner) {
            guard sessions[index].bans.count < SessionLimits.bans else {
                throw .full(.bans, limit: SessionLimits.bans)
            }
            sessions[index].bans.append(owner)
            sessions[index].bans.sort()
        }
        sessions[index].kicked.append(target)
        if sessions[index].kicked.count > retention.kicked {
            sessions[index].kicked.removeFirst()
        }
        remove(target, fromSessionAt: index, .removed(by: caller, note: note, isBan: isBan))
    }

    private func requireControl(
        _ caller: Participant,
        sessionAt index: Int
    ) throws(CommandRefusal) {
        guard sessions[index].options.control == .leadOnly else { return }
        try requireSteward(caller, sessionAt: index)
    }

    private func requireSteward(
        _ caller: Participant,
        sessionAt index: Int
    ) throws(CommandRefusal) {
        let steward = sessions[index].steward
        guard steward == caller.id else { throw .notLead(holder: steward) }
    }

    /// Throws if anything but values would take the room past a limit by growing so much.
    func requireRoom(forBytes growth: Int) throws(CommandRefusal) {
        guard growth > 0, growth > limits.spaceForOtherData(in: sessions) else { return }
        let isRoomFull: Bool = limits.usage(of: sessions) + growth > limits.roomBytes
        throw .full(.state, limit: isRoomFull ? limits.roomBytes : SessionLimits.stateBytes)
    }
}

extension SessionOptions {
    /// Who may end the session, by right and by control.
    fileprivate var ending: SessionRight { control == .leadOnly ? .lead : mayEnd }

    /// Who may replace the session or its activity, by right and by control.
    fileprivate var replacing: SessionRight { control == .leadOnly ? .lead : mayReplace }

    /// Who may take attachments out, by right and by control.
    fileprivate var removing: SessionRight { control == .leadOnly ? .lead : mayRemove }

    fileprivate func hasSameRights(as other: SessionOptions) -> Bool {
        control == other.control && mayEnd == other.mayEnd && mayReplace == other.mayReplace
            && mayKick == other.mayKick && mayLock == other.mayLock
            && mayRemove == other.mayRemove
    }
}
