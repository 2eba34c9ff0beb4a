import MeshTimeline
import MeshConsensus
import MeshWire

/// Decides what a merge takes from the losing branch (`30-consensus.md` §9, outcome per datum).
///
/// Compares three states: where the branches parted, the winner's and the loser's. What only the
/// loser changed is applied, what can be joined is joined, and the rest stays the winner's and is
/// listed as a conflict. For a process of the losing view its own branch is the authority on where it
/// takes part, unless it has joined in a later view of the winner's. Without the common state,
/// ``RevisionComparison`` tells who changed what.
/// Ephemeral values, locks, the policy and ``FinalWrites`` are not compared: the winner's stay.
struct RoomMerge: MergePlanner {
    let base: RoomState?
    let ours: RoomState
    let theirs: RoomState
    /// The members of the losing view.
    let members: [ProcessID]
    private let losingEpoch: Epoch
    private let winners: [ProcessID]
    private let commands: [LosingBranch.BranchCommand]
    private let limits: StateLimits = .standard
    private let revisions: RevisionComparison
    private(set) var patch = RoomPatch()
    private var tables: TableMerge
    /// Sessions of the loser's whose values went into the winner's session of the same slot.
    private var folded: [SessionID] = []
    /// The conflicts that are about whole sessions.
    private var disputed: [Conflict.ID] = []
    /// The state machines to merge, once it is known how much space the sessions leave.
    private var machines: [(loser: OrderedLog, winner: RoomSession)] = []

    init(_ branch: LosingBranch, ours: RoomState, theirs: RoomState) {
        base = branch.base as? RoomState
        self.ours = ours
        self.theirs = theirs
        members = branch.members.sorted()
        losingEpoch = branch.epoch
        winners = branch.winners
        commands = branch.commands
        revisions = RevisionComparison(history: branch.history)
        tables = TableMerge(branch, ours: ours, theirs: theirs)
        mergeProfiles()
        mergeSessions()
        let attached: Int = patch.sessions.flatMap(\.added).reduce(0) { $0 + $1.entry.byteCount }
        let replayed: Int = replayCommands(
            space: limits.spaceForOtherData(in: remainingSessions) - attached
        )
        tables.space = limits.roomBytes - limits.usage(of: remainingSessions) - attached - replayed
    }

    mutating func step() -> MergePlan? {
        guard tables.advance() else { return nil }
        tables.finish(&patch)
        patch.sessions.removeAll(where: \.isEmpty)
        let (bytes, pages): ([UInt8], [any Page]) = patch.encoded(ours.paging)
        var plan: MergePlan = MergePlan(outcomes: outcomes(of: commands), patch: bytes)
        var known: Set<Digest> = tables.known
        plan.pages = pages.filter { known.insert($0.digest).inserted }
        return plan
    }

    private var values: ValueMerge { tables.rules }
    private var finals: FinalWrites { tables.rules.finals }

    /// The winner's sessions that stay, and those that come.
    private var remainingSessions: [RoomSession] {
        ours.sessions.filter { !patch.ended.contains($0.id) } + patch.started
    }

    private func isTheirs(_ process: ProcessID) -> Bool { members.contains(process) }

    /// Whether the process is in the winning view, so that only that branch knows its sessions.
    private func isOurs(_ process: ProcessID) -> Bool {
        !isTheirs(process) && ours.member(process)?.isPresent == true
    }

    /// Returns whether a participant of the winner's joined after its process had left the losing view.
    ///
    /// A leader that was paused or cut off still lists the members that have gone on without it.
    private func hasJoinedSince(_ participant: Participant) -> Bool {
        winners.contains(participant.process) && participant.joinedAt.epoch > losingEpoch
    }

    private mutating func mergeProfiles() {
        for member in theirs.members where isTheirs(member.process) {
            guard let mine = ours.member(member.process),
                !mine.profile.isSame(as: member.profile)
            else { continue }
            patch.profiles.append(.init(process: member.process, profile: member.profile))
        }
    }

    // MARK: Sessions

