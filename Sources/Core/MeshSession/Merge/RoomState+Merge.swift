package import MeshConsensus
package import MeshWire

// The merge of two branches: the winner's leader plans, every replica takes the plan over.
extension RoomState {
    /// Decides what becomes of a branch that lost (`30-consensus.md` §9).
    package func plan(_ branch: LosingBranch) -> MergePlan {
        var planner: any MergePlanner = planner(for: branch)
        while true { if let plan = planner.step() { return plan } }
    }

    package func planner(for branch: LosingBranch) -> any MergePlanner {
        guard let theirs = branch.state as? RoomState else {
            let outcomes = branch.commands.map { _ in MergeOutcome.superseded }
            return MergePlan(outcomes: outcomes, patch: [])
        }
        return BatchMerge(branch) {
            RoomMerge($0, ours: self, theirs: AbandonedWrites($0).undone(in: theirs))
        }
    }

    package mutating func stage(_ page: any Page, at position: Position) {
        begin(at: position)
        // Earlier patches took the staged pages in their order.
        if !rules.mergesLosslessly, staged.epoch != position.epoch { staged = StagedPages() }
        if let page = page as? ValuePage { staged.add(page, in: position.epoch) }
    }

    /// The pages that a merge entry at this point can name, because every replica has them.
    var pagesForMerge: [any Page] { staged.pages + pagedValues.lastingPages }

    /// Takes over what ``plan(_:)`` made.
    package mutating func merge(_ bytes: [UInt8], buried: [UInt64], at position: Position) {
        begin(at: position)
        let body: [UInt8] = rules < .current ? replayFormer(patch: bytes) : bytes
        // Bytes that are no patch change nothing, alike everywhere.
        let patch: RoomPatch = (try? RoomPatch(decoding: body, for: self)) ?? RoomPatch()
        staged = StagedPages()
        for shown in patch.profiles {
            if let index = memberIndex(shown.process) { set(shown.profile, ofMemberAt: index) }
        }
        for id in patch.ended {
            guard let index = sessionIndex(id) else { continue }
            let slot = sessions[index].slot
            let heir = patch.started.first {
                !slot.isEmpty && $0.slot.utf8.elementsEqual(slot.utf8)
            }
            end(
                sessionAt: index,
                heir.map { .replaced(by: $0.activity.identifier) } ?? .endedElsewhere
            )
        }
        var started: [RoomSession] = patch.started
        var replaced: [PagedTable] = []
        for table in patch.tables {
            var values: ValueTable = table.values
            values.commit(at: position, paging)
            if let index = started.firstIndex(where: { $0.id == table.session }) {
                started[index].values = values
            } else {
                replaced.append(PagedTable(session: table.session, values: values))
            }
        }
        // As in the plan, sessions that come get their space before the values that change.
        for session in started { bring(session, at: position) }
        for table in replaced {
            if let index = sessionIndex(table.session) {
                replaceValues(with: table.values, sessionAt: index)
            }
        }
        for changes in patch.sessions { take(changes, at: position) }
        for replay in patch.replays { take(replay.log, into: replay.session, at: position) }
        // Should this side lose a later merge, it passes these changes on.
        let written: [SessionID] =
            started.filter { $0.writes != WriteHistory() }.map(\.id) + replaced.map(\.session)
            + patch.sessions.filter { !$0.values.isEmpty }.map(\.id) + patch.replays.map(\.session)
        let shrunk: [SessionID] =
            replaced.map(\.session)
            + patch.sessions.filter { $0.values.contains { $0.content == nil } }.map(\.id)
        for index in written.compactMap({ sessionIndex($0) }) where rules.tracksWrites {
            let mayDelete: Bool = shrunk.contains(sessions[index].id)
            sessions[index].writes.record(isFinal: false, mayDelete: mayDelete, at: position)
        }
        // Only after the joins: a session ends with its last participant, and its values with it.
        for member in members
        where !member.isPresent && buried.contains(member.process.tag) {
            forget(member.process)
        }
        takeConflicts(of: patch)
        for index in sessions.indices { assignLead(sessionAt: index, .first) }
    }

    private mutating func takeConflicts(of patch: RoomPatch) {
        var list: ConflictList = patch.conflictList ?? conflicts
        list.remove(patch.settled, paging)
        guard rules.mergesLosslessly else {
            conflicts = list
            return replayFormer(conflicts: patch.conflicts, unlisted: patch.unlisted)
        }
        list.add(patch.conflicts, paging)
        list.unlisted = max(conflicts.unlisted, patch.unlisted)
        replaceConflicts(with: list)
    }

    /// A session of the losing branch, with those of its participants whose processes are known here.
    private mutating func bring(_ session: RoomSession, at position: Position) {
        guard sessionIndex(session.id) == nil, slotIndex(session.slot) == nil,
            sessions.count < rules.sessionLimit,
            limits.spaceForOtherData(in: sessions + [session]) >= 0
        else { return }
        var session = session
        let known: [Participant] = session.participants.compactMap { participant in
            guard let member = member(participant.process) else { return nil }
            var participant = participant
            participant.isPresent = member.isPresent
            return participant
        }
        session.keep(known)
        session.broughtAt = position
        for index in session.journal.indices { session.journal[index].revision = position }
        let index = sessions.firstIndex { session.id < $0.id } ?? sessions.count
        sessions.insert(session, at: index)
        for event in RoomDifference(bringing: session).events { events.append(event) }
    }

