import Foundation
import Synchronization

/// Runs asynchronous work from a thread that may block.
func blocking<Value: Sendable>(_ work: @escaping @Sendable () async throws -> Value) throws -> Value
{
    let outcome: Outcome<Value> = Outcome()
    let done: DispatchSemaphore = DispatchSemaphore(value: 0)
    let task: Task<Value, any Error> = Task { try await work() }
    Task {
        let result: Result<Value, any Error> = await task.result
        outcome.result.withLock { $0 = result }
        done.signal()
    }
    done.wait()
    return try withExtendedLifetime(outcome) { outcome.result.withLock { $0 } }.get()
}

/// A class, because Swift 6.3 can free a captured local `Mutex` before it is unlocked.
private final class Outcome<Value: Sendable>: Sendable {
    let result: Mutex<Result<Value, any Error>> = Mutex(.failure(CancellationError()))
}
