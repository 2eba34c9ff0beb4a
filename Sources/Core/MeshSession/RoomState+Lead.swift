import MeshWire

extension RoomState {
    mutating func give(
        to target: ParticipantID,
        by caller: Participant,
        sessionAt index: Int
    ) throws(CommandRefusal) {
        let session = sessions[index]
        guard session.leadMode != .none else { throw .noLead }
        guard session.lead == caller.id else { throw .notLead(holder: session.lead) }
        guard let heir = session.participant(target) else { throw .noSuchParticipant(target) }
        guard heir.isPresent else { throw .participantAway(target) }
        sessions[index].isLeadReserved = false
        dismissIncumbent(sessionAt: index)
        setLead(target, sessionAt: index, .given)
    }

    mutating func take(
        by caller: Participant,
        sessionAt index: Int
    ) throws(CommandRefusal) {
        let session = sessions[index]
        switch session.leadMode {
        case .none:
            throw .noLead
        case .fixed where session.lead != nil && session.lead != caller.id:
            throw .notLead(holder: session.lead)
        case .fixed, .switchable:
            sessions[index].isLeadReserved = false
            dismissIncumbent(sessionAt: index)
            setLead(caller.id, sessionAt: index, .taken)
        }
    }

    mutating func set(_ mode: LeadMode, by caller: Participant, sessionAt index: Int) {
        guard sessions[index].leadMode != mode else { return }
        sessions[index].leadMode = mode
        sessions[index].isLeadReserved = false
        events.append(.leadModeChanged(sessions[index].id, mode))
        switch mode {
        case .none:
            setLead(nil, sessionAt: index, .mode)
        case .fixed, .switchable:
            if sessions[index].lead == nil { setLead(caller.id, sessionAt: index, .mode) }
        }
    }

    /// Makes the lead the host again; that is a change even if the lead stays who it was.
    private mutating func dismissIncumbent(sessionAt index: Int) {
        guard sessions[index].incumbent.take() != nil else { return }
        events.append(.sessionChanged(sessions[index].id))
    }

    /// The initiator has come: the lead is its own, whoever was faster, unless people have decided.
    mutating func seat(_ initiator: Participant, sessionAt index: Int) {
        guard sessions[index].isLeadReserved else { return }
        sessions[index].isLeadReserved = false
        if sessions[index].leadMode != .none { setLead(initiator.id, sessionAt: index, .first) }
    }

    /// Gives a session without a lead to the present participant that joined first, if its mode
    /// wants one.
    mutating func assignLead(sessionAt index: Int, _ reason: LeadChange) {
        let session = sessions[index]
        guard session.lead == nil, session.leadMode != .none else { return }
        setLead(session.successor, sessionAt: index, reason)
    }

    mutating func setLead(_ new: ParticipantID?, sessionAt index: Int, _ reason: LeadChange) {
        let old = sessions[index].lead
        guard old != new else { return }
        sessions[index].lead = new
        events.append(.leadChanged(sessions[index].id, old: old, new: new, reason))
    }

    /// Returns whether a member's disk keeps a session's values for it; an activity still frees its slot.
    private func outlastsProcesses(_ session: RoomSession) -> Bool {
        rules.tracksWrites && session.slot.isEmpty
            && session.values.count > session.values.totals.ephemeralCount
            && members.contains(where: \.process.isDurable)
    }

    /// Takes a participant out and does, in the same command, what follows from it: the lead's
    /// succession, the session's end.
    mutating func remove(
        _ id: ParticipantID,
        fromSessionAt index: Int,
        _ reason: ParticipantLeaveReason
    ) {
        guard let place = sessions[index].participants.firstIndex(where: { $0.id == id }) else {
            preconditionFailure("a participant that is removed is there: \(id)")
        }
        let participant = sessions[index].participants.remove(at: place)
        if sessions[index].incumbent == id { sessions[index].incumbent = nil }
        sessions[index].clearSeats()
        removeEphemeralValues(of: id, sessionAt: index)
        if reason == .processLeft || reason == .expired, sessions[index].lifetime == .untilEmpty,
            participant.process.isDurable || outlastsProcesses(sessions[index])
        {
            sessions[index].lifetime = .stored
        }
        storeMachine(sessionAt: index)
        let session = sessions[index]
        events.append(.participantLeft(session.id, participant, reason))
        let isOrphan =
            session.lifetime == .endsWhenInitiatorLeaves
            && participant.process == session.initiator
        let hasLog: Bool = rules.keepsLogs && !session.log.isUnused
        let isKept: Bool = session.lifetime == .stored && (session.values.count > 0 || hasLog)
        if isOrphan || session.participants.isEmpty && !isKept {
            end(sessionAt: index, isOrphan ? .initiatorLeft : .everyoneLeft)
        } else if session.lead == id {
            setLead(session.successor, sessionAt: index, .succeeded)
        }
    }
}
