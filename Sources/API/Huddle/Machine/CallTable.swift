import MeshEngine
import MeshSession
import MeshWire

/// The calls of `submit` that have not returned, in their order.
struct CallTable<State: ReplicableState> {
    typealias Outcome = Result<State.Output, any Error>

    struct Request: Sendable {
        let token: UInt64
        let command: State.Command
        let payload: [UInt8]
        let terms: WriteTerms
        let deadline: Instant

        /// Returns the terms with the policy's default filled in.
        func terms(in view: LogView) -> WriteTerms {
            let isFinal: Bool = !terms.fences.isEmpty || terms.isFinal ?? view.writesAreFinal
            return WriteTerms(isFinal: isFinal, fences: terms.fences)
        }
    }

    /// Commands that go into the log together.
    struct Batch: Sendable {
        let commands: CommandBatch
        let terms: WriteTerms

        var isFinal: Bool { terms.isFinal == true }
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
    /// A final batch that the primary side was lost before answering; mergeable calls pass it.
    private var parked: (batch: Batch, calls: [Call])?
    /// The calls that are in the log, and wait until no merge can change their outcomes.
    private var provisional: [Call] = []

    var count: Int { queued.count + sent.count + provisional.count + (parked?.calls.count ?? 0) }
    /// The calls that are not in the log yet, apart from a parked batch.
    var unwrittenCount: Int { queued.count + sent.count }
    var provisionalTokens: Set<UInt64> { Set(provisional.map(\.request.token)) }
    var hasProvisional: Bool { !provisional.isEmpty }

    var nextDeadline: Instant? {
        [queued, sent, provisional, parked?.calls ?? []].joined().lazy.map(\.request.deadline).min()
    }

    func hasReady(in view: LogView) -> Bool {
        view.isPrimary && parked != nil || queued.contains { isReady($0, in: view) }
    }

    private func isReady(_ call: Call, in view: LogView) -> Bool {
        view.isPrimary || call.request.terms(in: view).isFinal == false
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
        in view: LogView,
        check: (State.Command) throws -> Void
    ) -> Batch? {
        assert(sent.isEmpty, "one batch is in flight at a time")
        if view.isPrimary, let (batch, calls) = parked.take() {
            sent = calls
            return batch
        }
        guard let terms = queued.first(where: { isReady($0, in: view) })?.request.terms(in: view)
        else { return nil }
        var bytes: Int = 0
        var isOpen: Bool = true
        for var call in exchange(&queued, with: []) {
            let isReady: Bool = isReady(call, in: view)
            if isReady {
                bytes += call.request.payload.count
                isOpen = isOpen && call.request.terms(in: view) == terms
            }
            guard isReady, isOpen, sent.count < MachineLimits.batchCount,
                bytes <= MachineLimits.batchBytes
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
        guard !sent.isEmpty else { return nil }
        let commands: CommandBatch = CommandBatch(
            writer: last.writer,
            previous: last.number,
            payloads: sent.map(\.request.payload),
            version: State.machineVersion
        )
        return Batch(commands: commands, terms: terms)
    }

    /// Keeps the batch in flight for the primary side, unless nobody waits for it.
    mutating func park(_ batch: Batch) {
        assert(parked == nil && batch.isFinal)
        if !sent.isEmpty { parked = (batch, exchange(&sent, with: [])) }
    }

    mutating func record(_ results: [CommandID: Outcome], replacingAll: Bool) {
        func update(_ call: inout Call) {
            call.outcome = call.id.flatMap { results[$0] } ?? (replacingAll ? nil : call.outcome)
        }
        for index in sent.indices { update(&sent[index]) }
        for index in provisional.indices { update(&provisional[index]) }
        guard case (let batch, var calls)? = parked.take() else { return }
        for index in calls.indices { update(&calls[index]) }
        parked = (batch, calls)
    }

    /// Answers the batch in flight, which is now in the log.
    mutating func commitBatch(isFinal: Bool, in view: LogView) {
        for call in exchange(&sent, with: []) {
            // A merge would apply a refused command again, and it might then succeed.
            let isRefused: Bool = if case .failure? = call.outcome { true } else { false }
            if !isFinal, view.lacksDisk || isRefused {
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
        parked?.calls.removeAll(where: end)
        if parked?.calls.isEmpty == true { parked = nil }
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
