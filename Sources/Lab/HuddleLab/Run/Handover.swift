import Foundation
import Synchronization

/// Passes one value from a thread to another that blocks until it is there.
final class Handover<Value: Sendable>: Sendable {
    private let value: Mutex<Value?> = Mutex(nil)
    private let isFilled: DispatchSemaphore = DispatchSemaphore(value: 0)

    func put(_ new: Value) {
        value.withLock { $0 = new }
        isFilled.signal()
    }

    func take() -> Value {
        isFilled.wait()
        guard let taken = value.withLock({ $0 }) else { preconditionFailure("it was put before") }
        return taken
    }
}
