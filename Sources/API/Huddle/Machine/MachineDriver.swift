import MeshEngine
import MeshSession
import MeshWire

/// Connects a replica to its node: follows the log, and writes commands and snapshots to it.
///
/// It is an actor of its own, so that the application's code never runs on the node's thread.
actor MachineDriver<State: ReplicableState> {
    /// At most one task of each kind runs.
    private enum Job: CaseIterable {
        case follow, write, confirm, rejoin
    }

    private let port: MachinePort
    private let store: ReplicaStore<State>
    private var follower: LogFollower<State>
    private var view: LogView
    private var calls: CallTable<State> = CallTable()
    private var tasks: [Job: Task<Void, Never>] = [:]
    /// Is due no later than the first call's deadline.
    private var timer: (deadline: Instant, task: Task<Void, Never>)?
    private var failure: HuddleError?
    /// The last command of this replica that is known to be in the log.
    private var written: CommandID
    /// Why the snapshot that is due cannot be stored, as of this end of the log.
    private var obstacle: (error: HuddleError, mark: LogMark)?
    /// The calls that were open when the last batch was answered, and until when the next one waits for as many.
    private var expected: (count: Int, until: Instant) = (0, .distantPast)
    private var linger: Task<Void, Never>?

    init(port: MachinePort, store: ReplicaStore<State>, view: LogView, writer: UInt64) {
        self.port = port
        self.store = store
        self.view = view
        follower = LogFollower(store)
        written = CommandID(writer: writer, number: 0)
    }

    /// Brings the replica up to a view, or throws why it has stopped.
    func synchronize(with view: LogView) throws(HuddleError) {
        adopt(view)
        if let failure { throw failure }
    }

    func submit(_ request: CallTable<State>.Request) async throws -> State.Output {
        if let failure { throw failure }
        guard !Task.isCancelled else { throw HuddleError.cancelled }
        guard calls.count < CallTable<State>.limit else {
            throw HuddleError(
                .tooFast,
                "too many pending commands: the limit is \(CallTable<State>.limit)"
            )
        }
        return try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { continuation in
                calls.add(request, continuation)
                if calls.unwrittenCount >= expected.count { linger?.cancel() }
                armTimer(for: request.deadline)
                startJobs()
            }
        } onCancel: {
            Task { await self.cancel(request.token) }
        }
    }

    func stop(with error: HuddleError) {
        guard failure == nil else { return }
        failure = error
        store.finish(with: error)
        calls.fail(with: error) { _ in true }
        for job in Job.allCases { tasks[job]?.cancel() }
        timer.take()?.task.cancel()
    }

    private func cancel(_ token: UInt64) { calls.fail(with: .cancelled) { $0.token == token } }

    /// Follows the log to a view, by way of the last write's answer; every result of a call comes from here.
    private func adopt(_ next: LogView? = nil) {
        if let answered = port.answered.take() { follow(answered) }
        if let next { follow(next) }
    }

    private func follow(_ next: LogView) {
        guard failure == nil, next.serial >= view.serial else { return }
        // Only a merge changes the result of a command, and it changes the epoch too.
        let mayHaveMerged: Bool = next.epoch == nil || next.epoch != view.epoch
        view = next
        do {
            let (effects, isRebuilt) = try follower.follow(next.log, isPrimary: next.isPrimary)
            calls.record(effects.results, replacingAll: isRebuilt && mayHaveMerged)
        } catch {
            return stop(with: error)
        }
        if let writers = next.log.machine?.writers, writers[written.writer] < written.number {
            // Unless the writer was evicted, its branch was dropped without a merge.
            if !writers.mayHaveEvicted(written.writer) {
                let count = UInt32(clamping: written.number - writers[written.writer])
                store.announce(.loss(of: count, id: "\(written.writer)"))
            }
            replaceWriter()
        }
        switch next.absence {
        case nil, .reconnectTimedOut?, .roomLeft?: startJobs()
        default: stop(with: .participationEnded)
        }
    }

    // MARK: Jobs

    private func startJobs() {
        for job in Job.allCases where tasks[job] == nil && isNeeded(job) {
            tasks[job] = Task {
                while isNeeded(job) { await perform(job) }
                tasks[job] = nil
            }
        }
    }

    private func isNeeded(_ job: Job) -> Bool {
        guard failure == nil else { return false }
        return switch job {
        case .follow: true
        case .write:
            view.epoch != nil && view.absence == nil && calls.hasReady(in: view)
        case .confirm: view.isPrimary && calls.hasProvisional
        case .rejoin: view.epoch != nil && view.absence != nil
        }
    }

    private func perform(_ job: Job) async {
        switch job {
        case .follow:
            for await view in await port.views() { adopt(view) }
            stop(with: await port.ending)
        case .write: await writeNextBatch()
        case .confirm:
            let tokens: Set<UInt64> = calls.provisionalTokens
            guard let confirmed = await port.confirmedView() else { return await port.backOff() }
            adopt(confirmed)
            if view.epoch == confirmed.epoch { calls.finalize(tokens) }
        case .rejoin:
            do {
                try await port.rejoin()
                adopt(try await port.view())
            } catch {
                if error.kind == .refused { stop(with: error) }
            }
            if isNeeded(.rejoin) { await port.backOff() }
        }
    }

    // MARK: Deadlines

    private func armTimer(for deadline: Instant) {
        guard failure == nil, deadline < timer?.deadline ?? .distantFuture else { return }
        timer?.task.cancel()
        let task: Task<Void, Never> = Task {
            await port.sleep(until: deadline)
            if !Task.isCancelled { await failOverdueCalls() }
        }
        timer = (deadline, task)
    }

    private func failOverdueCalls() async {
        timer = nil
        let now: Instant = port.now
        if calls.nextDeadline ?? .distantFuture <= now {
            var error: HuddleError = .unresponsive("the room did not respond in time")
            if view.lacksDisk {
                error = .unresponsive("no durable member was reached in time")
            } else if !view.isPrimary {
                error = await port.shortage()
            }
            calls.fail(with: error) { $0.deadline <= now }
        }
        if let next = calls.nextDeadline { armTimer(for: next) }
    }

    // MARK: Writing

    private func writeNextBatch() async {
        await waitForCallers()
        await saveSnapshotIfDue()
        if !view.isPrimary, let current = try? await port.view() { adopt(current) }
        guard isNeeded(.write), let batch = takeBatch() else { return }
        do {
            guard try await append(batch) else {
                // Its numbers stay reserved for the retry, which the log recognizes by them.
                if written.writer == batch.commands.writer { replaceWriter() }
                return calls.park(batch)
            }
            if written.writer == batch.commands.writer {
                written = CommandID(writer: written.writer, number: batch.commands.last)
            }
            expected = (calls.unwrittenCount, port.now + BatchSchedule.linger)
            calls.commitBatch(isFinal: batch.isFinal, in: view)
            startJobs()
            await saveSnapshotIfDue()
        } catch {
            // Another branch may have taken the batch, so its numbers are never used again.
            replaceWriter()
            calls.failBatch(with: error)
        }
    }

    /// Lets the callers of the last batch join the next one, for the reason that `BatchSchedule` gives.
    private func waitForCallers() async {
        guard calls.unwrittenCount < expected.count, port.now < expected.until else { return }
        linger = Task { await port.sleep(until: expected.until) }
        await linger?.value
        linger = nil
    }

    private func takeBatch() -> CallTable<State>.Batch? {
        guard !view.isPrimary || obstacle != nil else {
            return calls.takeBatch(after: written, in: view) { _ in }
        }
        // Only a command that stays out of the log can be refused for certain without the primary side.
        var state: State = store.replica.state
        return calls.takeBatch(after: written, in: view) {
            [error = obstacle?.error] command in
            var next: State = state
            _ = try next.apply(command)
            // The log's remaining space is for the commands that make a snapshot possible again.
            if let error,
                try MachineCoding.encode(next, as: "the state").count
                    >= MachineCoding.encode(state, as: "the state").count
            {
                throw error
            }
            state = next
        }
    }

    /// Repeats a batch until the log has it, even if its callers have stopped waiting.
    ///
    /// Returns `false` if the batch is final, and the primary side was lost before it answered.
    private func append(_ next: CallTable<State>.Batch) async throws(HuddleError) -> Bool {
        let batch: CommandBatch = next.commands
        let start: LogView = view
        var isUncertain: Bool = written.writer != batch.writer
        while true {
            var isAnswered: Bool = false
            do {
                try await port.submit(.appendCommands(batch), terms: next.terms)
                isAnswered = true
                adopt()
            } catch {
                if let current = try? await port.view() { adopt(current) }
                if next.isFinal, error.kind == .suspended, !view.isPrimary { return false }
                if isPermanent(error.refusal) {
                    var refusal: HuddleError = error
                    if case .full(.log, _)? = error.refusal, !view.isPrimary {
                        refusal = .tooMuchUnmerged
                    }
                    refusal.mayTakeEffect =
                        isUncertain || !next.isFinal && view.epoch != start.epoch
                    throw refusal
                }
            }
            guard failure == nil, next.isFinal || written.writer == batch.writer,
                let writers = view.log.machine?.writers
            else { throw .resultUnknown }
            // Another side may show a final batch that the primary side never had.
            if writers[batch.writer] >= batch.last, isAnswered || !next.isFinal { return true }
            // After so many other commands, the room may no longer recognize a retry.
            if writers.mayHaveEvicted(batch.writer),
                view.log.nextIndex > start.log.nextIndex + UInt64(MachineLimits.writers)
            {
                throw .resultUnknown
            }
            isUncertain = true
            await saveSnapshotIfDue()
            await port.backOff()
        }
    }

    private func isPermanent(_ refusal: CommandRefusal?) -> Bool {
        switch refusal {
        case nil, .notJoined?, .notMember?: false
        case .full(.log, _)?: obstacle != nil || !view.isPrimary
        default: true
        }
    }

    private func saveSnapshotIfDue() async {
        guard failure == nil, let machine = view.log.machine, obstacle?.mark != view.log.head else {
            return
        }
        obstacle = nil
        guard SnapshotSchedule.isDue(in: view, for: written.writer) else { return }
        let mark: LogMark = view.log.head
        do {
            let replica: StateReplica<State> = store.replica
            let snapshot: MachineSnapshot = try replica.snapshot()
            for part in replica.ledger.overflow {
                try await port.submit(.listUndoneCommands(part))
            }
            try await port.submit(.saveSnapshot(snapshot, replacing: machine.savedAt))
            adopt()
        } catch {
            if error.kind == .coding { stop(with: error) }
            if error.kind == .tooLarge { obstacle = (error, mark) }
            if case .full(.conflicts, _)? = error.refusal { obstacle = (error, mark) }
        }
    }

    private func replaceWriter() { written = CommandID(writer: written.writer &+ 1, number: 0) }
}
