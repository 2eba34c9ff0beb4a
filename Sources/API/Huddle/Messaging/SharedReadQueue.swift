import CConcurrency
import MeshMessaging
import MeshNet
import MeshWire
import Synchronization

/// A `ReadQueue` that the node's thread fills and the readers' threads drain.
///
/// It is sendable because the queue, its readers and the properties below are used only under `lock`.
final class SharedReadQueue: @unchecked Sendable {
    private let lock: Mutex<Void> = Mutex(())
    private let queue: ReadQueue
    private var waiters: Ring<(reader: ReadQueue.Reader, continuation: Wakeup)> = Ring()
    private var isScheduled: Bool = false
    private weak var scheduler: ReadScheduler?

    init(session: SessionID, channel: Channel, scheduler: ReadScheduler) {
        queue = ReadQueue(session: session, channel: channel)
        self.scheduler = scheduler
    }

    /// Runs `body` under the lock, then wakes the readers and the node as needed.
    @inline(__always)
    func update<Value: Sendable>(_ body: (ReadQueue) -> Value) -> Value {
        var woken: (reader: Wakeup, isLast: Bool)?
        let value: Value = read { queue in
            defer { woken = takeWaiter() }
            return body(queue)
        }
        while let (reader, isLast) = woken {
            reader.resume(returning: true)
            woken = isLast ? nil : lock.withLock { _ in takeWaiter() }
        }
        return value
    }

    /// Runs `body`, which adds no messages, under the lock, and wakes the node if needed.
    @inline(__always)
    private func read<Value: Sendable>(_ body: (ReadQueue) -> Value) -> Value {
        var needsPoll: Bool = false
        let value: Value = lock.withLock { _ in
            let value: Value = body(queue)
            needsPoll = claimPoll()
            return value
        }
        if needsPoll { scheduler?.schedule(self) }
        return value
    }

    /// Returns whether the caller, which holds the lock, has to schedule a poll.
    @inline(__always)
    private func claimPoll() -> Bool {
        guard !isScheduled, queue.needsPoll else { return false }
        isScheduled = true
        return true
    }

    private func takeWaiter() -> (reader: Wakeup, isLast: Bool)? {
        waiters.indices.first { waiters[$0].reader.hasMessages || queue.isFinished }
            .map {
                (
                    ($0 == 0 ? waiters.removeFirst() : waiters.remove(at: $0)).continuation,
                    waiters.isEmpty
                )
            }
    }

    func poll(now: Instant) -> (report: ReadReport?, deadline: Instant?) {
        update { queue in
            isScheduled = false
            return (queue.poll(now: now), queue.deadline)
        }
    }

    /// Resumes a reader with `true` once it has messages, and with `false` at the end or if cancelled.
    @inline(__always)
    func suspend(_ reader: ReadQueue.Reader, _ continuation: Wakeup) {
        let answer: Bool? = lock.withLock { _ in
            if concurrency_is_cancelled() { return false }
            if reader.hasMessages { return true }
            if queue.isFinished { return false }
            waiters.append((reader, continuation))
            return nil
        }
        if let answer { continuation.resume(returning: answer) }
    }

    /// Resumes all waiting readers, so that a cancelled one can end.
    func interrupt() {
        let woken: [Wakeup] = update { _ in waiters.removeAll().map(\.continuation) }
        for continuation in woken { continuation.resume(returning: true) }
    }

    /// The reader keeps `interest` for as long as it lives.
    func subscribe(topic: UInt64 = 0, interest: DeclaredInterest? = nil) -> MailboxSequence<Message>
    {
        MailboxSequence(source: update { Subscription(self, $0.subscribe(topic: topic), interest) })
    }

    private struct Row {
        let batch: MessageBatch
        let sender: Sender

        /// It is `mutating` so that the caller need not copy the row.
        @inline(__always)
        mutating func take(for reader: ReadQueue.Reader) -> Message? {
            // A cancelled reader must leave its messages to the reader that replaces it.
            guard !concurrency_is_cancelled(), let index = reader.takeFromSameBatch() else {
                return nil
            }
            return Message(at: index, of: batch, from: sender)
        }
    }

