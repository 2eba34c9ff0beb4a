extension Task where Failure == Never {
    /// Waits for the result, and cancels this task if the caller is cancelled.
    func valuePassingCancellation(
        isolation: isolated (any Actor)? = #isolation
    ) async -> Success {
        await withTaskCancellationHandler {
            // Without naming the actor, this closure would leave it.
            _ = isolation
            return await value
        } onCancel: {
            cancel()
        }
    }
}
