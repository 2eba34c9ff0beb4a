import CConcurrency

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

/// Suspends a consumer on its source, and interrupts the source if the consumer's task is cancelled.
///
/// It calls the runtime functions behind `withTaskCancellationHandler`, whose closure would cost three more
/// executor switches for every wait. That is safe because the handler is removed before ``wait()`` returns,
/// and nothing else is allocated on the task's stack in between.
@usableFromInline
@safe final class Waiter {
    private let source: any Suspending
    private let handler: UnsafeMutablePointer<concurrency_handler> = .allocate(capacity: 1)

    init(_ source: any Suspending) {
        self.source = source
        let interrupt: @convention(c) (UnsafeMutableRawPointer?) -> Void = {
            guard let waiter = unsafe $0 else { return }
            unsafe Unmanaged<Waiter>.fromOpaque(waiter).takeUnretainedValue().source.interrupt()
        }
        let context: UnsafeMutableRawPointer = unsafe Unmanaged.passUnretained(self).toOpaque()
        unsafe handler.initialize(to: concurrency_handler(call: interrupt, context: context))
    }

    deinit { unsafe handler.deallocate() }

    /// Returns `true` when the source may have an element, and `false` at its end or if cancelled.
    @usableFromInline
    @inline(never)
    nonisolated(nonsending) func wait() async -> Bool {
        let record: UnsafeMutableRawPointer? = unsafe concurrency_add_cancellation_handler(handler)
        let shouldRetry: Bool = unsafe await _unsafeInheritExecutor_withUnsafeContinuation {
            source.suspend(unsafe Wakeup($0))
        }
        withExtendedLifetime(self) { unsafe concurrency_remove_cancellation_handler(record) }
        return shouldRetry
    }
}
