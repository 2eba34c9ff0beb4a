import MeshSession
import MeshWire

/// The calls of `submit` that have not returned, in their order.
struct CallTable<State: ReplicableState> {
    typealias Outcome = Result<State.Output, any Error>

    struct Request: Sendable {
        let token: UInt64
        let command: State.Command
        let payload: [UInt8]
        let requiresPrimary: Bool
        let deadline: Instant
    }

    private struct Call {
        let request: Request
        let continuation: CheckedContinuation<State.Output, any Error>
        var id: CommandID?
        var outcome: Outcome?
    }

    static var limit: Int { 4096 }

    private var queued: [Call] = []
    /// The calls of the batch in flight.
    private var sent: [Call] = []
    /// The calls that are in the log, and wait until no merge can change their outcomes.
    private var provisional: [Call] = []

    var count: Int { queued.count + sent.count + provisional.count }
    var provisionalTokens: Set<UInt64> { Set(provisional.map(\.request.token)) }
    var hasProvisional: Bool { !provisional.isEmpty }
    var lacksResults: Bool { sent.contains { $0.outcome == nil } }

    func hasReady(isPrimary: Bool) -> Bool {
        queued.contains { isPrimary || !$0.request.requiresPrimary }
    }

    mutating func add(
        _ request: Request,
        _ continuation: CheckedContinuation<State.Output, any Error>
    ) {
        queued.append(Call(request: request, continuation: continuation))
    }

    /// Numbers the next commands; one for which `check` throws ends with that error, and never reaches the log.
    mutating func takeBatch(
        after last: CommandID,
        isPrimary: Bool,
        check: (State.Command) throws -> Void
    ) -> CommandBatch? {
        assert(sent.isEmpty, "one batch is in flight at a time")
        var bytes: Int = 0
        for var call in exchange(&queued, with: []) {
            let isReady: Bool = isPrimary || !call.request.requiresPrimary
            if isReady { bytes += call.request.payload.count }
            guard isReady, sent.count < MachineLimits.batchCount, bytes <= MachineLimits.batchBytes
            else {
                queued.append(call)
                continue
            }
            do {
                try check(call.request.command)
                call.id = CommandID(
                    writer: last.writer,
                    number: last.number + UInt64(sent.count) + 1
                )
                sent.append(call)
            } catch {
                call.continuation.resume(throwing: error)
            }
        }
        return sent.isEmpty
            ? nil
            : CommandBatch(
                writer: last.writer,
                previous: last.number,
                payloads: sent.map(\.request.payload)
            )
    }

    mutating func record(_ results: [CommandID: Outcome], replacingAll: Bool) {
        func update(_ call: inout Call) {
            call.outcome = call.id.flatMap { results[$0] } ?? (replacingAll ? nil : call.outcome)
        }
        for index in sent.indices { update(&sent[index]) }
        for index in provisional.indices { update(&provisional[index]) }
    }

    /// Answers the batch in flight, which is now in the log.
    mutating func commitBatch(in view: LogView) {
        for call in exchange(&sent, with: []) {
            // A merge would apply a refused command again, and it might then succeed.
            let isRefused: Bool = if case .failure? = call.outcome { true } else { false }
            if view.lacksDisk || view.mayMerge && (isRefused || call.request.requiresPrimary) {
                provisional.append(call)
            } else {
                Self.answer(call)
            }
        }
    }

    mutating func failBatch(with error: HuddleError) {
        for call in exchange(&sent, with: []) { call.continuation.resume(throwing: error) }
    }

    mutating func finalize(_ tokens: Set<UInt64>) {
        for call in provisional where tokens.contains(call.request.token) { Self.answer(call) }
        provisional.removeAll { tokens.contains($0.request.token) }
    }

    /// Ends some calls, and tells each whether its command may take effect.
    mutating func fail(with error: HuddleError, where isSelected: (Request) -> Bool) {
        func end(_ call: Call) -> Bool {
            guard isSelected(call.request) else { return false }
            var error: HuddleError = error
            error.mayTakeEffect = call.id != nil
            error.description +=
                error.mayTakeEffect
                ? "; the command may take effect" : "; the command was not applied"
            call.continuation.resume(throwing: error)
            return true
        }
        provisional.removeAll(where: end)
        sent.removeAll(where: end)
        queued.removeAll(where: end)
    }

    private static func answer(_ call: Call) {
        call.continuation.resume(with: call.outcome ?? .failure(HuddleError.resultUnknown))
    }
}

extension HuddleError {
    static var resultUnknown: HuddleError {
        var error = HuddleError(
            .resultUnknown,
            "the command may have been applied, but this replica was too far behind to see its result",
            hint: "read the current state before you try again"
        )
        error.mayTakeEffect = true
        return error
    }
}
