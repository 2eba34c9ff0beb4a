import Huddle
import HuddleClient
package import MeshNet
import MeshWire

/// One client of a daemon; it starts the client's requests in their order, and answers them.
///
/// The next request starts when the one before it waits for the first time. A request that must wait
/// before it can take effect delays the later ones with a hold.
package actor Client: LoopActor {
    /// Why the client's requests are not read for now.
    enum Pause { case queueFull, publishing }

    package nonisolated let loop: EventLoop
    nonisolated let link: any ClientLink
    private(set) var isClosed: Bool = false

    private let router: RequestRouter
    private let node: Node
    /// Present until the first request that needs the room.
    private var gate: StartupGate?
    private nonisolated let executor: any TaskExecutor
    private var queue: RequestQueue<ClientRequest> = RequestQueue()
    /// The tasks of the unanswered requests, in the order of their starts.
    private var tasks: [(number: Int, task: Task<Void, Never>, writesValues: Bool)] = []
    private var directWrites: DirectWrites = DirectWrites()
    private var lastNumber: Int = 0
    /// The number of requests other than those for messages that are queued or running.
    private var unansweredCount: Int = 0
    private var pauses: Set<Pause> = []
    private var drainWaiters: [CheckedContinuation<Void, Never>] = []

    init(link: any ClientLink, router: RequestRouter, node: Node, gate: StartupGate) {
        self.link = link
        self.router = router
        self.node = node
        self.gate = gate
        loop = node.loop
        executor = node.executor
    }

    // MARK: The link's side

    /// Whether closing now would drop no request that has not begun.
    package var isSettled: Bool { queue.isSettled }

    /// Starts a request, or queues it until its turn.
    package func submit(_ request: ClientRequest) {
        if request.needsRoom {
            if var failure = node.assumeIsolated({ $0.isStopped ? $0.departureFailure : nil }) {
                failure.mayTakeEffect = false
                return link.send(.failure(request.tag, failure))
            }
            if let gate = gate.take(), !gate.assumeIsolated({ $0.isOpen }) {
                runInOrder { await gate.wait() }
            }
        }
        if case .other = request.body {
            guard unansweredCount < ControlMessage.pendingMaximum else {
                let message: String = "too many pending requests on this connection"
                return link.send(.failure(request.tag, ControlFailure("busy", message)))
            }
            unansweredCount += 1
        }
        queue.append(
            request,
            scope: request.scope,
            byteCount: request.byteCount
        )
        startReadyRequests()
    }

    /// Reports that the client has taken all output.
    package func didDrain() {
        for waiter in exchange(&drainWaiters, with: []) { waiter.resume() }
    }

    /// Cancels everything that runs for this client; `hasHungUp` is `false` if the daemon has ended the connection.
    package func close(hasHungUp: Bool) {
        isClosed = true
        for entry in tasks { entry.task.cancel() }
        directWrites.abandon()
        router.assumeIsolated { $0.close(self, hasHungUp: hasHungUp) }
        didDrain()
    }

    // MARK: The services' side

    /// Runs a step that a request needs before it can take effect, so that later requests do not overtake it.
    nonisolated func holding<Value>(
        _ hold: RequestHold,
        _ step: () async throws -> Value
    ) async rethrows -> Value {
        acquire(hold)
        defer { release(hold) }
        return try await step()
    }

    /// Runs `step` in a task, and delays the later requests to the room until it has finished.
    nonisolated func runInOrder(_ step: @escaping @Sendable () async -> Void) {
        acquire(.room)
        Task(executorPreference: executor) {
            await step()
            await self.endHold(.room)
        }
    }

    func set(_ pause: Pause, _ holds: Bool) {
        let wasPaused: Bool = !pauses.isEmpty
        if holds { pauses.insert(pause) } else if wasPaused { pauses.remove(pause) }
        if wasPaused == pauses.isEmpty { link.setPaused(!wasPaused) }
    }

    /// Returns when the link has been drained, although it may have filled again.
    func waitUntilDrained() async {
        guard !isClosed, !link.isDrained else { return }
        await withCheckedContinuation { drainWaiters.append($0) }
    }

    // MARK: Order

    private nonisolated func acquire(_ hold: RequestHold) {
        assumeIsolated { $0.queue.acquire(hold) }
    }

    private nonisolated func release(_ hold: RequestHold) { assumeIsolated { $0.endHold(hold) } }

    /// Lets later requests start, but only once the caller has reached its next wait.
    private func endHold(_ hold: RequestHold) {
        queue.release(hold)
        guard !queue.isEmpty || link.isOver else { return }
        loop.execute {
            self.assumeIsolated { $0.startReadyRequests() }
            self.link.closeIfOver()
        }
    }

    private func startReadyRequests() {
        while !isClosed, let next = queue.popReady() {
            switch next.body {
            case .message(let request):
                // A task would cost more than sending the message.
                router.assumeIsolated { $0.route(request, tag: next.tag, of: self) }
            case .other(let request): start(request, tag: next.tag)
            }
        }
        set(.queueFull, queue.isFull)
    }

    private func start(_ request: Request, tag: RequestTag) {
        lastNumber += 1
        if startWithoutTask(request, tag: tag) { return }
        let writes: [Task<Void, Never>] =
            request.followsWrites ? tasks.filter(\.writesValues).map(\.task) : []
        queue.acquire(.all)
        if let hold = request.holdUntilAnswered { queue.acquire(hold) }
        // With this preference, calls between the node's actors do not suspend, so every wait is a real one.
        let task: Task<Void, Never> = Task(executorPreference: request.isHeavy ? nil : executor) {
            [lastNumber] in
            await self.serve(request, tag, number: lastNumber, after: writes)
        }
        tasks.append((lastNumber, task, request.writesValues))
    }

    private func startWithoutTask(_ request: Request, tag: RequestTag) -> Bool {
        // A write that has a task may not have reached the room yet, and must not be overtaken.
        guard !tasks.contains(where: \.writesValues) else { return false }
        if case .getValue(let key, nil, let isLocal) = request {
            return isLocal != true && !directWrites.precede(lastNumber)
                && beginRead(of: key, tag: tag)
        }
        guard request.writesValues else { return false }
        return directWrites.begin(request, number: lastNumber, on: node) { [lastNumber] result in
            self.assumeIsolated { client in
                client.answer(tag) { try result.get() }
                client.directWrites.finish(lastNumber)
            }
        }
    }

    private func beginRead(of key: String, tag: RequestTag) -> Bool {
        node.assumeIsolated { node in
            Values.beginRead(of: key, on: node) { result in
                self.assumeIsolated { client in
                    client.answer(tag) { try StoredValue(found: result.get(), for: key) }
                }
            }
        }
    }

    /// Answers a request that has no task.
    private func answer(_ tag: RequestTag, with body: () throws -> ClientOutput.Body) {
        do {
            link.send(.response(tag, try body()))
        } catch {
            link.send(.failure(tag, router.assumeIsolated { $0.failure(describing: error) }))
        }
        unansweredCount -= 1
    }

    private func serve(
        _ request: Request,
        _ tag: RequestTag,
        number: Int,
        after writes: [Task<Void, Never>]
    ) async {
        endHold(.all)
        if request.followsWrites, directWrites.precede(number) {
            await withCheckedContinuation { directWrites.add($0, of: number) }
        }
        for write in writes { await write.value }
        await router.respond(to: request, tag: tag, of: self)
        tasks.removeAll { $0.number == number }
        unansweredCount -= 1
        if let hold = request.holdUntilAnswered { endHold(hold) }
    }
}
