import MeshSession
import MeshWire
import Synchronization

/// The changes under one prefix that wait for one reader.
///
/// A step that changes many values waits as two tables, whose difference the reader works out as it goes.
/// That takes a while, so if too many changes queue up behind it, they become such a step too.
package final class ValueFeed: Sendable {
    private struct State {
        /// In the order in which they are read.
        var current: (changes: ValueDifference, result: ValueTable)?
        var earlier: Queue<ValueChange> = Queue()
        var replacement: (old: ValueTable, new: ValueTable)?
        var later: Queue<ValueChange> = Queue()
        /// Whether `replacement` follows the session's table, in place of further single changes.
        var isCoalescing: Bool = false
    }

    private final class Reader: ElementSource {
        private let feed: ValueFeed
        private let signals: any ElementSource<Bool>

        init(_ feed: ValueFeed) {
            self.feed = feed
            signals = feed.signal.makeSequence().source
        }

        var skippedCount: Int { feed.skips.count }

        func pop() -> ValueChange? {
            feed.skips.warnOnce(of: ValueChange.self, capacity: ValueFeed.capacity)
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
    private let skips: SkipCounter = SkipCounter()
    /// Wakes the reader, and knows whether it is gone.
    private let signal: Mailbox<Bool> = Mailbox(.newest(1))

    /// The reader first gets the values of `initial`.
    init(prefix: String, initial: ValueTable?) {
        self.prefix = prefix
        state = Mutex(
            State(
                current: initial.map {
                    (ValueDifference(from: ValueTable(), to: $0, prefix: prefix), $0)
                }
            )
        )
    }

    /// Whether the reader has missed a change.
    package var hasDropped: Bool { skips.count > 0 }
    /// Whether the reader is in the middle of a step that has changed many values.
    package var isInLargeStep: Bool { state.withLock { $0.current != nil } }

    var isAbandoned: Bool { signal.isAbandoned }

    /// Returns the reader's end; call it once.
    func makeSequence() -> MailboxSequence<ValueChange> { MailboxSequence(source: Reader(self)) }

    /// `table` returns the session's values with this change, and possibly with later ones of the same turn.
    func send(_ key: String, _ value: StoredValue?, table: () -> ValueTable?) {
        guard key.utf8.starts(with: prefix.utf8) else { return }
        let change: ValueChange = ValueChange(key: key, value: value.flatMap(Value.init))
        state.withLock { state in
            let isFull: Bool = state.earlier.count + state.later.count >= Self.capacity
            if isFull || state.isCoalescing,
                let old = state.replacement?.old ?? state.current?.result, let new = table()
            {
                if state.replacement == nil { state.earlier.removeAll() }
                state.later.removeAll()
                state.replacement = (old, new)
                state.isCoalescing = true
                return
            }
            if state.replacement == nil {
                state.earlier.append(change)
            } else {
                state.later.append(change)
            }
            guard isFull else { return }
            skips.skip()
            if state.earlier.popFirst() == nil { _ = state.later.popFirst() }
        }
        signal.send(true)
    }

    /// Joins a replacement with one that still waits, so that a stalled reader keeps few tables alive.
    func replace(_ old: ValueTable, with new: ValueTable) {
        state.withLock { state in
            state.replacement = (state.replacement?.old ?? old, new)
            state.later.removeAll()
        }
        signal.send(true)
    }

    func finish() { signal.finish() }

    private func pop() -> ValueChange? {
        state.withLock { state in
            while true {
                while let change = state.current?.changes.next() {
                    let value: Value? = change.new.flatMap(Value.init)
                    // Counters and sets are not part of the public API.
                    if value != nil || change.new == nil {
                        return ValueChange(key: change.key, value: value)
                    }
                }
                state.current = nil
                if let change = state.earlier.popFirst() { return change }
                guard let (old, new) = state.replacement.take() else { return nil }
                state.current = (ValueDifference(from: old, to: new, prefix: prefix), new)
                state.isCoalescing = false
                swap(&state.earlier, &state.later)
            }
        }
    }
}
