import Huddle
import MeshNet
import MeshWire

/// Starts the requests of one client in their order, and answers them.
///
/// The next request starts when the one before it waits for the first time. A request that must wait
/// before it can take effect delays the later ones with a hold.
actor RequestScheduler {
    private let client: ControlPeer
    private var queue: RequestQueue<QueuedRequest> = RequestQueue()
    /// The tasks of the unanswered requests, which are numbered in the order of their starts.
    private var tasks: [Int: (task: Task<Void, Never>, writesValues: Bool)] = [:]
    private var lastNumber: Int = 0
    /// The number of requests that are queued for a task, or have one.
    private var unansweredCount: Int = 0
    /// Created by the first request that needs them.
    private var (publisher, subscriptions): (Publisher?, SubscriptionTable?)
    private var (isFull, isClosed): (Bool, Bool) = (false, false)

    private nonisolated var loop: EventLoop { client.server.loop }
    nonisolated var unownedExecutor: UnownedSerialExecutor {
        unsafe loop.asUnownedSerialExecutor()
    }

    init(for client: ControlPeer) { self.client = client }

    /// Whether closing now would drop no request that has not begun.
    var isSettled: Bool { queue.isSettled }

    /// Starts a request, or queues it until its turn.
    func submit(_ frame: ControlConnection.Frame) {
        do {
            let request: QueuedRequest = try QueuedRequest(frame, arrival: loop.turnInstant)
            if case .other = request.body {
                guard unansweredCount < ControlMessage.pendingMaximum else {
                    throw ControlFailure("busy", "too many pending requests on this connection")
                }
                unansweredCount += 1
            }
            queue.append(request, scope: request.scope, byteCount: request.byteCount)
            startReadyRequests()
        } catch {
            client.send(Line.failure(ControlFailure(describing: error), id: frame.json["id"]))
        }
    }

    /// Delays later requests until ``release(_:)``; only on the node's thread.
    nonisolated func acquire(_ hold: RequestHold) { assumeIsolated { $0.queue.acquire(hold) } }

    /// Calls ``endHold(_:)`` without suspending; only on the node's thread.
    nonisolated func release(_ hold: RequestHold) { assumeIsolated { $0.endHold(hold) } }

    /// Lets later requests start, but only once the caller has reached its next wait.
    func endHold(_ hold: RequestHold) {
        queue.release(hold)
        guard !queue.isEmpty || client.isOver else { return }
        loop.execute {
            self.assumeIsolated { $0.startReadyRequests() }
            self.client.closeIfOver()
        }
    }

    /// Cancels everything that runs for this client.
    func close() {
        isClosed = true
        for entry in tasks.values { entry.task.cancel() }
        publisher?.assumeIsolated { $0.close() }
        subscriptions?.assumeIsolated { $0.close() }
    }

    private func startReadyRequests() {
        while !isClosed, let next = queue.popReady() {
            switch next.body {
            case .message(let request): route(request, id: next.id)
            case .other(let request): start(request, id: next.id, receivedAt: next.arrival)
            }
        }
        if exchange(&isFull, with: queue.isFull) != isFull { client.setQueueFull(isFull) }
    }

    /// Passes a request on without a task, which would cost more than sending its message.
    private func route(_ request: MessageRequest, id: JSON?) {
        switch request {
        case .publish(let request):
            publisher = publisher ?? Publisher(for: client)
            publisher?.assumeIsolated { $0.publish(request, id: id) }
        case .subscription(let request):
            subscriptions = subscriptions ?? SubscriptionTable(for: client)
            subscriptions?.assumeIsolated { $0.handle(request, id: id) }
        }
    }

    private func start(_ request: Request, id: JSON?, receivedAt arrival: Instant) {
        let writes: [Task<Void, Never>] =
            request.readsCurrentValues ? tasks.values.filter(\.writesValues).map(\.task) : []
        lastNumber += 1
        queue.acquire(.all)
        if let hold = request.holdUntilAnswered { queue.acquire(hold) }
        // With this preference, calls between the node's actors do not suspend, so every wait is a real one.
        let task: Task<Void, Never> = Task(
            executorPreference: request.isHeavy ? nil : client.server.node.executor
        ) { [lastNumber] in
            await self.serve(
                request,
                id: id,
                number: lastNumber,
                after: writes,
                receivedAt: arrival
            )
        }
        tasks[lastNumber] = (task, request.writesValues)
    }

    private func serve(
        _ request: Request,
        id: JSON?,
        number: Int,
        after writes: [Task<Void, Never>],
        receivedAt arrival: Instant
    ) async {
        endHold(.all)
        for write in writes { await write.value }
        await client.server.respond(to: request, id: id, on: client.connection, receivedAt: arrival)
        tasks[number] = nil
        unansweredCount -= 1
        if let hold = request.holdUntilAnswered { endHold(hold) }
    }
}
