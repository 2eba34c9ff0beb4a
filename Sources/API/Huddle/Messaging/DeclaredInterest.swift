import MeshEngine
import MeshMessaging

/// Makes publishers send a reader's channels to this node, until it is withdrawn or released on any thread.
final class DeclaredInterest: Sendable {
    private let request: RequestID
    private let remove: @Sendable (RequestID) -> Void

    init(_ port: any EnginePort) {
        request = port.takeRequest()
        remove = port.callback { [weak port] in
            if port?.isStopping == false { port?.handle(.interest(.remove($0))) }
        }
    }

    deinit { withdraw() }

    /// Tells the publishers, and returns whether all that are in reach have confirmed it.
    @discardableResult
    func announce(_ interest: Interest, on port: any EnginePort) async -> Bool {
        guard !port.isStopping else { return false }
        // A cancelled task's reader is returned all the same, so only the wait may end early.
        let event: Event? = await port.wait(for: request, cancellation: .endsWait) {
            port.submit(
                .interest(.add(request, interest)),
                as: request,
                timeout: nil,
                waiter: .completion($0)
            )
        }
        return if case .interestsSettled(_, let isComplete)? = event { isComplete } else { false }
    }

    func withdraw() { remove(request) }
}
