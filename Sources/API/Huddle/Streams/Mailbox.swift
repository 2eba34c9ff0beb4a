import MeshWire
import Synchronization

/// A bounded queue of events for one consumer, which drops the oldest when it is full.
package final class Mailbox<Element: Sendable>: Sendable {
    package enum Policy: Hashable, Sendable {
        /// Keep this many elements.
        case newest(Int)
    }

    private struct State {
        var queue: Queue<Element> = Queue()
        var waiters: [Wakeup] = []
        var isFinished: Bool = false
        var isAbandoned: Bool = false
        /// Whether the consumer is still handling the element that it took last.
        var isBusy: Bool = false
        /// The task that took that element.
        var consumer: TaskID?
        var onDrained: (@Sendable () -> Void)?

        var isDrained: Bool { isAbandoned || queue.isEmpty && !isBusy }
    }

    private let state: Mutex<State> = Mutex(State())
    private let capacity: Int
    private let skips: SkipCounter = SkipCounter()

    package init(_ policy: Policy) {
        switch policy {
        case .newest(let count): capacity = count
        }
    }

    /// Whether the consumer has released the sequence and all its iterators.
    package var isAbandoned: Bool { state.withLock { $0.isAbandoned } }

    /// Returns the consumer's end; call it once.
    package func makeSequence() -> MailboxSequence<Element> {
        MailboxSequence(source: Consumer(self))
    }

    package func send(_ element: Element) {
        // The dropped element is released outside the lock, because its deinit may do anything.
        let _: Element? = update(waking: true) { state in
            guard !state.isFinished, !state.isAbandoned else { return nil }
            state.queue.append(element)
            guard state.queue.count > capacity else { return nil }
            // A mailbox of one element holds a state, whose older versions nobody misses.
            if capacity > 1 { skips.skip() }
            return state.queue.popFirst()
        }
    }

    /// Ends the sequence after the queued elements.
    package func finish() { update(waking: true) { $0.isFinished = true } }

    /// Whether this task is the consumer, and is still handling an element.
    func isBusy(in task: TaskID) -> Bool { state.withLock { $0.isBusy && $0.consumer == task } }

    /// Returns whether the consumer has handled everything; if not, calls `notify` when it has.
    func isDrained(otherwise notify: @escaping @Sendable () -> Void) -> Bool {
        state.withLock { state in
            state.onDrained = state.isDrained ? nil : notify
            return state.isDrained
        }
    }

    private func update<Value: Sendable>(
        waking: Bool = false,
        _ body: (inout State) -> Value
    ) -> Value {
        let (value, waiters, onDrained) = state.withLock { state in
            let value: Value = body(&state)
            defer { if waking { state.waiters = [] } }
            return (
                value, waking ? state.waiters : [], state.isDrained ? state.onDrained.take() : nil
            )
        }
        for waiter in waiters { waiter.resume(returning: true) }
        onDrained?()
        return value
    }

    private final class Consumer: ElementSource {
        private let mailbox: Mailbox

        init(_ mailbox: Mailbox) { self.mailbox = mailbox }

        deinit {
            mailbox.update { $0.isAbandoned = true }
            _ = popRest()
        }

        var skippedCount: Int { mailbox.skips.count }

        func pop() -> Element? {
            mailbox.skips.warnOnce(of: Element.self, capacity: mailbox.capacity)
            return mailbox.update { state in
                (state.isBusy, state.consumer) = (!state.queue.isEmpty, TaskID.current)
                return state.queue.popFirst()
            }
        }

        func popRest() -> [Element] { mailbox.update { $0.queue.removeAll { _ in true } } }

        func suspend(_ continuation: Wakeup) {
            let answer: Bool? = mailbox.update { state in
                guard state.queue.isEmpty, !state.isFinished, !Task.isCancelled else {
                    return !state.queue.isEmpty
                }
                state.waiters.append(continuation)
                return nil
            }
            if let answer { continuation.resume(returning: answer) }
        }

        func interrupt() { mailbox.update(waking: true) { _ in } }
        func endIteration() { mailbox.update { $0.isBusy = false } }
    }
}