    private mutating func mergeSessions() {
        var departures: [RoomPatch.Session] = []
        // First what ends, since that frees its slot for what comes.
        for session in ours.sessions where theirs.session(session.id) == nil {
            // Nobody there knew it, or they ended it.
            let before: RoomSession? = base?.session(session.id)
            let ending: RevisionComparison.Ending = ending(of: session, missingOn: .loser)
            guard ending != .neverKnewIt else { continue }
            // These participants saw the session end, and do not return with it.
            var changes: RoomPatch.Session = RoomPatch.Session(id: session.id)
            changes.left = session.participants
                .filter {
                    isTheirs($0.process) && !hasJoinedSince($0)
                        && (base == nil || before?.participant($0.id) != nil)
                }
                .map { .init(participant: $0.id, isRemoval: false) }
            let remains: Bool = changes.isEmpty || changes.left.count < session.participants.count
            if finals.protects(session) {
                // It ends only if these were its last participants, and it has nothing to keep.
                if !changes.isEmpty { departures.append(changes) }
            } else if ending == .contested, remains || session.outlastsMerges {
                surfaceEnding(of: session, isKept: true)
                if !changes.isEmpty { departures.append(changes) }
            } else {
                patch.ended.append(session.id)
                if ending == .contested { tables.list(session, since: before, isLosers: false) }
            }
        }
        for session in theirs.sessions {
            if let mine = ours.session(session.id) {
                merge(session, into: mine)
            } else {
                bring(session)
            }
        }
        patch.sessions += departures
    }

    /// What the branch that lacks a session did with it.
    private func ending(
        of session: RoomSession,
        missingOn side: SharedHistory.Side
    ) -> RevisionComparison.Ending {
        guard let base else { return revisions.ending(of: session, missingOn: side) }
        guard let before = base.session(session.id) else { return .neverKnewIt }
        return session.differs(from: before) ? .contested : .endedIt
    }

    /// A session that the winner lacks: it ended it, or never had it.
    private mutating func bring(_ session: RoomSession) {
        let ending: RevisionComparison.Ending = ending(of: session, missingOn: .winner)
        guard ending != .endedIt, !finals.protects(session) || finals.hasUnmergedWrites(session)
        else { return }
        if let holder = ours.session(inSlot: session.slot), !patch.ended.contains(holder.id) {
            // One session has the slot, and it is the winner's (`40-groupactivities.md` §3.1).
            if base?.session(session.id) == nil,
                holder.activity.isSameActivity(as: session.activity)
            {
                fold(session, into: holder)
            } else {
                drop(session, kept: .init(holder.activity))
            }
            return
        }
        guard remainingSessions.count < Limits.sessions,
            limits.spaceForOtherData(in: remainingSessions + [session]) >= 0
        else { return drop(session, kept: .init(nil)) }
        if ending == .contested { surfaceEnding(of: session, isKept: false) }
        var session: RoomSession = session
        session.keep(session.participants.filter { !isOurs($0.process) })
        patch.started.append(session)
        tables.bring(session)
    }

    private mutating func dispute(_ conflict: Conflict) {
        disputed.append(conflict.id)
        tables.list(conflict)
    }

    /// There is no place for a session of the loser's.
    private mutating func drop(_ session: RoomSession, kept: Conflict.Side) {
        dispute(
            Conflict(
                about: .session,
                of: session.id,
                kept: kept,
                lost: [
                    .init(
                        content: .bytes(
                            Array(session.activity.payload.prefix(Limits.valueBytes))
                        ),
                        author: .zero,
                        version: session.startedAt
                    )
                ]
            )
        )
        tables.list(session, since: base?.session(session.id), isLosers: true)
    }

    /// Both branches started the same in one slot: the values meet in the winner's session.
    ///
    /// Its participants do not: each is offered the winner's session and joins it by its own will.
    private mutating func fold(_ session: RoomSession, into mine: RoomSession) {
        var changes = RoomPatch.Session(id: mine.id)
        tables.merge(session, into: mine, from: nil)
        mergeJournal(of: session, into: mine, nil, &changes)
        if finals.hasUnmergedWrites(session) { machines.append((session.log, mine)) }
        folded.append(session.id)
        patch.sessions.append(changes)
    }

    /// One branch ended the session, the other went on with it: it lives, and that is said.
    private mutating func surfaceEnding(of session: RoomSession, isKept: Bool) {
        // A standing session ends whenever it is empty and starts again on demand, so nobody decided anything.
        guard !session.isStanding || session.hasData else { return }
        dispute(
            Conflict(
                about: .ending,
                of: session.id,
                kept: .init(
                    content: .bytes([]),
                    author: .zero,
                    version: isKept ? session.startedAt : .zero
                ),
                lost: [.init(nil)]
            )
        )
    }

    private mutating func merge(_ session: RoomSession, into mine: RoomSession) {
        let before = base?.session(session.id)
        var changes = RoomPatch.Session(id: session.id)
        mergeParticipants(of: session, into: mine, before, &changes)
        for ban in session.bans where !mine.bans.contains(ban) {
            guard mine.bans.count + changes.bans.count < SessionLimits.bans else { break }
            changes.bans.append(ban)
        }
        changes.kicked = session.kicked.filter { !mine.kicked.contains($0) }
        tables.merge(session, into: mine, from: before)
        mergeJournal(of: session, into: mine, before, &changes)
        if finals.hasUnmergedWrites(session) { machines.append((session.log, mine)) }
        // A node that restarts before its join has finished begins the room's session without the room's name.
        let isBlank: Bool =
            before == nil && session.activity.payload.isEmpty
            && session.activity.identifier == mine.activity.identifier
            && session.startedAt != mine.startedAt
        if session.activity != mine.activity, base == nil || session.activity != before?.activity,
            !isBlank
        {
            dispute(
                Conflict(
                    about: .activity,
                    of: session.id,
                    kept: .init(mine.activity),
                    lost: [.init(session.activity)]
                )
            )
        }
        patch.sessions.append(changes)
    }

