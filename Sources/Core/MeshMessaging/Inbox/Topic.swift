import MeshWire

/// The unread messages of one type in a ``ReadQueue``, and its readers' positions.
///
/// Positions count messages since the topic was created.
final class Topic {
    struct Entry {
        let batch: MessageBatch
        let annotation: (any AnyObject & Sendable)?
        let (start, end): (Int, Int)
        var holdsCredit: Bool
    }

    let id: UInt64
    private(set) var entries: Ring<Entry> = Ring()
    private(set) var readers: Ring<ReadQueue.Reader> = Ring()
    private(set) var hadReader: Bool = false
    /// Whether the topic has been without a reader for so long that it holds no credit.
    private(set) var isAbandoned: Bool = false
    /// When the topic was first seen without a reader.
    var idleSince: Instant?

    private var end: Int = 0
    private var cost: Int = 0
    /// The first message that no reader has taken, where the next new reader starts.
    private var untaken: Int = 0
    private var lastProgress: Int = 0
    /// The messages that a withdrawn reader took and did not finish, and that no other reader gets.
    private var skipped: [Range<Int>] = []

    /// How many readers could not decode the message at a position, if its sender wants a receipt.
    private var rejections: [Int: Int] = [:]

    init(_ id: UInt64) { self.id = id }

    /// The position before which all readers have finished.
    private var consumed: Int { readers.indices.reduce(untaken) { min($0, readers[$1].consumed) } }

    var takesPublications: Bool { readers.indices.contains { readers[$0].limit == .max } }

    func seal(_ reader: ReadQueue.Reader) { reader.limit = min(reader.limit, end) }

    func append(_ batch: MessageBatch, annotation: (any AnyObject & Sendable)?, holdsCredit: Bool) {
        let start: Int = exchange(&end, with: end + batch.payloads.count)
        cost += batch.cost
        entries.append(
            Entry(
                batch: batch,
                annotation: annotation,
                start: start,
                end: end,
                holdsCredit: holdsCredit
            )
        )
    }

    func addReader() -> ReadQueue.Reader {
        let reader = ReadQueue.Reader(topic: self, position: untaken)
        readers.append(reader)
        (hadReader, isAbandoned, idleSince) = (true, false, nil)
        return reader
    }

    func remove(_ reader: ReadQueue.Reader) { readers.removeAll { $0 === reader } }

    /// Removes a reader; what it took but did not finish counts as unread, unless another reader gets it.
    func withdraw(_ reader: ReadQueue.Reader, into report: inout ReadReport) {
        remove(reader)
        if readers.isEmpty { untaken = reader.consumed }
        let successor: Int = readers.elements.map(\.start).min() ?? 0
        if reader.consumed < successor {
            skipped.append(reader.consumed..<successor)
            report.drops.unclaimed += UInt64(successor - reader.consumed)
        }
        forgetSkipped()
        trim(into: &report)
        guard readers.isEmpty else { return }
        remove(isRead: false, into: &report) { $0.envelope.flags.contains(.needsReader) }
    }

    /// Records that a reader cannot decode a message, after which it has taken `later` others.
    ///
    /// The message counts as unread once all its readers have rejected it.
    func reject(for reader: ReadQueue.Reader, later: Int) {
        var remaining: Int = later
        let taken: Int = entries.partition { entries[$0].start >= reader.position }
        for index in (0..<taken).reversed() {
            let position: Int = min(entries[index].end, reader.position) - 1 - remaining
            guard position >= entries[index].start else {
                remaining = entries[index].start - 1 - position
                continue
            }
            guard entries[index].batch.envelope.flags.contains(.receipt) else { return }
            // order: only filtered
            if rejections.count >= 2 * (end - entries[0].start) {
                rejections = rejections.filter { $0.key >= entries[0].start }
            }
            rejections[position, default: 0] += 1
            let readerCount: Int = readers.elements.count { $0.start <= position }
            if rejections[position, default: 0] >= readerCount {
                skipped.append(position..<position + 1)
            }
            return
        }
    }

    func hasMessages(for reader: ReadQueue.Reader) -> Bool {
        guard !entries.isEmpty, entries[entries.count &- 1].end > reader.position else {
            return false
        }
        return reader.limit == .max || nextEntry(for: reader) != nil
    }

    func take(for reader: ReadQueue.Reader, limit: Int) -> ReadQueue.Slice? {
        let position: Int = reader.position
        guard let index = nextEntry(for: reader) else { return nil }
        let range: Range<Int> = entries[index].start..<entries[index].end
        let first: Int = max(0, position - range.lowerBound)
        let count: Int = min(limit, range.count - first)
        (reader.position, reader.batch) = (range.lowerBound + first + count, range)
        untaken = max(untaken, reader.position)
        assert(reader.consumed <= reader.position && reader.position <= end)
        return ReadQueue.Slice(
            batch: entries[index].batch,
            annotation: entries[index].annotation,
            indices: first..<first + count
        )
    }

