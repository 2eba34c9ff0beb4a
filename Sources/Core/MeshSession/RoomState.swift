package import MeshConsensus
package import MeshWire

/// The room's replicated state: members, sessions, participants, values.
///
/// A deterministic machine behind the log (`30-consensus.md` D5, §12). Every replica applies the
/// same entries in the same order and so has the same state, gives the same results and the same
/// snapshot bytes. It has three inlets, ``apply(_:at:)``, ``install(_:departed:at:)`` and
/// ``restore(from:)``. A ``RoomObserver`` tells what changed.
package struct RoomState: Sendable {
    /// The processes of the room, sorted; those that are away are listed until they leave.
    package internal(set) var members: [RoomMember] = []
    /// The sessions, sorted by their names.
    package internal(set) var sessions: [RoomSession] = []
    /// What merges could not join and nobody has acknowledged.
    package internal(set) var conflicts = ConflictList()
    /// The holders and waiters of the locks of all sessions.
    package internal(set) var locks: LockTable = LockTable()
    /// `nil` until a member has chosen one.
    package internal(set) var policy: PartitionPolicy?
    /// The tag of the process that leads the view.
    package internal(set) var leader: UInt64 = 0
    /// The rules by which the next entry is applied; only a stored history has others than the current ones.
    package internal(set) var rules: RulesVersion = .initial

    /// The last entry that was applied; `nil` from a restore to the next one.
    package internal(set) var position: Position? = .zero

    /// The unfinished imports, sorted by session; each session has at most one.
    var imports: [ValueImport] = []
    var staged: StagedPages = StagedPages()

    var events: RecentEvents
    let paging: Paging
    let retention: Retention
    let digest: @Sendable ([UInt8]) -> Digest

    /// The state of a room that was just made; `digest` is the room's hash of 32 bytes.
    ///
    /// `pageDigest` is another one for pages of values.
    package init(
        retention: RetentionLimits = .standard,
        digest: @escaping @Sendable ([UInt8]) -> Digest,
        pageDigest: (@Sendable ([UInt8]) -> Digest)? = nil
    ) {
        let paging: Paging = Paging(retention, digest: pageDigest ?? digest)
        self.init(Retention(retention), paging, digest: digest)
    }

    init(
        _ retention: Retention,
        _ paging: Paging,
        digest: @escaping @Sendable ([UInt8]) -> Digest
    ) {
        self.retention = retention
        self.digest = digest
        self.paging = paging
        events = RecentEvents(limit: Int(retention.recentEntries))
    }

    /// The session of this name.
    package func session(_ id: SessionID) -> RoomSession? {
        sessionIndex(id).map { sessions[$0] }
    }

    /// The participants of a session, in the order of their joins; `nil` if it does not run.
    ///
    /// Asked for each message: a copy of the whole session would cost more than what is done with it.
    package func participants(of id: SessionID) -> [Participant]? {
        let sessions = sessions.span
        for index in sessions.indices where sessions[index].id == id {
            return sessions[index].participants
        }
        return nil
    }

    /// The member that is this process.
    package func member(_ process: ProcessID) -> RoomMember? {
        memberIndex(process).map { members[$0] }
    }

    /// The participants of every session whose process is away: the leader expires them after the
    /// grace.
    package var away: [(session: SessionID, participant: Participant)] {
        sessions.flatMap { session in
            session.participants.lazy.filter { !$0.isPresent }.map { (session.id, $0) }
        }
    }

    /// Whether a session has removed a process's participant, or keeps the process out by a ban.
    package func hasRemoved(
        _ process: ProcessID,
        as participant: ParticipantID?,
        from id: SessionID
    ) -> Bool {
        guard let index = sessionIndex(id) else { return false }
        if let participant { return sessions[index].kicked.contains(participant) }
        return sessions[index].bans.contains(owner(of: process))
    }

    /// The session that has this slot.
    package func session(inSlot slot: String) -> RoomSession? {
        slotIndex(slot).map { sessions[$0] }
    }

    /// The identifier of the participant that a join command of `process` with `nonce` will make.
    package func participantID(
        session: SessionID,
        process: ProcessID,
        nonce: UInt64
    ) -> ParticipantID {
        Participant.id(session: session, process: process, nonce: nonce, digest: digest)
    }

    /// Applies one command and says what became of it.
    ///
    /// A refused command changes nothing. Bytes that are no command are refused as well, alike on
    /// every replica; nothing traps.
    package mutating func result(
        of record: Command,
        at position: Position,
        ordinal: UInt8 = 0
    ) -> CommandResult {
        begin(at: position)
        if !staged.pages.isEmpty, staged.epoch != position.epoch { staged = StagedPages() }
        if rules < .current, let result = replayFormer(record, at: position) { return result }
        guard let command = try? RoomCommand(type: record.type, payload: record.payload) else {
            return .refused(.malformed)
        }
        do {
            try command.validate()
            guard record.fences.allSatisfy(locks.upholds) else { return .refused(.fenced) }
            if !record.requiresPrimary { try requireSpaceForConflicts(command) }
            let result: CommandResult = try perform(
                command,
                from: record,
                at: position,
                ordinal: ordinal
            )
            if command.isLasting, rules.tracksWrites, let index = sessionIndex(record.session) {
                sessions[index].writes.record(
                    isFinal: record.requiresPrimary,
                    mayDelete: command.mayDelete,
                    at: position
                )
            }
            return result
        } catch {
            return .refused(error)
        }
    }

    mutating func begin(at position: Position) {
        self.position = position
        events.begin(at: position)
        guard !imports.isEmpty else { return }
        imports = imports.filter { session($0.session)?.participant($0.owner) != nil }
    }

    package var limits: StateLimits { rules.limits }

    /// The bytes of all sessions.
    var byteCount: Int { sessions.reduce(0) { $0 + $1.byteCount } }

    /// The node that answers for a process: its own, or the one that let a program in.
    func owner(of process: ProcessID) -> NodeID { member(process)?.profile.owner ?? process.nodeID }

    func sessionIndex(_ id: SessionID) -> Int? {
        // Iterating over the elements would copy each.
        let sessions: Span<RoomSession> = sessions.span
        for index in sessions.indices where sessions[index].id == id { return index }
        return nil
    }

    func slotIndex(_ slot: String) -> Int? {
        guard !slot.isEmpty else { return nil }
        return sessions.firstIndex { $0.slot.utf8.elementsEqual(slot.utf8) }
    }

    func memberIndex(_ process: ProcessID) -> Int? {
        members.firstIndex { $0.process == process }
    }

    func memberIndex(_ origin: Origin) -> Int? {
        members.firstIndex { Origin($0.process) == origin }
    }
}

