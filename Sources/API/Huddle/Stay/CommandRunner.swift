import MeshConsensus
import MeshEngine
import MeshMessaging
import MeshSession
import MeshWire

/// Writes to the room's log, and turns the engine's answers into results and errors.
///
/// Consensus repeats a command until the log has it, so nothing here retries. A write whose wait has
/// ended may still happen, and its error then says so.
package final class CommandRunner {
    static let timeout: Duration = .seconds(20)
    package static let readTimeout: Duration = .seconds(10)

    /// A restarted node forms a view of its own after two seconds at the latest.
    private static let firstViewTimeout: Duration = .seconds(3)

    private let room: RoomContext
    private let port: any EnginePort
    private let primary: PrimarySide
    /// The grants of the environment; `nil` if they are malformed.
    private let inherited: [Fence]?

    init(_ room: RoomContext, primary: PrimarySide, fences: [Fence]?) {
        self.room = room
        self.primary = primary
        port = room.port
        inherited = fences
    }

    /// Submits a command whose answer is `completed`; that answer goes to ``result(of:wasMember:isCancelled:)``.
    ///
    /// `completion` is called once, in the middle of the port's work, and so must not call the port.
    func begin(
        _ command: MeshEngine.Command,
        as request: RequestID,
        within timeout: Duration = timeout,
        completion: @escaping (Event?) -> Void
    ) {
        guard !port.isStopping else { return completion(nil) }
        port.submit(command, as: request, timeout: timeout, waiter: .completion(completion))
    }

    /// The same for a caller that waits.
    @discardableResult
    func run(
        within timeout: Duration = timeout,
        cancellation: Cancellation = .endsWait,
        _ make: (RequestID) -> MeshEngine.Command
    ) async throws(HuddleError) -> Committed {
        if port.isRecovering { try await waitForFirstView(within: timeout) }
        if cancellation == .endsWait, Task.isCancelled { throw port.abandoned }
        let wasMember: Bool = room.isMember
        let request: RequestID = port.takeRequest()
        let event: Event? = await port.wait(for: request, cancellation: cancellation) {
            begin(make(request), as: request, within: timeout, completion: $0)
        }
        let isCancelled: Bool = cancellation == .endsWait && Task.isCancelled
        return try result(of: event, wasMember: wasMember, isCancelled: isCancelled)
    }

    /// Changes the room's state, and returns what the log made of the command.
    @discardableResult
    func submit(
        _ command: RoomCommand,
        to session: SessionID,
        terms: WriteTerms = WriteTerms(),
        within timeout: Duration = timeout,
        cancellation: Cancellation = .endsWait
    ) async throws(HuddleError) -> Committed {
        switch command {
        case .startSession, .join: break
        default: await room.waitForJoin(of: session)
        }
        try room.require()
        return try await run(within: timeout, cancellation: cancellation) {
            .submit($0, command, session: session, level: .majority, terms: terms)
        }
    }

    var fences: FenceScope { FenceScope(room: port.fenceRoom, inherited: inherited) }

    /// Returns the terms of a write that the current task makes, under the locks that it holds.
    func terms(isFinal: Bool?) throws(HuddleError) -> WriteTerms {
        try fences.terms(isFinal: isFinal)
    }

    /// Waits until the local state has everything that the room had accepted before this call.
    ///
    /// With `isFinal`, only the primary side can tell; `nil` leaves that to the policy.
    package func catchUp(
        isFinal: Bool? = nil,
        within timeout: Duration = readTimeout
    ) async throws(HuddleError) {
        if port.isRecovering { try await waitForFirstView(within: timeout) }
        let level: ReadLevel = readLevel(isFinal: isFinal)
        try checkRead(await port.perform(within: timeout) { .read($0, level) })
    }

    /// The same for a caller without a task, on the terms of ``begin(_:as:within:completion:)``.
    func beginCatchUp(completion: @escaping (Event?) -> Void) {
        let request: RequestID = port.takeRequest()
        let read: MeshEngine.Command = .read(request, readLevel(isFinal: nil))
        begin(read, as: request, within: Self.readTimeout, completion: completion)
    }

    /// Throws unless the wait for a read has ended with its confirmation.
    func checkRead(_ event: Event?) throws(HuddleError) {
        guard case .readReady(_, let result)? = event else {
            throw port.isStopping || Task.isCancelled
                ? port.abandoned : .unresponsive("the room did not respond in time")
        }
        if case .failure(let failure) = result { throw primary.error(for: failure, isRead: true) }
    }

    private func readLevel(isFinal: Bool?) -> ReadLevel {
        isFinal ?? port.writesAreFinal ? .final : .linearizable
    }

    /// Returns the result of a write whose wait has ended with `event`, or without one.
    func result(
        of event: Event?,
        wasMember: Bool = true,
        isCancelled: Bool = false
    ) throws(HuddleError) -> Committed {
        // The end of the stay fails the writes in flight, which the others may have received.
        if let event, !wasMember || !event.isFailureOutsideRoom { return try decode(event) }
        var error: HuddleError =
            if port.isStopping {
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

    /// Consensus refuses every request of a node that has restarted and is in no view yet.
    private func waitForFirstView(within timeout: Duration) async throws(HuddleError) {
        // If no view comes, that refusal explains why.
        try? await room.waitForView(until: port.now + min(timeout, Self.firstViewTimeout))
        try room.require()
    }

    private func decode(_ event: Event) throws(HuddleError) -> Committed {
        switch event {
        case .completed(_, .failure(let failure)): throw primary.error(for: failure)
        case .completed(_, .success(let committed)):
            if case .refused(let refusal) = committed.result { throw HuddleError(refusal) }
            return committed
        default: throw HuddleError(.refused, "unexpected response from the room")
        }
    }
}

extension Event {
    fileprivate var isFailureOutsideRoom: Bool {
        guard case .completed(_, .failure(let failure)) = self else { return false }
        return failure == .notJoined || failure == .refused(.notJoined)
    }
}