    private final class Subscription: ElementSource, @unchecked Sendable {
        private let shared: SharedReadQueue
        private let reader: ReadQueue.Reader
        private let interest: DeclaredInterest?
        /// The batch that the reader took from last, if it has more messages.
        private var row: Row?

        init(_ shared: SharedReadQueue, _ reader: ReadQueue.Reader, _ interest: DeclaredInterest?) {
            self.interest = interest
            self.shared = shared
            self.reader = reader
        }

        /// Reliable senders wait, and the node's statistics count the fast messages that overrun a reader.
        let skippedCount: Int = 0

        deinit { shared.update { [reader] in $0.unsubscribe(reader) } }

        func pop() -> Message? {
            var needsPoll: Bool = false
            let message: Message? = shared.lock.withLock { _ in
                if let message = row?.take(for: reader) { return message }
                defer { needsPoll = shared.claimPoll() }
                return takeFromNextBatch()
            }
            if needsPoll { shared.scheduler?.schedule(shared) }
            return message
        }

        @inline(never)
        private func takeFromNextBatch() -> Message? {
            shared.queue.consume(reader)
            guard reader.hasMessages else {
                row = nil
                return nil
            }
            guard !concurrency_is_cancelled(), let slice = shared.queue.take(for: reader, limit: 1)
            else {
                return nil
            }
            let origin: Sender = slice.sender
            if slice.batch.count > 1 { row = Row(batch: slice.batch, sender: origin) }
            return Message(at: slice.indices.lowerBound, of: slice.batch, from: origin)
        }

        func popRest() -> [Message] {
            var messages: [Message] = []
            var bytes: Int = 0
            // A batch holds credit until the next call, so it takes only part of the window.
            while bytes < FlowControl.initialWindow,
                let slice = shared.read({ $0.take(for: reader) })
            {
                let sender: Sender = slice.sender
                messages += slice.indices.lazy.map {
                    Message(at: $0, of: slice.batch, from: sender)
                }
                bytes += slice.batch.cost
            }
            return messages
        }

        func suspend(_ continuation: Wakeup) { shared.suspend(reader, continuation) }

        func interrupt() { shared.interrupt() }

        func reject(later: Int) { shared.update { $0.reject(for: reader, later: later) } }

        func endIteration() { shared.update { $0.consume(reader) } }
    }
}

extension ReadQueue.Slice {
    var sender: Sender {
        guard let sender = annotation as? Sender else {
            preconditionFailure("the hub annotates every batch")
        }
        return sender
    }
}

/// Tracks the read queues that the node must poll.
final class ReadScheduler: Sendable {
    private struct State {
        var ready: [SharedReadQueue] = []
        var timed: [SharedReadQueue] = []
        var deadline: Instant?
    }

    /// Lets the node test for work without a lock, and without retaining the scheduler.
    final class Signal: Sendable {
        let isRaised: Atomic<Bool> = Atomic(false)
    }

    let signal: Signal = Signal()
    private let state: Mutex<State> = Mutex(State())
    private let loop: EventLoop

    init(loop: EventLoop) { self.loop = loop }

    var deadline: Instant? { state.withLock { $0.deadline } }

    func schedule(_ queue: SharedReadQueue) {
        state.withLock { state in
            state.ready.append(queue)
            signal.isRaised.store(true, ordering: .relaxed)
        }
        loop.wake()
    }

    /// Polls the queues that are due, or `all` that may have something to report; `nil` if there are none.
    func poll(now: Instant, all: Bool = false) -> [ReadReport]? {
        let due: [SharedReadQueue]? = state.withLock { state in
            if let deadline = state.deadline, all || deadline <= now {
                state.timed.drain(into: &state.ready)
                state.deadline = nil
            }
            signal.isRaised.store(false, ordering: .relaxed)
            return state.ready.isEmpty ? nil : exchange(&state.ready, with: [])
        }
        return due?.compactMap { queue in
            let (report, deadline) = queue.poll(now: now)
            state.withLock { state in
                if deadline != nil, !state.timed.contains(where: { $0 === queue }) {
                    state.timed.append(queue)
                }
                state.deadline = earliest(state.deadline, deadline)
            }
            return report
        }
    }
}