    @inline(__always)
    private func nextEntry(for reader: ReadQueue.Reader) -> Int? {
        let position: Int = reader.position
        let index: Int = entries.partition { entries[$0].end > position }
        return index < entries.count && entries[index].start < reader.limit ? index : nil
    }

    func takeFromSameBatch(for reader: ReadQueue.Reader) -> Int? {
        let (position, batch): (Int, Range<Int>) = (reader.position, reader.batch)
        guard batch.contains(position) else { return nil }
        (reader.consumed, reader.position) = (position, position + 1)
        if untaken == position { untaken = position + 1 }
        return position - batch.lowerBound
    }

    /// Advances a reader's `consumed` by some messages; removed batches leave gaps between positions.
    func consume(_ reader: ReadQueue.Reader, count: Int) {
        var (index, rest): (Int, Int) = (
            entries.partition { entries[$0].end > reader.consumed }, count
        )
        while rest > 0, index < entries.count, entries[index].start < reader.position {
            let start: Int = max(entries[index].start, reader.consumed)
            let step: Int = min(rest, min(entries[index].end, reader.position) - start)
            (reader.consumed, rest, index) = (start + step, rest - step, index + 1)
        }
    }

    /// Removes the batches that all readers have finished.
    func trim(into report: inout ReadReport) {
        while !entries.isEmpty, entries[0].end <= consumed {
            let release: Release =
                skipped.isEmpty
                ? Release(entries[0].batch, isRead: true) : release(entries[0], isRead: true)
            cost -= release.cost
            if entries[0].holdsCredit { report.append(release) }
            entries.dropFirst()
            if !skipped.isEmpty { forgetSkipped() }
        }
    }

    /// Skips and counts the oldest messages beyond the limits; one batch may exceed `bytes`.
    func limit(messages: Int, bytes: Int, into report: inout ReadReport) {
        while !entries.isEmpty {
            let first: Entry = entries[0]
            let isTooLarge: Bool = entries.count > 1 && cost > bytes
            let floor: Int = isTooLarge ? first.end : min(first.end, end - messages)
            guard floor > first.start else { return }
            assert(!first.holdsCredit, "a message that holds credit is never dropped")
            if readers.isEmpty {
                report.drops.unclaimed += UInt64(max(0, floor - max(untaken, first.start)))
            }
            untaken = max(untaken, floor)
            for reader in readers.elements where reader.position < floor {
                report.drops.overrun += UInt64(floor - reader.position)
                reader.position = floor
            }
            guard floor == first.end else { return }
            cost -= entries.removeFirst().batch.cost
        }
    }

    /// Returns all credit, and drops the batches whose senders are thereby told they were not read.
    func abandon(into report: inout ReadReport) {
        assert(readers.isEmpty)
        isAbandoned = true
        remove(isRead: false, into: &report) { $0.envelope.flags.contains(.receipt) }
        for index in entries.indices where exchange(&entries[index].holdsCredit, with: false) {
            report.append(Release(entries[index].batch, isRead: false))
        }
    }

    func remove(
        isRead: Bool,
        into report: inout ReadReport,
        where predicate: (MessageBatch) -> Bool
    ) {
        for reader in readers.elements { reader.batch = 0..<0 }
        for entry in entries.removeAll(where: { predicate($0.batch) }) {
            cost -= entry.batch.cost
            if entry.holdsCredit {
                report.append(release(entry, isRead: isRead))
            }
            if !isRead {
                report.drops.unclaimed += UInt64(max(0, entry.end - max(entry.start, untaken)))
            }
        }
    }

    /// Returns a batch's release, which counts its messages only up to the first one that nobody has read.
    private func release(_ entry: Entry, isRead: Bool) -> Release {
        let range: Range<Int> = entry.start..<entry.end
        let holes: [Range<Int>] = skipped.map { $0.clamped(to: range) }.filter { !$0.isEmpty }
        let read: Int = min(consumed, holes.map(\.lowerBound).min() ?? entry.end) - entry.start
        let isCounted: Bool = entry.batch.envelope.flags.contains(.needsReader)
        return Release(
            entry.batch,
            isRead: isRead && holes.isEmpty,
            readCount: isCounted ? max(read, 0) : 0
        )
    }

    private func forgetSkipped() {
        let first: Int = entries.isEmpty ? end : entries[0].start
        skipped.removeAll { $0.upperBound <= first }
    }

    /// Returns whether the slowest reader has advanced since the previous call.
    func checkProgress() -> Bool {
        defer { lastProgress = consumed }
        return consumed > lastProgress
    }
}