    /// Returns how much of `space` the commands take.
    private mutating func replayCommands(space: Int) -> Int {
        var growth: Int = 0
        for (loser, winner) in machines {
            let merge: MachineMerge = MachineMerge(
                of: loser,
                into: winner,
                history: revisions.history,
                space: space - growth
            )
            if let log = merge.replay { patch.replays.append(.init(session: winner.id, log: log)) }
            for remains in merge.remains { tables.list(remains) }
            growth += merge.growth
        }
        return growth
    }

    private func mergeParticipants(
        of session: RoomSession,
        into mine: RoomSession,
        _ before: RoomSession?,
        _ changes: inout RoomPatch.Session
    ) {
        for participant in session.participants where mine.participant(participant.id) == nil {
            guard ours.member(participant.process) != nil,
                mine.participant(of: participant.process).map(hasJoinedSince) != true,
                !mine.kicked.contains(participant.id),
                !mine.bans.contains(theirs.owner(of: participant.process))
            else { continue }
            // Where the process lives decides whether it takes part: it is there, or it was taken
            // out here although nobody there did.
            let isWinners =
                isOurs(participant.process) || mine.participant(of: participant.process) != nil
            guard isTheirs(participant.process) || !isWinners else { continue }
            changes.joined.append(
                .init(participant: participant.id, process: participant.process)
            )
        }
        for participant in mine.participants where session.participant(participant.id) == nil {
            if session.kicked.contains(participant.id) {
                changes.left.append(.init(participant: participant.id, isRemoval: true))
            } else if isTheirs(participant.process), !hasJoinedSince(participant) {
                changes.left.append(.init(participant: participant.id, isRemoval: false))
            }
        }
        let room = Limits.participants - mine.participants.count + changes.left.count
        if changes.joined.count > room { changes.joined.removeLast(changes.joined.count - room) }
    }

    // MARK: Journal

    /// Attachments unite by their identifiers; one that either branch took out stays out.
    private mutating func mergeJournal(
        of session: RoomSession,
        into mine: RoomSession,
        _ before: RoomSession?,
        _ changes: inout RoomPatch.Session
    ) {
        guard session.journal != mine.journal else { return }
        let (here, there) = (
            Set(mine.journal.map(\.entry.id)), Set(session.journal.map(\.entry.id))
        )
        let former: Set<AttachmentID> = Set((before?.journal ?? []).map(\.entry.id))
        func wasWithdrawn(_ record: JournalRecord, on side: SharedHistory.Side) -> Bool {
            guard base == nil else { return former.contains(record.entry.id) }
            // A session that is folded into another one never had that one's attachments.
            return session.id == mine.id
                && revisions.hasSeen(
                    record,
                    on: side,
                    isSameSession: session.startedAt == mine.startedAt
                )
        }
        changes.removed = mine.journal.filter {
            !there.contains($0.entry.id) && wasWithdrawn($0, on: .loser)
        }.map(\.entry.id)
        var room = SessionLimits.journalEntries - ours.journalCount + changes.removed.count
        for record in session.journal
        where !here.contains(record.entry.id) && !wasWithdrawn(record, on: .winner) && room > 0 {
            changes.added.append(record)
            room -= 1
        }
    }

    // MARK: Fates

    /// The fate of each command, in their order.
    func outcomes(of commands: [LosingBranch.BranchCommand]) -> [MergeOutcome] {
        var last: [ValueSlot: Int] = [:]
        let read = commands.map {
            try? RoomCommand(type: $0.command.type, payload: $0.command.payload)
        }
        for (place, command) in read.enumerated() {
            if let key = command?.register {
                last[ValueSlot(commands[place].command.session, key)] = place
            }
        }
        return commands.indices.map { place in
            let record = commands[place]
            // What was refused had no effect to lose.
            if let result = record.result, let answer = try? CommandResult(decoding: result),
                case .refused = answer
            {
                return .applied
            }
            // Nor had bytes that are no command.
            guard let command = read[place] else { return .applied }
            let session = record.command.session
            if let key = command.valueKey {
                let slot = ValueSlot(session, key)
                if command.register != nil, let final = last[slot], final != place {
                    return .superseded
                }
                if let fate = values.fate(of: slot) {
                    return command.register == nil && fate == .applied ? .joined : fate
                }
                let isBrought =
                    folded.contains(session) || patch.started.contains { $0.id == session }
                // Written and taken back on its own branch, or written as it was.
                return isBrought || ours.session(session) != nil ? .applied : .superseded
            }
            return outcome(of: command, in: session)
        }
    }

