import MeshTransport
package import MeshWire

/// Hands one channel's admitted messages to its readers, which are cursors into the queue.
///
/// The driver owns the queue, so it outlives the session and the engine. It must pass the result of
/// ``poll(now:)`` to the engine whenever ``needsPoll`` is set or ``deadline`` has come.
package final class ReadQueue {
    /// A subscription to one topic; it retains messages until it is unsubscribed.
    package final class Reader {
        let topic: Topic
        /// The first message that is for this reader.
        let start: Int
        /// The next message to take.
        var position: Int
        /// The position before which the application has finished.
        var consumed: Int
        /// The positions of the batch that the reader took from last, while that batch is queued.
        var batch: Range<Int> = 0..<0
        /// The position from which the messages are no longer for this reader.
        var limit: Int = .max

        init(topic: Topic, position: Int) {
            self.topic = topic
            self.position = position
            (start, consumed) = (position, position)
        }

        package var hasMessages: Bool { topic.hasMessages(for: self) }

        /// Consumes what was taken and takes one more message of the same batch, returning its index.
        ///
        /// This shortcut completes no batch, so the queue has nothing to report.
        package func takeFromSameBatch() -> Int? { topic.takeFromSameBatch(for: self) }
    }

    /// Consecutive messages of one batch.
    package struct Slice: Sendable {
        package let batch: MessageBatch
        package let annotation: (any AnyObject & Sendable)?
        package let indices: Range<Int>
    }

    /// How long a topic without a reader keeps everything, making its senders wait if necessary.
    package static let handOverTime: Duration = .seconds(10)
    /// How long a finished queue waits for a reader.
    package static let retentionTime: Duration = .seconds(60)
    /// The most topics that keep messages without ever having had a reader.
    package static let unclaimedTopics: Int = 64

    /// Whether the application has declared that it reads this channel.
    package private(set) var isOpen: Bool = false
    package private(set) var isFinished: Bool = false
    package private(set) var deadline: Instant?

    private let isReliable: Bool
    private var topics: [Topic] = []
    private var topicsByID: [UInt64: Topic] = [:]
    private var report: ReadReport
    private var reportedDrops: DropCounts = DropCounts()
    private var isDraining: Bool = false
    private var needsTimer: Bool = false

    package init(session: SessionID, channel: Channel) {
        report = ReadReport(session: session, channel: channel)
        isReliable = channel.lane == .reliable
    }

    // A topic and its readers refer to each other.
    deinit {
        for topic in topics { for reader in topic.readers.elements { topic.remove(reader) } }
    }

    package var needsPoll: Bool {
        report.cost >= (isDraining ? 1 : FlowControl.initialWindow / 8) || report.hasReceipt
            || report.isReading || needsTimer && deadline == nil
    }

    package var isEmpty: Bool { topics.allSatisfy { $0.entries.isEmpty } }

    /// Whether the queue has neither a reader nor a message.
    package var isUnused: Bool { isEmpty && topics.allSatisfy { $0.readers.isEmpty } }

    package var drops: DropCounts {
        var total: DropCounts = reportedDrops
        total.add(report.drops)
        return total
    }

    // MARK: The driver's side

    /// Adds a batch; readers get `annotation` back with its messages.
    package func append(_ batch: MessageBatch, annotation: (any AnyObject & Sendable)? = nil) {
        let needsReader: Bool = batch.envelope.flags.contains(.needsReader)
        let topic: Topic = topic(needsReader ? 0 : batch.envelope.topic)
        if needsReader {
            let hasReader: Bool = topic.takesPublications
            if isReliable, !hasReader || !batch.envelope.flags.contains(.receipt) {
                report.append(Release(arrivalOf: batch, hasReader: hasReader))
            }
            guard hasReader else { return }
        }
        needsTimer = true
        if isReliable, topic.isAbandoned {
            report.append(Release(batch, isRead: false))
            guard !batch.envelope.flags.contains(.receipt) else { return drop(batch) }
        }
        let holdsCredit: Bool = isReliable && !topic.isAbandoned
        topic.append(batch, annotation: annotation, holdsCredit: holdsCredit)
        if !holdsCredit { enforceLimits(topic) }
    }

    /// Counts a batch that holds no credit as unclaimed, instead of storing it.
    package func drop(_ batch: MessageBatch) {
        report.drops.unclaimed += UInt64(batch.payloads.count)
        needsTimer = true
    }

    /// Ends the queue; readers still get what it holds.
    package func finish() {
        guard !isFinished else { return }
        (isFinished, needsTimer) = (true, true)
        for topic in topics { topic.idleSince = nil }
    }

    /// Drops the messages that have no reader.
    package func removeUnclaimed() {
        for topic in topics where topic.readers.isEmpty { clear(topic) }
    }

    package func remove(coveredBy cut: StateCut) {
        for topic in topics { topic.remove(isRead: true, into: &report, where: cut.covers) }
        needsTimer = true
    }

    /// Reports consumption without delay until the readers have caught up.
    package func reportUntilDrained() { isDraining = true }

    package func poll(now: Instant) -> ReadReport? {
        if let due = deadline, due <= now {
            deadline = nil
            needsTimer = runTimers(now: now)
        }
        if needsTimer, deadline == nil { deadline = now + .milliseconds(500) }
        if isDraining, isEmpty { isDraining = false }
        guard !report.isEmpty else { return nil }
        reportedDrops.add(report.drops)
        defer { report = ReadReport(session: report.session, channel: report.channel) }
        return report
    }

    // MARK: The readers' side

    package func open() {
        if !isOpen { report.isReading = isReliable }
        (isOpen, needsTimer) = (true, true)
    }

    /// Adds a reader, which starts at the first message of its topic that no reader has taken.
    package func subscribe(topic id: UInt64 = 0) -> Reader {
        open()
        return topic(id).addReader()
    }

    package func unsubscribe(_ reader: Reader) {
        reader.topic.remove(reader)
        reader.topic.trim(into: &report)
        needsTimer = true
    }

    /// Removes a reader that gives up what it has not finished; the last one takes the batches that need a reader along.
    package func withdraw(_ reader: Reader) {
        reader.topic.withdraw(reader, into: &report)
        needsTimer = true
    }

    /// Leaves a reader the messages that are queued, and gives it no more.
    package func seal(_ reader: Reader) { reader.topic.seal(reader) }

    /// Returns the reader's next messages, at most `limit`.
    package func take(for reader: Reader, limit: Int = .max) -> Slice? {
        reader.topic.take(for: reader, limit: limit)
    }

    /// Records that the reader has finished with everything it took.
    package func consume(_ reader: Reader) {
        reader.consumed = reader.position
        reader.topic.trim(into: &report)
    }

    /// Records that the reader has finished with the oldest `count` messages that it still holds.
    package func consume(_ reader: Reader, count: Int) {
        reader.topic.consume(reader, count: count)
        reader.topic.trim(into: &report)
    }

    /// Records that a reader cannot decode a message, after which it has taken `later` others.
    package func reject(for reader: Reader, later: Int) {
        reader.topic.reject(for: reader, later: later)
        report.drops.undecodable += 1
        needsTimer = true
    }

    // MARK: Limits

    private func topic(_ id: UInt64) -> Topic {
        if let last = topics.last, last.id == id { return last }
        if let known = topicsByID[id] { return known }
        if !isReliable { evictUnclaimedTopics() }
        let topic = Topic(id)
        topics.append(topic)
        topicsByID[id] = topic
        return topic
    }

    /// Returns whether any topic still needs the timer.
    private func runTimers(now: Instant) -> Bool {
        var isNeeded: Bool = false
        var progress: [Bool] = []
        for topic in topics where !topic.entries.isEmpty {
            guard topic.readers.isEmpty else {
                progress.append(topic.checkProgress())
                continue
            }
            guard isFinished || isOpen && isReliable && !topic.isAbandoned else { continue }
            let since: Instant = topic.idleSince ?? now
            topic.idleSince = since
            if now - since < (isFinished ? Self.retentionTime : Self.handOverTime) {
                isNeeded = true
            } else if isFinished {
                clear(topic)
            } else {
                topic.abandon(into: &report)
                enforceLimits(topic)
            }
        }
        evictUnclaimedTopics()
        if isReliable, !progress.isEmpty, !progress.contains(false) { report.isReading = true }
        return isNeeded || !progress.isEmpty
    }

    private func enforceLimits(_ topic: Topic) {
        let (messages, bytes): (Int, Int) =
            if !topic.readers.isEmpty {
                (1024, 32 << 20)
            } else if topic.hadReader, isReliable {
                (.max, FlowControl.maximumWindow)
            } else {
                (256, FlowControl.initialWindow + 256 * FlowControl.cost(bytes: 0, messages: 1))
            }
        topic.limit(messages: messages, bytes: bytes, into: &report)
    }

    private func evictUnclaimedTopics() {
        guard topics.count > Self.unclaimedTopics else { return }
        let unclaimed: [Topic] = topics.filter {
            !$0.hadReader && ($0.isAbandoned || !isReliable || $0.entries.isEmpty)
        }
        for topic in unclaimed.dropFirst(Self.unclaimedTopics) {
            clear(topic)
            topicsByID[topic.id] = nil
        }
        topics.removeAll { topicsByID[$0.id] == nil }
    }

    private func clear(_ topic: Topic) {
        topic.remove(isRead: false, into: &report) { _ in true }
        needsTimer = true
    }
}
