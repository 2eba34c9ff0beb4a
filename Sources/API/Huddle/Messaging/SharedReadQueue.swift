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
    private var waiters:
        [(reader: ReadQueue.Reader, continuation: CheckedContinuation<Bool, Never>)] = []
    private var isScheduled: Bool = false
    private weak var scheduler: ReadScheduler?

    init(session: SessionID, channel: Channel, scheduler: ReadScheduler) {
        queue = ReadQueue(session: session, channel: channel)
        self.scheduler = scheduler
    }

    /// Runs `body` under the lock, then wakes the readers and the node as needed.
    @inline(__always)
    func update<Value: Sendable>(_ body: (ReadQueue) -> Value) -> Value {
        var woken: [CheckedContinuation<Bool, Never>] = []
        var needsPoll: Bool = false
        let value: Value = lock.withLock { _ in
            let value: Value = body(queue)
            while let index = waiters.firstIndex(where: {
                queue.isFinished || $0.reader.hasMessages
            }) {
                woken.append(waiters.remove(at: index).continuation)
            }
            if !isScheduled, queue.needsPoll { (isScheduled, needsPoll) = (true, true) }
            return value
        }
        for continuation in woken { continuation.resume(returning: true) }
        if needsPoll { scheduler?.schedule(self) }
        return value
    }

    func poll(now: Instant) -> (report: ReadReport?, deadline: Instant?) {
        update { queue in
            isScheduled = false
            return (queue.poll(now: now), queue.deadline)
        }
    }

    func subscribe(topic: UInt64 = 0) -> MailboxSequence<Message> {
        MailboxSequence(source: update { Subscription(self, $0.subscribe(topic: topic)) })
    }

    private final class Subscription: ElementSource, @unchecked Sendable {
        private let shared: SharedReadQueue
        private let reader: ReadQueue.Reader
        /// A message of the reader's current batch, as a template for the others, and their payloads.
        private var template: Message?
        private var payloads: [[UInt8]] = []

        init(_ shared: SharedReadQueue, _ reader: ReadQueue.Reader) {
            self.shared = shared
            self.reader = reader
        }

        deinit { shared.update { [reader] in $0.unsubscribe(reader) } }

        func pop() -> Message? {
            // A cancelled reader must leave its messages to the reader that replaces it.
            guard !Task.isCancelled else { return nil }
            let next: Message? = shared.lock.withLock { _ in
                guard let index = reader.takeFromSameBatch() else { return nil }
                return template.map { Message(like: $0, payload: payloads[index]) }
            }
            return next
                ?? shared.update { queue in
                    queue.consume(reader)
                    let slice: ReadQueue.Slice? = queue.take(for: reader, limit: 1)
                    template = slice.map { Message($0, at: $0.indices.lowerBound) }
                    payloads = slice?.batch.payloads ?? []
                    return template
                }
        }

        func popRest() -> [Message] {
            var messages: [Message] = []
            var bytes: Int = 0
            // A batch holds credit until the next call, so it takes only part of the window.
            while bytes < FlowControl.initialWindow,
                let slice = shared.update({ $0.take(for: reader) })
            {
                let first = Message(slice, at: slice.indices.lowerBound)
                messages += slice.batch.payloads[slice.indices].map {
                    Message(like: first, payload: $0)
                }
                bytes += slice.batch.cost
            }
            return messages
        }

        func suspend(_ continuation: CheckedContinuation<Bool, Never>) {
            let isOver: Bool = shared.update { queue in
                if Task.isCancelled || queue.isFinished && !reader.hasMessages { return true }
                shared.waiters.append((reader, continuation))
                return false
            }
            if isOver { continuation.resume(returning: false) }
        }

        func interrupt() {
            let woken: [CheckedContinuation<Bool, Never>] = shared.update { _ in
                defer { shared.waiters = [] }
                return shared.waiters.map(\.continuation)
            }
            for continuation in woken { continuation.resume(returning: true) }
        }

        func endIteration() { shared.update { $0.consume(reader) } }
    }
}

/// Tracks the read queues that the node must poll.
final class ReadScheduler: Sendable {
    private struct State {
        var ready: [SharedReadQueue] = []
        var timed: [SharedReadQueue] = []
        var deadline: Instant?
    }

    private let state: Mutex<State> = Mutex(State())
    private let loop: EventLoop

    init(loop: EventLoop) { self.loop = loop }

    var deadline: Instant? { state.withLock { $0.deadline } }

    func schedule(_ queue: SharedReadQueue) {
        state.withLock { $0.ready.append(queue) }
        loop.wake()
    }

    /// Polls the queues that are due, or `all` that may have something to report; `nil` if there are none.
    func poll(now: Instant, all: Bool = false) -> [ReadReport]? {
        let due: [SharedReadQueue] = state.withLock { state in
            if let deadline = state.deadline, all || deadline <= now {
                state.timed.drain(into: &state.ready)
                state.deadline = nil
            }
            defer { state.ready = [] }
            return state.ready
        }
        guard !due.isEmpty else { return nil }
        return due.compactMap { queue in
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
