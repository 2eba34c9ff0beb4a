import MeshMessaging
import MeshSession
import MeshTransport
import MeshWire

/// A public handle's way to its ``RoomStay``, from any thread; it keeps the node alive.
///
/// It is sendable because it gives out the stay only on the node's thread.
struct StayHandle: @unchecked Sendable {
    let node: Node
    private let stay: RoomStay

    init(_ stay: RoomStay, on node: Node) {
        self.stay = stay
        self.node = node
    }

    // These are constants of the stay.
    var number: UInt64 { stay.context.number }
    var clock: SharedClock { stay.clock.shared }

    /// Returns the stay, whether or not it is over.
    func resolve(on node: isolated Node) -> RoomStay {
        assert(node === self.node)
        return stay
    }

    /// Runs `body` on the node's thread; returns `nil` instead if the stay is over.
    @discardableResult
    func read<Value: Sendable>(_ body: @Sendable (RoomStay) -> Value?) async -> Value? {
        await node.read { _ in stay.context.isOver ? nil : body(stay) }
    }

    /// Runs `body` on the node's thread, even if the stay is over.
    @discardableResult
    func run<Value: Sendable, Failure>(
        _ body: @Sendable (RoomStay) async throws(Failure) -> Value
    ) async throws(Failure) -> Value {
        try await node.perform { _ throws(Failure) in try await body(stay) }
    }

    /// Leaves this stay's room, and never a later one.
    func leave() async throws(HuddleError) {
        try await node.perform { components throws(HuddleError) in
            try await components.membership.leave(stay)
        }
    }

    /// Begins `body` on the node's thread; throws instead if the stay is over.
    @discardableResult
    func perform<Value: Sendable>(
        _ body: @Sendable (RoomStay) async throws(HuddleError) -> Value
    ) async throws(HuddleError) -> Value {
        try await run { stay throws(HuddleError) in
            try stay.context.require()
            return try await body(stay)
        }
    }
}

/// A public handle's way to its session; a standing session has the same ID in every room.
struct SessionHandle: Sendable {
    let key: SendKey
    let stay: StayHandle

    init(_ id: SessionID, in stay: StayHandle) {
        key = SendKey(session: id, stay: stay.number)
        self.stay = stay
    }

    var id: SessionID { key.session }
    var node: Node { stay.node }

    /// Runs `body` on the node's thread; the hub of a session that has ended is inert.
    @discardableResult
    func read<Value: Sendable>(_ body: @Sendable (SessionHub) -> Value) async -> Value {
        await stay.run { body($0.hubs[id]) }
    }

    /// The same for a `body` that may suspend or fail.
    @discardableResult
    func perform<Value: Sendable, Failure>(
        _ body: @Sendable (SessionHub) async throws(Failure) -> Value
    ) async throws(Failure) -> Value {
        try await stay.run { stay throws(Failure) in try await body(stay.hubs[id]) }
    }

    /// Submits a command to the session, and waits until the log has applied it.
    func submit(_ command: RoomCommand) async throws(HuddleError) {
        try await perform { hub throws(HuddleError) in try await hub.context.submit(command) }
    }

    /// Sends from the caller's thread, and waits until the message reaches `stage`.
    @inline(__always)
    func send(
        _ message: OutboundMessage,
        until stage: Submission.Stage,
        through post: ((Submission) -> Void)? = nil
    ) async throws(MessengerError) {
        assert(message.session == id)
        guard message.channel.name.utf8.count <= Channel.nameLimit else {
            throw .badChannel(limit: Channel.nameLimit)
        }
        let sends: SendQueue = node.sends
        if stage == .accepted, sends.postInAdvance(message, in: key) { return }
        // A messenger keeps its early sends in order by itself, which a suspension here would undo.
        if post == nil || id == .shared, !sends.isOpen(key) {
            await stay.run { await $0.context.waitForJoin(of: id) }
        }
        // A messenger's send is never taken back.
        if post == nil, Task.isCancelled { throw .cancelled }
        let request: RequestID = sends.takeRequest()
        let error: MessengerError? = await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                let task: Submission.WaitingTask = .init(request, stage, continuation)
                (post ?? sends.post)(Submission(message: message, stay: key.stay, task: task))
                // The handler may have run before the submission existed.
                if Task.isCancelled { node.cancelLater(request) }
            }
        } onCancel: {
            node.cancelLater(request)
        }
        if let error { throw error }
    }
}
