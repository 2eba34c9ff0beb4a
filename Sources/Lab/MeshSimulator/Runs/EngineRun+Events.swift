import MeshMessaging
import MeshConsensus
import MeshEngine
import MeshSession
import MeshWire

/// What the engines tell their applications, and what must be true of it.
extension EngineRun {
    /// Takes one event of a life.
    func take(_ event: Event, of life: Life) throws(Violation) {
        switch event {
        case .completed(let request, let result):
            try complete(request, result, life)
        case .readReady(let request, let result):
            guard pending.removeValue(forKey: request) != nil else {
                throw Violation("a command is answered once", "\(life) read \(request)")
            }
            guard case .success(let position) = result else { return }
            report.figures.reads += 1
            try reads.end(request, at: position)
            if isFinal { try answerFinal(request, at: position, to: life) }
            look(request, life)
        case .messaging(.received(let batch)):
            try lifecycle.receive(from: batch.sender.id, at: life)
        case .messaging(.failed(_, let failure)):
            world.note("send to \(failure.participant) failed: \(failure.reason)", node: life.node)
        case .room(.stateRequested(_, let request)):
            let provider: String = request.provider?.description ?? "nobody"
            world.note("\(request.requester) asks \(provider) for the state", node: life.node)
        case .room(let change): try note(change, life)
        case .roomRecord(let record): records[life.node] = record
        case .roomPhase(let phase): try note(phase, life)
        case .evidence(let against):
            throw Violation(Equivocation.invariant, "\(life) accuses \(against)")
        case .branchDiscarded(let lost):
            world.note("discarded \(lost.count) writes", node: life.node)
            // A merge may bring back who had left on the branch that lost.
            lifecycle.replaceState(of: life)
            for write in lost { discard(write) }
        case .merged(let report):
            world.note("merged \(report.loser) into \(report.winner)", node: life.node)
            note(report)
            lastMerges[life] = (report.position, world.time)
            // A participation that had been taken out may live on the branch that was merged.
            lifecycle.replaceState(of: life)
        case .audit(.removed(let key, _)):
            removals.note(key, at: life.node, roster: world.nodes[life.node].process?.roster)
            if world.nodes[life.node].process?.status.links.contains(where: {
                $0.process.nodeID == key
            }) == true {
                try removals.check(connection: key, at: life)
            }
        case .peer(let key, .connected): try removals.check(connection: key, at: life)
        case .inviteOpened(let request, _), .inviteRefused(let request, _), .left(let request),
            .removed(let request, _):
            answer(request, event)
        case .joined(let request):
            answer(request, event)
            if returning.endJoin(life) { leavers.remove(life.node) }
        case .inviteUsed(let guest, _):
            try Departures.check(inviter: world.nodes[life.node].process, life)
            removals.noteInvitation(of: guest, roster: world.nodes[life.node].process?.roster)
        case .invitedBack(let request, let granted):
            answer(request, event)
            try resume(life, granted: granted)
        case .joinFailed(let request, let why):
            world.note("join failed \(why)", node: life.node)
            answer(request, event)
            returning.endJoin(life)
            // A person would try again, unless they have ended the attempt themselves.
            if world.time > Self.start, records[life.node] != nil, !departing.contains(life) {
                retries.insert(life.node)
            }
        case .view(let view):
            if view.members.count == 1 { noteSoleView(view.epoch, of: life) }
            if view.isPrimary { try checkVotes(of: life) }
        case .inviteBurned, .invitesChanged, .lock, .lobby, .interestsSettled, .messaging,
            .attachment,
            .peer, .clock, .versionMismatch, .store, .audit:
            break
        }
    }

    private func answer(_ request: UInt64, _ event: Event) {
        pending[request] = nil
        answers[request] = event
    }

    private func complete(
        _ request: UInt64,
        _ result: Result<Committed, SubmitFailure>,
        _ life: Life
    ) throws(Violation) {
        guard let (_, kind) = pending.removeValue(forKey: request) else {
            throw Violation("a command is answered once", "\(life) request \(request)")
        }
        if joining[life.node] == request { joining[life.node] = nil }
        if case .failure(.refused(.suspended)) = result { try finals.refuse(request) }
        guard case .success(let committed) = result else { return }
        if isFinal, kind.isValueWrite { try answerFinal(request, at: committed.position, to: life) }
        switch committed.result {
        case .refused(.versionMismatch(let current, _)):
            let outcome = current == nil ? Linearizability.Outcome.held(0) : .refused
            return history.answer(request, outcome, at: committed.position)
        case .refused: return history.void(request, at: committed.position)
        case .done, .joined, .stored, .counted, .merged, .appended:
            history.answer(request, .done, at: committed.position)
        }
        let position = committed.position
        let isStored: Bool? = world.nodes[life.node].process?.inspect { $0.view?.isDurable == true }
        try checkDisks(position, life)
        let holders = try acknowledged(position, to: life, isStored: isStored == true)
        switch kind {
        case .write(let write): writes.acknowledge(write, at: position, holders: holders)
        case .compareAndSet(let expected, let value):
            try registers.succeed(expected: expected, value: value, at: position, holders: holders)
        case .create(let key): changes.didCreate(key, isInitial: world.time < Self.start)
        case .change(let key, let content): changes.didChange(key, to: content, holders: holders)
        case .withdraw(let id): changes.didWithdraw(id, holders: holders)
        case .read, .control: break
        }
    }

    /// Checks that a write is on the disks of most voters of the view that acknowledges it.
    private func checkDisks(_ position: Position, _ life: Life) throws(Violation) {
        guard let view = world.nodes[life.node].process?.view, view.isDurable,
            view.epoch == position.epoch
        else { return }
        let count: Int = cluster.diskCount(holding: position.index)
        guard count * 2 <= view.voters.count else { return }
        throw Violation(
            Holders.invariant,
            "\(position) is on \(count) of \(view.voters.count) disks"
        )
    }

