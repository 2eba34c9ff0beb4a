/// A suspended consumer, without the allocation and the slow copies of a checked continuation.
///
/// It is safe because a queue either resumes it at once or lists it, and resumes it only after taking it off
/// that list under its lock.
@usableFromInline
@safe struct Wakeup: Sendable {
    private let continuation: UnsafeContinuation<Bool, Never>

    @inline(__always)
    static func wait(isolation: isolated (any Actor)?, _ register: (Wakeup) -> Void) async -> Bool {
        unsafe await withUnsafeContinuation(isolation: isolation) {
            register(unsafe Wakeup(continuation: $0))
        }
    }

    func resume(returning shouldRetry: Bool) { unsafe continuation.resume(returning: shouldRetry) }
}
