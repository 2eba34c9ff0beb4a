import MeshEngine
import MeshMessaging
import MeshWire

/// The only way from a node's components to its engine, its clock and its thread.
///
/// Components are not sendable. They run on the node's thread, and so do their asynchronous methods,
/// because those stay with the actor that calls them.
protocol EnginePort: EngineState {
    /// Takes messages from any thread.
    var sends: SendQueue { get }
    var readers: ReadScheduler { get }
    /// Whether the node has begun to stop, or has stopped; no new request begins then.
    var isStopping: Bool { get }
    /// The time at the start of this turn.
    var turnInstant: Instant { get }
    var now: Instant { get }
    /// Ends the wait for a request from any thread, or withdraws a send.
    var cancel: @Sendable (RequestID) -> Void { get }

    /// Passes a command to the engine, behind the messages that were sent before it.
    func handle(_ command: MeshEngine.Command)
    /// The same for a command whose answer goes to `waiter`, which gets `nil` after a timeout or a stop.
    func submit(
        _ command: MeshEngine.Command,
        as request: RequestID,
        timeout: Duration?,
        waiter: RequestTable.Waiter
    )
    /// Passes an event to a request's waiter; `nil` ends the wait without an answer.
    func answer(_ request: RequestID, with event: Event?)
    /// Passes the queued messages to the engine.
    func flushSends()
    /// Refuses further messages and requests, while those under way go on.
    func beginStopping()
    /// Closes the port, ends every wait, and returns the last events about undelivered messages.
    func stop() -> [MessagingEvent]

    /// Draws from the node's own source, which a simulation seeds.
    func newIdentifier<Kind>() -> ShortIdentifier<Kind>
    /// Returns after `duration`, or when the task is cancelled.
    func sleep(for duration: Duration) async
    /// Starts a task on the node's thread, which keeps the node alive.
    ///
    /// Swift 6.3 takes a closure with a capture list off that thread. The argument makes that an error.
    @discardableResult
    func spawn<Value: Sendable>(
        _ operation: @escaping (any EnginePort) async -> Value
    ) -> Task<Value, Never>
    /// Returns a function that any thread may call, to run `body` later on the node's thread.
    func callback<Argument: Sendable>(
        _ body: @escaping (Argument) -> Void
    ) -> @Sendable (Argument) -> Void
}

/// What the cancellation of a task does to its request.
enum Cancellation {
    /// A request that has not begun is not made; any other goes on without a waiter.
    case endsWait
    /// For cleanup, and for requests that the engine answers at once.
    case ignored
}

extension EnginePort {
    /// Why a wait has ended without an answer.
    var abandoned: HuddleError { isStopping ? .stopped : .cancelled }

    /// Returns a number that no other request has.
    func takeRequest() -> RequestID { sends.takeRequest() }

    /// Submits a command, and returns the event that answers it.
    ///
    /// Returns `nil` if the wait was cancelled or timed out, or the node is stopping.
    func perform(
        as request: RequestID? = nil,
        within timeout: Duration? = nil,
        cancellation: Cancellation = .endsWait,
        _ make: (RequestID) -> MeshEngine.Command
    ) async -> Event? {
        guard !isStopping, cancellation == .ignored || !Task.isCancelled else { return nil }
        let request: RequestID = request ?? takeRequest()
        return await wait(for: request, cancellation: cancellation) { resume in
            submit(make(request), as: request, timeout: timeout, waiter: .completion(resume))
        }
    }

    /// Suspends until the function that `begin` gets is called, which cancelling the request must cause too.
    func wait<Value: Sendable>(
        for request: RequestID,
        cancellation: Cancellation,
        isolation: isolated (any Actor)? = #isolation,
        begin: (_ resume: @escaping (Value) -> Void) -> Void
    ) async -> Value {
        let cancel: (@Sendable (RequestID) -> Void)? = cancellation == .endsWait ? cancel : nil
        return await withTaskCancellationHandler {
            // Without naming the actor, this closure would leave the node's thread.
            await withCheckedContinuation(isolation: isolation) { continuation in
                begin { continuation.resume(returning: $0) }
            }
        } onCancel: {
            cancel?(request)
        }
    }
}
