package import MeshWire

extension RoomSession {
    /// The host, which decides moves; `nil` in a session without a lead.
    ///
    /// It is the ``incumbent``, else the lead, else the present participant that joined first. Those that
    /// decline the role come last.
    package var arbiter: ParticipantID? {
        guard let lead else { return nil }
        if let incumbent, participant(incumbent)?.canHost == true { return incumbent }
        let holder: Participant? = participant(lead).flatMap { $0.isPresent ? $0 : nil }
        if holder?.declinesHosting == false { return lead }
        return participants.first(where: \.canHost)?.id ?? holder?.id
            ?? successor
    }

    /// Whether the move was answered, or one of the same participant after it.
    package func isDecided(_ move: MoveID) -> Bool {
        participant(move.participant).map { move.number <= $0.decidedMove } ?? false
    }
}

extension RoomState {
    mutating func append(
        _ draft: LogDraft,
        by author: ParticipantID,
        sessionAt index: Int,
        at position: Position
    ) throws(CommandRefusal) -> CommandResult {
        let before = sessions[index].log
        guard before.machine == nil else { throw .wrongKind }
        let record = LogRecord(
            index: before.nextIndex,
            position: position,
            author: author,
            draft: draft
        )
        guard record.index < UInt64.max else { throw .outOfRange }
        var after = before
        after.append(record, keeping: Int(retention.logEntries))
        try requireRoom(forBytes: after.byteCount - before.byteCount)
        if let move = draft.answers { try decide(move, by: author, sessionAt: index) }
        sessions[index].log = after
        events.append(.logAppended(sessions[index].id, record))
        return .appended(index: record.index, version: position)
    }

    mutating func append(
        _ batch: CommandBatch,
        by author: ParticipantID,
        sessionAt index: Int,
        at position: Position
    ) throws(CommandRefusal) {
        var log: OrderedLog = sessions[index].log
        let records: [LogRecord] = try log.append(batch, by: author, at: position)
        try replaceLog(with: log, sessionAt: index)
        for record in records { events.append(.logAppended(sessions[index].id, record)) }
    }

    mutating func save(
        _ snapshot: MachineSnapshot,
        replacing previous: Position,
        sessionAt index: Int,
        at position: Position
    ) throws(CommandRefusal) {
        var log: OrderedLog = sessions[index].log
        try log.save(
            snapshot,
            replacing: previous,
            keeping: Int(retention.logEntries),
            at: position
        )
        try replaceLog(with: log, sessionAt: index)
        storeMachine(sessionAt: index)
        events.append(.sessionChanged(sessions[index].id))
    }

    mutating func take(_ replay: LogReplay, into id: SessionID, at position: Position) {
        guard let index = sessionIndex(id) else { return }
        // The plan has reserved the space, and has kept what did not fit.
        let space: Int =
            rules.mergesLosslessly
            ? MachineLimits.logBytes - sessions[index].log.byteCount
            : limits.spaceForOtherData(in: sessions)
        let records: [LogRecord] = replay.apply(
            to: &sessions[index].log,
            space: space,
            backlogLimit: rules.mergedBacklogBytes,
            at: position
        )
        for record in records { events.append(.logAppended(id, record)) }
        events.append(.sessionChanged(id))
    }

    /// Lets a state machine outlast its programs if the room has a disk.
    mutating func storeMachine(sessionAt index: Int) {
        guard sessions[index].log.machine != nil, sessions[index].isStorable,
            members.contains(where: \.process.isDurable)
        else { return }
        sessions[index].lifetime = .stored
    }

    private mutating func replaceLog(
        with log: OrderedLog,
        sessionAt index: Int
    ) throws(CommandRefusal) {
        try requireRoom(forBytes: log.byteCount - sessions[index].log.byteCount)
        sessions[index].log = log
    }

    mutating func refuse(
        _ move: MoveID,
        _ note: String,
        by author: ParticipantID,
        sessionAt index: Int
    ) throws(CommandRefusal) {
        try decide(move, by: author, sessionAt: index)
        events.append(.moveRefused(sessions[index].id, move, note: note))
    }

    /// Notes that a move is answered; of two answers to one the first counts.
    private mutating func decide(
        _ move: MoveID,
        by author: ParticipantID,
        sessionAt index: Int
    ) throws(CommandRefusal) {
        let session = sessions[index]
        guard session.leadMode != .none else { throw .noLead }
        guard session.arbiter == author else { throw .notLead(holder: session.arbiter) }
        let place = session.participants.firstIndex { $0.id == move.participant }
        guard let place else { throw .noSuchParticipant(move.participant) }
        guard !session.isDecided(move) else { throw .moveDecided }
        sessions[index].participants[place].decidedMove = move.number
    }
}
