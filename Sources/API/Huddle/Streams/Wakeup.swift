/// A suspended consumer, without the allocation and the slow copies of a checked continuation.
///
/// It is safe because a queue either resumes it at once or lists it, and resumes it only after taking it off
/// that list under its lock.
@usableFromInline
@safe struct Wakeup: Sendable {
    private let continuation: UnsafeContinuation<Bool, Never>

    init(_ continuation: UnsafeContinuation<Bool, Never>) {
        unsafe self.continuation = continuation
    }

    func resume(returning shouldRetry: Bool) { unsafe continuation.resume(returning: shouldRetry) }
}

extension Iteration {
    /// Waits for an element, after `pop` has found none.
    @inlinable
    @inline(__always)
    func wait(isolation: isolated (any Actor)?) async -> Element? {
        while await withTaskCancellationHandler(
            operation: {
                unsafe await withUnsafeContinuation(isolation: isolation) { unsafe suspend($0) }
            },
            onCancel: interrupt,
            isolation: isolation
        ) {
            if let element = source.pop() { return element }
        }
        return nil
    }

    @usableFromInline
    func suspend(_ continuation: UnsafeContinuation<Bool, Never>) {
        source.suspend(unsafe Wakeup(continuation))
    }
}
