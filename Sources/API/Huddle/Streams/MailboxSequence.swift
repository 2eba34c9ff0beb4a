/// A queue on which a consumer can wait.
@usableFromInline
protocol Suspending: AnyObject, Sendable {
    /// Resumes with `true` when `pop` is worth retrying, and with `false` at the end or if cancelled.
    func suspend(_ continuation: Wakeup)
    /// Resumes the suspended consumers.
    func interrupt()
}

/// The consumer's end of a queue.
@usableFromInline
protocol ElementSource<Element>: Suspending {
    associatedtype Element: Sendable

    /// The elements that were dropped because the consumer was too far behind.
    var skippedCount: Int { get }

    /// Returns the next element without waiting; the previous one counts as consumed.
    func pop() -> Element?
    /// Returns more of the available elements, to go with the one just popped.
    func popRest() -> [Element]
    /// Counts the elements already returned as consumed.
    func endIteration()
    /// Counts a returned element as undecodable; `later` others have been returned since.
    func reject(later: Int)
}

extension ElementSource {
    /// Only the senders of messages wait for an outcome.
    @usableFromInline
    func reject(later: Int) {}
}

/// An asynchronous sequence of messages or events, for one consumer.
///
/// If several tasks iterate it at once, each element goes to exactly one of them. A cancelled wait
/// returns `nil`. After cancellation or `break`, the next iterator gets the remaining elements.
public struct MailboxSequence<Element: Sendable>: AsyncSequence, Sendable {
    /// The sequence never throws.
    public typealias Failure = Never

    let source: any ElementSource<Element>

    /// How many elements were dropped because the reader was too far behind.
    ///
    /// When it has grown, read the present state again. The first loss also causes a warning on standard error.
    /// For messages it is zero: reliable senders wait, and ``MessageStatistics/overrun`` counts fast ones.
    public var skippedCount: Int { source.skippedCount }

    /// Returns an iterator that continues where the previous one stopped.
    public func makeAsyncIterator() -> Iterator { Iterator(iteration: Iteration(source)) }

    /// Returns the elements that are waiting, without suspending; they count as processed.
    ///
    /// Call it once per frame instead of iterating. One call takes about 1 MiB of messages at most.
    public func drain() -> [Element] {
        defer { source.endIteration() }
        guard let first = source.pop() else { return [] }
        return [first] + source.popRest()
    }

    /// A sequence without elements.
    static var finished: MailboxSequence { Broadcast<Element>(capacity: 1).subscribe() }

    /// Returns the elements one at a time or in batches.
    public struct Iterator: AsyncIteratorProtocol {
        @usableFromInline let iteration: Iteration<Element>

        /// Returns the next element, or `nil` at the end or when the task is cancelled.
        @inlinable
        @inline(__always)
        public mutating func next() async -> Element? {
            repeat {
                if let element = iteration.source.pop() { return element }
            } while await iteration.waiter.wait()
            return nil
        }

        /// Returns the next element or `nil`, without leaving the caller's isolation.
        @inlinable
        @inline(__always)
        public mutating func next(isolation: isolated (any Actor)?) async -> Element? {
            repeat {
                if let element = iteration.source.pop() { return element }
            } while await iteration.waiter.wait()
            return nil
        }

        /// Counts the last message as undecodable, so that it is not confirmed as processed.
        package func rejectLast() { iteration.source.reject(later: 0) }

        /// Returns at least one element, or `nil` at the end or when the task is cancelled.
        public mutating func nextBatch(
            isolation: isolated (any Actor)? = #isolation
        ) async -> [Element]? {
            guard let first = await next(isolation: isolation) else { return nil }
            return [first] + iteration.source.popRest()
        }
    }
}

/// Tells a source when its iterator is released.
@usableFromInline
final class Iteration<Element: Sendable> {
    @usableFromInline let source: any ElementSource<Element>
    @usableFromInline let waiter: Waiter

    init(_ source: any ElementSource<Element>) {
        (self.source, waiter) = (source, Waiter(source))
    }

    deinit { source.endIteration() }
}