    private mutating func take(_ changes: RoomPatch.Session, at position: Position) {
        guard let first = sessionIndex(changes.id) else { return }
        for ban in changes.bans where !sessions[first].bans.contains(ban) {
            sessions[first].bans.append(ban)
        }
        sessions[first].bans.sort()
        sessions[first].kicked = Array(
            (sessions[first].kicked + changes.kicked).suffix(Int(retention.kicked))
        )
        take(changes.values, sessionAt: first, at: position)
        if changes.lowestRevision != .zero {
            sessions[first].writes.recordArrival(from: changes.lowestRevision, at: position)
        }
        takeJournal(changes, sessionAt: first, at: position)
        // Who leaves goes first, so that a process is never there twice; the last one waits until
        // somebody has come, or the session would end.
        let steward = sessions[first].steward ?? .zero
        for joining in changes.joined {
            guard let index = sessionIndex(changes.id), let member = member(joining.process) else {
                continue
            }
            if let old = sessions[index].participant(of: joining.process) {
                replace(old, sessionAt: index)
            }
            join(joining, member, sessionAt: index, at: position)
        }
        if rules.mergesLosslessly, let index = sessionIndex(changes.id),
            sessions[index].outlastsMerges,
            sessions[index].participants.allSatisfy({ participant in
                changes.left.contains { $0.participant == participant.id }
            }), !changes.left.isEmpty
        {
            sessions[index].lifetime = .stored
        }
        for leaving in changes.left {
            guard let index = sessionIndex(changes.id),
                let participant = sessions[index].participant(leaving.participant)
            else { continue }
            let isBan = sessions[index].bans.contains(owner(of: participant.process))
            remove(
                leaving.participant,
                fromSessionAt: index,
                leaving.isRemoval ? .removed(by: steward, note: "", isBan: isBan) : .left
            )
        }
    }

    private mutating func takeJournal(
        _ changes: RoomPatch.Session,
        sessionAt index: Int,
        at position: Position
    ) {
        let id = sessions[index].id
        for attachment in changes.removed where sessions[index].attachment(attachment) != nil {
            sessions[index].journal.removeAll { $0.entry.id == attachment }
            events.append(.attachmentRemoved(id, attachment))
        }
        for var record in changes.added {
            guard journalCount < SessionLimits.journalEntries,
                record.entry.byteCount <= limits.spaceForOtherData(in: sessions),
                !sessions.contains(where: { $0.attachment(record.entry.id) != nil })
            else { continue }
            record.revision = position
            sessions[index].journal.append(record)
            events.append(.attachmentAdded(id, record))
        }
    }

    /// A process left and joined again on the losing branch: its old participation ends here too.
    private mutating func replace(_ old: Participant, sessionAt index: Int) {
        sessions[index].participants.removeAll { $0.id == old.id }
        sessions[index].clearSeats()
        removeEphemeralValues(of: old.id, sessionAt: index)
        events.append(.participantLeft(sessions[index].id, old, .left))
        if sessions[index].lead == old.id {
            setLead(sessions[index].successor, sessionAt: index, .succeeded)
        }
    }

    private mutating func join(
        _ joining: RoomPatch.Joining,
        _ member: RoomMember,
        sessionAt index: Int,
        at position: Position
    ) {
        let number = sessions[index].nextNumber
        let (next, isOverflow) = number.addingReportingOverflow(1)
        guard !isOverflow, sessions[index].participants.count < Limits.participants,
            sessions[index].participant(joining.participant) == nil
        else { return }
        let participant = Participant(
            id: joining.participant,
            number: number,
            process: joining.process,
            joinedAt: position,
            isPresent: member.isPresent
        )
        sessions[index].nextNumber = next
        sessions[index].participants.append(participant)
        events.append(.participantReturned(sessions[index].id, participant))
    }

    private mutating func take(
        _ values: [RoomPatch.Value],
        sessionAt index: Int,
        at position: Position
    ) {
        let updates: [ValueTable.Update] = values.map { $0.update(at: position) }
        var table: ValueTable = sessions[index].values
        table.apply(updates, paging)
        guard values.count <= SessionLimits.valueEvents else {
            return replaceValues(with: table, sessionAt: index)
        }
        sessions[index].values = table
        for (change, update) in zip(values, updates) {
            let author: ParticipantID? = change.author == .zero ? nil : change.author
            events.append(
                .valueChanged(sessions[index].id, key: change.key, value: update.value, by: author)
            )
        }
    }
}

extension RoomSession {
    /// Whether it stays when a merge takes its last participant out, who could not know that it was the last.
    var outlastsMerges: Bool { slot.isEmpty && lifetime != .endsWhenInitiatorLeaves && hasData }

    /// Replaces the participants, and frees the lead and the playback seats of those that are gone.
    mutating func keep(_ remaining: [Participant]) {
        participants = remaining
        if let lead, participant(lead) == nil { self.lead = nil }
        clearSeats()
    }
}