extension RoomState: StateMachine {
    /// Applies one command and answers with the bytes of its ``CommandResult``.
    package mutating func apply(_ command: Command, at position: Position) -> [UInt8] {
        if rules >= .batchedWrites, let parts = WriteBatch.split(command) {
            begin(at: position)
            return WriteBatch.encode(
                parts.indices.map { self.result(of: parts[$0], at: position, ordinal: UInt8($0)) }
            )
        }
        let result: CommandResult = result(of: command, at: position)
        return rules.mergesLosslessly ? ResultRecord(result, of: command).encoded : result.encoded
    }

    /// Whether what the origin was told of the first result still holds with the second.
    ///
    /// Versions and numbers differ from branch to branch; what counts is that nothing was promised
    /// that was then refused. Bytes that are no result are compared as they are.
    package func isSameOutcome(of command: Command, _ left: [UInt8]?, _ right: [UInt8]?) -> Bool {
        if WriteBatch.split(command) != nil {
            return zip(command.parts(with: left), command.parts(with: right)).allSatisfy {
                isSameOutcome(of: $0.command, $0.result, $1.result)
            }
        }
        guard let left, let right else {
            // The side that has forgotten a deletion's result is the one that its origin has heard.
            if command.type == CommandType.delete.rawValue {
                return (try? CommandResult(decoding: left ?? right ?? [])) == .done
            }
            // Only what expects something can have been done here and refused there.
            return command.type != CommandType.compareAndSet.rawValue
        }
        guard let former = try? CommandResult(decoding: left),
            let latter = try? CommandResult(decoding: right)
        else { return left == right }
        switch (former, latter) {
        case (.refused, _): return true
        case (_, .refused): return false
        case (.merged(let session), .merged(let other)): return session == other
        case (.merged, _), (_, .merged): return false
        case (.appended(let index, _), .appended(let other, _)): return index == other
        case (.done, _), (.joined, _), (.stored, _), (.counted, _), (.appended, _): return true
        }
    }

    /// Takes a committed view over: who is in it, who leads it, who left for good.
    ///
    /// Members out of the view are away and so are their participants; those in it are back. A
    /// process that left, or whose node is in the view with a new incarnation, is gone at once
    /// with its participants: nothing of a former life is inherited (`30-consensus.md` D9).
    package mutating func install(_ view: View, departed: [ProcessID], at position: Position) {
        install(
            members: view.members.map(\.process),
            leader: view.epoch.proposer,
            departed: departed,
            isPrimary: view.primary,
            rules: view.rules,
            at: position
        )
    }
}

extension Command {
    /// The record of a command of the room's state; whoever signs it sets the signature.
    ///
    /// `session` is all zero for ``RoomCommand/setProfile(_:)``.
    package init(
        _ command: RoomCommand,
        session: SessionID = .zero,
        level: WriteLevel = .majority,
        requiresPrimary: Bool = false,
        origin: Origin,
        sequence: UInt64,
        acknowledgedUpTo: UInt64 = 0
    ) {
        self.init(
            type: command.type.rawValue,
            level: level,
            requiresPrimary: requiresPrimary,
            origin: origin,
            sequence: sequence,
            acknowledgedUpTo: acknowledgedUpTo,
            session: session,
            payload: command.payload
        )
    }
}