    private func keeps(_ session: SessionID) -> Bool {
        ours.session(session) != nil || folded.contains(session)
            || patch.started.contains { $0.id == session }
    }

    private func outcome(of command: RoomCommand, in session: SessionID) -> MergeOutcome {
        switch command {
        case .setProfile, .join, .leave, .remove, .requestState, .acknowledgeConflict,
            .removeAttachment, .removeAttachments, .refuseMove, .rejectMove,
            .declineHosting, .saveSnapshot, .acknowledgeConflicts, .listUndoneCommands:
            return .applied
        case .playback:
            // The winner's timelines stay; whoever plays something else says so again.
            return patch.started.contains { $0.id == session } ? .applied : .superseded
        case .appendCommands where folded.contains(session) || ours.session(session) != nil:
            // The state machine reports what then becomes of each.
            return .joined
        case .append, .acceptMove, .appendCommands:
            // Two sequences are not joined: whoever appended hears that the entry is rolled back.
            return patch.started.contains { $0.id == session } ? .applied : .superseded
        case .addAttachment(let entry):
            // Taken out again on its own branch, or there is no room for it.
            guard theirs.session(session)?.attachment(entry.id) != nil else { return .superseded }
            let isThere =
                ours.sessions.contains { $0.attachment(entry.id) != nil }
                || patch.started.contains { $0.attachment(entry.id) != nil }
                || patch.sessions.contains { $0.added.contains { $0.entry.id == entry.id } }
            return isThere ? .applied : .conflict
        case .addAttachments(let entries):
            let outcomes: [MergeOutcome] = entries.map {
                outcome(of: .addAttachment($0), in: session)
            }
            return [.conflict, .applied].first(where: outcomes.contains) ?? .superseded
        case .startSession:
            let isDropped = disputed.contains(Conflict.ID(session, .session, ""))
            if folded.contains(session) { return .joined }
            return isDropped ? .conflict : .applied
        case .endSession:
            let isKept = disputed.contains(Conflict.ID(session, .ending, ""))
            return isKept ? .conflict : .applied
        case .setActivity:
            let isLost = disputed.contains(Conflict.ID(session, .activity, ""))
            if isLost { return .conflict }
            return ours.session(session)?.activity == theirs.session(session)?.activity
                ? .applied : .superseded
        case .edit(let edits):
            // Each key is merged by itself, and those that lose are listed.
            if edits.contains(where: { values.fate(of: ValueSlot(session, $0.key)) == .conflict }) {
                return .conflict
            }
            return keeps(session) ? .applied : .superseded
        case .importValues(_, .commit):
            return values.hasConflicts(in: session)
                ? .conflict : keeps(session) ? .applied : .superseded
        case .importValues, .putEphemeral, .removeEphemeral, .requestLock, .releaseLock,
            .expireLocks, .setPolicy:
            return .superseded
        case .expire, .setOptions, .giveLead, .takeLead, .setLeadMode: return .superseded
        case .put, .compareAndSet, .delete, .add, .insert, .withdraw: return .superseded
        }
    }
}

extension RoomCommand {
    /// The key of a value's command.
    var valueKey: String? {
        switch self {
        case .put(let key, _), .compareAndSet(let key, _, _), .delete(let key, _),
            .add(let key, _), .insert(let key, _), .withdraw(let key, _):
            key
        default: nil
        }
    }

    /// The key that a write replaces whole, so that a later one stands for it.
    fileprivate var register: String? {
        switch self {
        case .put(let key, _), .compareAndSet(let key, _, _), .delete(let key, _): key
        default: nil
        }
    }
}

extension RoomSession {
    /// Whether anybody did something in it since; that somebody was away is nothing.
    fileprivate func differs(from before: RoomSession) -> Bool {
        activity != before.activity || options != before.options || leadMode != before.leadMode
            || nextNumber != before.nextNumber
            || ValueDifference(from: before.values, to: values).contains {
                $0.old?.lasting != $0.new?.lasting
            }
            || journal != before.journal || log != before.log
            || playback.timelines != before.playback.timelines
    }
}

extension Conflict.Side {
    fileprivate init(_ activity: Activity) {
        self.init(
            content: .bytes(Array(activity.payload.prefix(Limits.valueBytes))),
            author: .zero,
            version: .zero
        )
    }
}
