import MeshNet
import MeshMessaging
import MeshConsensus
import MeshEngine
import MeshSession
import MeshTransport
import MeshWire

/// What the cancellation of a task does to its request.
enum Cancellation {
    /// A request that has not begun is not made; any other goes on without a waiter.
    case endsWait
    /// For cleanup, and for requests that the engine answers at once.
    case ignored
}

extension Node {
    /// Hands a command to the engine and waits for the event that answers it.
    ///
    /// `nil` if the wait was cancelled or timed out, or the node stopped.
    func perform(
        as request: RequestID? = nil,
        within timeout: Duration? = nil,
        cancellation: Cancellation = .endsWait,
        _ make: (RequestID) -> MeshEngine.Command
    ) async -> Event? {
        guard !isStopped, cancellation == .ignored || !Task.isCancelled else { return nil }
        let request: RequestID = request ?? takeRequest()
        guard cancellation == .endsWait else {
            return await wait(for: request, within: timeout, after: make(request))
        }
        return await withTaskCancellationHandler {
            await wait(for: request, within: timeout, after: make(request))
        } onCancel: {
            Task { await self.cancel(request) }
        }
    }

    /// A number no other request has.
    nonisolated func takeRequest() -> RequestID { sends.takeRequest() }

    func wait(
        for request: RequestID,
        within timeout: Duration?,
        after command: MeshEngine.Command
    ) async -> Event? {
        await withCheckedContinuation { continuation in
            driver.addWaiter(.task(continuation), for: request, timeout: timeout)
            handle(command)
            if !driver.isRunning { driver.answer(request, with: nil) }
        }
    }

    /// Sends from the caller's thread, and waits until the message reaches `stage`.
    @inline(__always)
    nonisolated func send(
        _ message: OutboundMessage,
        in membership: MembershipID,
        until stage: Submission.Stage,
        through post: ((Submission) -> Void)? = nil
    ) async throws(MessengerError) {
        guard message.channel.name.utf8.count <= Channel.nameLimit else {
            throw .badChannel(limit: Channel.nameLimit)
        }
        if stage == .accepted, sends.postInAdvance(message, in: membership) { return }
        if message.session == .shared,
            !sends.isOpen(SessionKey(id: .shared, membership: membership))
        {
            await waitForSharedSession()
        }
        // A messenger's send is never taken back.
        if post == nil, Task.isCancelled { throw .cancelled }
        let request: RequestID = takeRequest()
        let error: MessengerError? = await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                (post ?? sends.post)(
                    Submission(
                        message: message,
                        membership: membership,
                        task: .init(request, stage, continuation)
                    )
                )
                // The handler may have run before the submission existed.
                if Task.isCancelled { Task { await self.cancel(request) } }
            }
        } onCancel: {
            Task { await self.cancel(request) }
        }
        if let error { throw error }
    }

    private func cancel(_ request: RequestID) {
        // Whether a send is withdrawn depends on whether the engine has accepted it.
        if driver.isRunning { endTurn() }
        guard case .send(let tracker) = driver.waiter(for: request) else {
            return driver.answer(request, with: nil)
        }
        let (unconfirmed, hasLeft) = driver.engine.messaging.progress(of: request)
        if tracker.cancel(unconfirmed: unconfirmed, hasLeft: hasLeft) {
            handle(.messaging(.cancel(request)))
        }
    }

    /// Ends every wait and every sequence, when the node stops.
    func abandonAll() {
        takeSends()
        driver.abandonRequests()
        for case .messaging(let event) in driver.engine.events.removeAll() {
            if case .undelivered = event { dispatch(event) }
        }
        registry.close()
        observers.finish()
        stay.finish()
        eventLog?.finish()
        contents.removeAll()
    }

    static let writeTimeout: Duration = .seconds(20)

    /// Changes the room's state, and answers with what the log made of it.
    ///
    /// Waits for at most `timeout`; a write that timed out may still happen.
    func submit(
        _ command: RoomCommand,
        session: SessionKey,
        terms: WriteTerms = WriteTerms(),
        within timeout: Duration = writeTimeout,
        cancellation: Cancellation = .endsWait
    ) async throws(HuddleError) -> Committed {
        switch command {
        case .startSession, .join: break
        default: if session.id == .shared { await waitForSharedSession() }
        }
        try require(session.membership)
        return try await committed(within: timeout, cancellation: cancellation) {
            .submit($0, command, session: session.id, level: .majority, terms: terms)
        }
    }

    /// The same for any command that is answered by `completed`.
    func committed(
        within timeout: Duration,
        cancellation: Cancellation = .endsWait,
        _ make: (RequestID) -> MeshEngine.Command
    ) async throws(HuddleError) -> Committed {
        if cancellation == .endsWait, Task.isCancelled { throw abandoned }
        let wasMember: Bool = isMember
        let event: Event? = await perform(within: timeout, cancellation: cancellation, make)
        return try committed(
            event,
            wasMember: wasMember,
            isCancelled: cancellation == .endsWait && Task.isCancelled
        )
    }

    /// Returns the result of a write whose wait has ended with `event`, or without one.
    func committed(
        _ event: Event?,
        wasMember: Bool,
        isCancelled: Bool
    ) throws(HuddleError) -> Committed {
        // The end of the membership fails the writes in flight, which the others may have received.
        if let event, !wasMember || !event.isFailureOutsideRoom { return try committed(event) }
        var error: HuddleError =
            if isStopped {
                .stopped
            } else if event != nil {
                .noRoom
            } else if isCancelled {
                HuddleError(.cancelled, "the wait was cancelled")
            } else {
                .unresponsive("the room did not respond in time")
            }
        error.description += "; the write may still be applied"
        error.mayTakeEffect = true
        throw error
    }

    func committed(_ event: Event) throws(HuddleError) -> Committed {
        guard case .completed(_, let result) = event else {
            throw HuddleError(.refused, "unexpected response from the room")
        }
        let committed: Committed
        do {
            committed = try result.get()
        } catch {
            throw self.error(for: error)
        }
        if case .refused(let refusal) = committed.result { throw HuddleError(refusal) }
        return committed
    }

    /// Waits until the local state holds everything the room had accepted when this was called.
    ///
    /// With `isFinal`, only the primary side can tell; `nil` leaves that to the policy.
    package func catchUp(
        isFinal: Bool? = nil,
        within timeout: Duration = .seconds(10)
    ) async throws(HuddleError) {
        let level: ReadLevel = isFinal ?? writesAreFinal ? .final : .linearizable
        let event = await perform(within: timeout) { .read($0, level) }
        guard case .readReady(_, let result)? = event else {
            throw isStopped || Task.isCancelled
                ? abandoned : .unresponsive("the room did not respond in time")
        }
        if case .failure(let failure) = result { throw error(for: failure, isRead: true) }
    }
}

extension Event {
    fileprivate var isFailureOutsideRoom: Bool {
        guard case .completed(_, .failure(let failure)) = self else { return false }
        return failure == .notJoined || failure == .refused(.notJoined)
    }
}
