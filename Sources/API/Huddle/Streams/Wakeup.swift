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
