import MeshSession
import MeshWire
import Synchronization

/// The changes under one prefix that wait for one reader.
///
/// A step that changes many values waits as two tables, whose difference the reader works out as it goes.
package final class ValueFeed: Sendable {
    private struct State {
        /// In the order in which they are read.
        var current: ValueDifference?
        var earlier: Queue<ValueChange> = Queue()
        var replacement: (old: ValueTable, new: ValueTable)?
        var later: Queue<ValueChange> = Queue()
        var hasDropped: Bool = false
    }

    private final class Reader: ElementSource {
        private let feed: ValueFeed
        private let signals: any ElementSource<Bool>

        init(_ feed: ValueFeed) {
            self.feed = feed
            signals = feed.signal.makeSequence().source
        }

        func pop() -> ValueChange? {
            // A change that comes after this leaves a new signal.
            _ = signals.pop()
            return feed.pop()
        }

        func popRest() -> [ValueChange] {
            var changes: [ValueChange] = []
            while changes.count < ValueFeed.capacity, let change = pop() { changes.append(change) }
            return changes
        }

        func suspend(_ continuation: Wakeup) { signals.suspend(continuation) }
        func interrupt() { signals.interrupt() }
        func endIteration() { signals.endIteration() }
    }

    /// The single changes that wait; beyond them, the oldest is dropped.
    private static let capacity: Int = 4096

    private let prefix: String
    private let state: Mutex<State>
    /// Wakes the reader, and knows whether it is gone.
    private let signal: Mailbox<Bool> = Mailbox(.newest(1))

    /// The reader first gets the values of `initial`.
    init(prefix: String, initial: ValueTable?) {
        self.prefix = prefix
        state = Mutex(
            State(
                current: initial.map { ValueDifference(from: ValueTable(), to: $0, prefix: prefix) }
            )
        )
    }

    /// Whether the reader has missed a change.
    package var hasDropped: Bool { state.withLock { $0.hasDropped } }
    /// Whether the reader is in the middle of a step that has changed many values.
    package var isInLargeStep: Bool { state.withLock { $0.current != nil } }

    fileprivate var isAbandoned: Bool { signal.isAbandoned }

    /// Returns the reader's end; call it once.
    func makeSequence() -> MailboxSequence<ValueChange> { MailboxSequence(source: Reader(self)) }

    fileprivate func send(_ key: String, _ value: StoredValue?) {
        guard key.utf8.starts(with: prefix.utf8) else { return }
        let change: ValueChange = ValueChange(key: key, value: value.flatMap(Value.init))
        state.withLock { state in
            if state.replacement == nil {
                state.earlier.append(change)
            } else {
                state.later.append(change)
            }
            guard state.earlier.count + state.later.count > Self.capacity else { return }
            state.hasDropped = true
            if state.earlier.popFirst() == nil { _ = state.later.popFirst() }
        }
        signal.send(true)
    }

    /// Joins a replacement with one that still waits, so that a stalled reader keeps few tables alive.
    fileprivate func replace(_ old: ValueTable, with new: ValueTable) {
        state.withLock { state in
            state.replacement = (state.replacement?.old ?? old, new)
            state.later.removeAll()
        }
        signal.send(true)
    }

    fileprivate func finish() { signal.finish() }

    private func pop() -> ValueChange? {
        state.withLock { state in
            while true {
                while let change = state.current?.next() {
                    let value: Value? = change.new.flatMap(Value.init)
                    // Counters and sets are not part of the public API.
                    if value != nil || change.new == nil {
                        return ValueChange(key: change.key, value: value)
                    }
                }
                state.current = nil
                if let change = state.earlier.popFirst() { return change }
                guard let (old, new) = state.replacement.take() else { return nil }
                state.current = ValueDifference(from: old, to: new, prefix: prefix)
                swap(&state.earlier, &state.later)
            }
        }
    }
}

/// The feeds of one session, which finish when this is released; confined to the node's thread.
final class ValueFeeds {
    private var feeds: [ValueFeed] = []

    deinit { for feed in feeds { feed.finish() } }

    func add(_ feed: ValueFeed) {
        feeds.removeAll(where: \.isAbandoned)
        feeds.append(feed)
    }

    func send(_ key: String, _ value: StoredValue?) {
        feeds.removeAll(where: \.isAbandoned)
        for feed in feeds { feed.send(key, value) }
    }

    func replace(_ old: ValueTable, with new: ValueTable) {
        feeds.removeAll(where: \.isAbandoned)
        for feed in feeds { feed.replace(old, with: new) }
    }
}
