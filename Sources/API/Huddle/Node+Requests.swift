import MeshNet
import Synchronization
import MeshMessaging
import MeshConsensus
import MeshEngine
import MeshSession
import MeshTransport
import MeshWire

extension Node {
    /// Hands a command to the engine and waits for the event that answers it.
    ///
    /// `nil` if the wait was cancelled or the node stopped; the command goes on then.
    func perform(
        as request: RequestID? = nil,
        within timeout: Duration? = nil,
        _ make: (RequestID) -> MeshEngine.Command
    ) async -> Event? {
        guard !isStopped else { return nil }
        let request: RequestID = request ?? takeRequest()
        return await wait(for: request, within: timeout, after: make(request))
    }

    /// A number no other request has.
    nonisolated func takeRequest() -> RequestID { lastRequest.add(1, ordering: .relaxed).newValue }

    func wait(
        for request: RequestID,
        within timeout: Duration?,
        after command: MeshEngine.Command
    ) async -> Event? {
        await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                requests[request] = .task(continuation)
                if let timeout, !timers.isEmpty {
                    requests.limit(request, to: loop.turnInstant + timeout)
                    loop.arm(timers[4], at: requests.nextDeadline)
                }
                handle(command)
                if timers.isEmpty || Task.isCancelled { requests.answer(request, with: nil) }
            }
        } onCancel: {
            Task { await self.cancel(request) }
        }
    }

    /// Sends from the caller's thread, and waits until the message reaches `stage`.
    @inline(__always)
    nonisolated func send(
        _ message: OutboundMessage,
        until stage: Submission.Stage,
        through post: ((Submission) -> Void)? = nil
    ) async throws(MessengerError) {
        guard message.channel.name.utf8.count <= Channel.nameLimit else {
            throw .badChannel(limit: Channel.nameLimit)
        }
        if stage == .accepted, sends.postInAdvance(message) { return }
        let request: RequestID = takeRequest()
        let error: MessengerError? = await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                (post ?? sends.post)(
                    Submission(message: message, task: .init(request, stage, continuation))
                )
                // The handler may have run before the submission existed.
                if Task.isCancelled { Task { await self.cancel(request) } }
            }
        } onCancel: {
            Task { await self.cancel(request) }
        }
        if let error { throw error }
    }

    /// Passes the queued sends to the engine.
    func takeSends() {
        for submission in sends.take() {
            let message: OutboundMessage = submission.message
            let sink: FailureSink? =
                message.channel.lane == .fast
                ? nil : submission.failures ?? registry[message.session].failureSink
            let command: MessagingCommand
            if submission.advance > 0 {
                command = .post(message, Unattended(allowance: submission.advance, observer: sink))
            } else {
                let request: RequestID = submission.task?.request ?? takeRequest()
                requests[request] = .send(SendTracker(submission, failures: sink))
                command = .send(request, message)
            }
            isDirty = true
            engine.handle(.command(.messaging(command)), now: loop.turnInstant)
        }
    }

    private func cancel(_ request: RequestID) {
        // Whether a send is withdrawn depends on whether the engine has accepted it.
        if !timers.isEmpty { endTurn() }
        guard case .send(let tracker) = requests[request] else {
            return requests.answer(request, with: nil)
        }
        if tracker.cancel() { handle(.messaging(.cancel(request))) }
    }

    /// Ends every wait and every sequence, when the node stops.
    func abandonAll() {
        takeSends()
        requests.abandonAll()
        engine.messaging.abandon(dispatch)
        registry.close()
        roomUpdates.finish()
        peerChanges.finish()
        audits.finish()
        notices.broadcast.finish()
        contents.removeAll()
    }

    /// Changes the room's state, and answers with what the log made of it.
    ///
    /// Waits for at most `timeout`; a write that timed out may still happen.
    func submit(
        _ command: RoomCommand,
        session: SessionID = .zero,
        within timeout: Duration = .seconds(20)
    ) async throws(HuddleError) -> Committed {
        try await committed(within: timeout) {
            .submit($0, command, session: session, level: .majority)
        }
    }

    /// The same for any command that is answered by `completed`.
    func committed(
        within timeout: Duration,
        _ make: (RequestID) -> MeshEngine.Command
    ) async throws(HuddleError) -> Committed {
        try committed(await perform(within: timeout, make))
    }

    func committed(_ event: Event?) throws(HuddleError) -> Committed {
        guard case .completed(_, let result)? = event else {
            throw isStopped
                ? .stopped
                : HuddleError(
                    .timedOut,
                    "the room did not respond in time; the write may still be applied",
                    hint: "run 'huddle status' to see which members are reachable"
                )
        }
        let committed: Committed
        do {
            committed = try result.get()
        } catch {
            throw HuddleError(error)
        }
        if case .refused(let refusal) = committed.result { throw HuddleError(refusal) }
        return committed
    }

    /// Waits until the local state holds everything the room had accepted when this was called.
    package func catchUp(within timeout: Duration = .seconds(10)) async throws(HuddleError) {
        let event = await perform(within: timeout) { .read($0, .linearizable) }
        guard case .readReady(_, let result)? = event else {
            throw isStopped ? .stopped : HuddleError(.timedOut, "the room did not respond in time")
        }
        if case .failure(let failure) = result { throw HuddleError(failure) }
    }
}