    /// A read was answered: what the reader sees now.
    private func look(_ request: UInt64, _ life: Life) {
        guard let process = world.nodes[life.node].process,
            let values = process.room?.session(session)?.values
        else { return }
        var number: UInt64 = 0
        if case .bytes(let bytes)? = values[Self.sharedKey]?.content {
            number = Self.number(bytes) ?? 0
        }
        history.answer(request, .held(number), at: process.applied)
    }

    private func note(_ change: RoomEvent, _ life: Life) throws(Violation) {
        switch change {
        case .participantJoined(let session, let participant):
            try lifecycle.join(participant.id, in: session, seenBy: life)
        case .participantReturned(let session, let participant):
            lifecycle.replaceState(of: life)
            try lifecycle.join(participant.id, in: session, seenBy: life)
        case .participantLeft(_, let participant, let reason):
            if reason == .unobserved { lifecycle.replaceState(of: life) }
            try lifecycle.leave(participant.id, seenBy: life)
            world.note(
                "participant of \(lives[participant.process]?.description ?? "?") left: \(reason)",
                node: life.node
            )
        case .sessionEnded(let session, let reason):
            world.note("session ended: \(reason)", node: life.node)
            if reason == .unobserved { lifecycle.replaceState(of: life) }
            lifecycle.endSession(session, seenBy: life)
        case .leadChanged(_, let old, let new, let why):
            world.note(
                "lead \(old?.description ?? "nobody") -> \(new?.description ?? "nobody") \(why)",
                node: life.node
            )
        case .memberJoined, .memberAway, .memberBack, .memberLeft, .profileChanged,
            .sessionStarted, .activityChanged, .optionsChanged, .participantAway,
            .participantBack, .leadModeChanged, .stateRequested,
            .conflictSettled, .attachmentAdded, .attachmentRemoved, .logAppended, .logRolledBack,
            .logReplaced, .sessionChanged, .moveRefused, .playbackChanged:
            break
        case .conflictFound(let conflict):
            guard !isFinal || finals.isVoid || conflict.subject != .value else {
                throw Violation(
                    FinalAnswers.invariant,
                    "a merge lists '\(conflict.key)' as a conflict"
                )
            }
            conflicts.record(conflict, at: life)
            changes.didListConflict(conflict.key)
            noteResolution(conflict, life)
        case .valueChanged(_, let key, let stored, _):
            try note(stored)
            noteMerged(stored, key: key, life)
            try checkImport(of: key, life)
        case .valuesReplaced(_, let old, let new):
            for change in ValueDifference(from: old, to: new) {
                try note(change.new)
                noteMerged(change.new, key: change.key, life)
            }
        }
    }

    /// Records a value that a merge has just taken over; its revision is that of the losing branch.
    private func noteMerged(_ stored: StoredValue?, key: String, _ life: Life) {
        guard let stored, let (position, time) = lastMerges[life], time == world.time,
            stored.version < position, case .bytes(let bytes) = stored.content,
            let number = Self.number(bytes)
        else { return }
        history.assign(number, to: Self.register(key), at: position)
    }

    /// Records that a merge may install the value that won a conflict in an earlier merge.
    ///
    /// That value replaces the losing one on every branch, including the branch that wrote the latter.
    private func noteResolution(_ conflict: Conflict, _ life: Life) {
        guard conflict.subject == .value, let (position, time) = lastMerges[life],
            time == world.time,
            case .bytes(let bytes)? = conflict.kept.content, let number = Self.number(bytes)
        else { return }
        history.assign(number, to: Self.register(conflict.key), at: position)
    }

    /// The log shows where a write takes effect, also where nobody hears of it.
    private func note(_ stored: StoredValue?) throws(Violation) {
        guard let stored, case .bytes(let bytes) = stored.content,
            let number = Self.number(bytes), let request = requests[number]
        else { return }
        history.apply(request, at: stored.version)
        try finals.apply(request)
        guard !isFinal || finals.isVoid || stored.isFinal else {
            throw Violation(FinalAnswers.invariant, "a merge has written \(number)")
        }
    }

    private func note(_ phase: RoomPhase, _ life: Life) throws(Violation) {
        world.note("room \(phase)", node: life.node)
        if let process = world.nodes[life.node].process {
            lives[process.process] = life
            if process.isServer { votes.noteServer(process.process) }
        }
        if phase == .none { lifecycle.forget(life) }
        guard case .left(let exit) = phase else { return }
        if let process = world.nodes[life.node].process { clients.ledger.noteExit(process.process) }
        if exit == .evicted {
            guard outcasts.contains(life.node) else {
                throw Violation(Removals.invariant, "\(life) was evicted, though nobody removed it")
            }
        }
        if exit == .evicted || returning.isQuitting(life) { forgetRoom(of: life.node) }
        forgetRequests(of: life)
        lifecycle.forget(life)
    }

    private func discard(_ lost: DiscardedWrite) {
        switch lost.command {
        case .delete(let key, _)?: changes.didDiscard(key)
        case .importValues(let number, .commit)?: changes.didDiscard(Self.key(ofImport: number))
        case .removeAttachment(let id)?: changes.didDiscard(withdrawalOf: id)
        case .put(let key, let value)?:
            changes.didDiscard(key)
            guard let owner = Self.owner(key), let number = Self.number(value) else { return }
            writes.discard(.init(writer: owner.life, key: owner.key, number: number))
        case .compareAndSet(_, _, let value)?:
            if let number = Self.number(value) { registers.discard(number) }
        default: break
        }
    }
}
