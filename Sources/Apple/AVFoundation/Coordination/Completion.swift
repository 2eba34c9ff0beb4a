import Synchronization

/// Something that is to be called once, whatever the program does with it: also if it forgets it.
final class Completion: @unchecked Sendable {
    // Unchecked since a program's closure need not be sendable; the lock lets one thread have it.
    private let handler: Mutex<UncheckedHandler?>

    private struct UncheckedHandler: @unchecked Sendable {
        let call: () -> Void
    }

    init(_ call: @escaping () -> Void) {
        handler = Mutex(UncheckedHandler(call: call))
    }

    deinit { call() }

    func call() {
        handler.withLock { $0.take() }?.call()
    }
}
