import FoundationEssentials
import MeshSession
import MeshWire

/// Finds the commands that merges have undone.
///
/// It is part of each snapshot, so that a program which was not running during a merge still learns of them.
struct ReversalLedger: Codable, Sendable {
    struct Entry: Codable, Sendable {
        let id: String
        /// `nil` in an entry that only counts commands.
        let command: Data?
        let count: UInt32
        let reason: String

        static func loss(of count: UInt32, id: String) -> Entry {
            Entry(
                id: id,
                command: nil,
                count: count,
                reason: "commands from the losing side of a partition could not be recovered"
            )
        }
    }

    /// Which of a writer's newest commands were refused; bit N stands for the number `newest` − N.
    private struct Refusals: Codable {
        let writer: UInt64
        let newest: UInt64
        var bits: UInt64

        func bit(for number: UInt64) -> UInt64 { number <= newest ? 1 << (newest - number) : 0 }
    }

    static let unlistedReason: String = "a merge undid commands that are no longer listed"
    private static let entryLimit: Int = 256
    private static let byteLimit: Int = 128 << 10

    private(set) var entries: [Entry] = []
    private var refusals: [Refusals] = []

    /// Records that a command was refused, and returns the reversal if another side may have accepted it.
    mutating func noteRefusal(
        of record: LogRecord,
        _ stamp: CommandStamp,
        error: any Error
    ) -> Entry? {
        guard stamp.kind == .original else { return add(record, stamp, reason: "\(error)") }
        assert(MachineLimits.batchCount <= UInt64.bitWidth)
        var updated = Refusals(writer: stamp.writer, newest: record.draft.number, bits: 1)
        if let index = refusals.lastIndex(where: { $0.writer == stamp.writer }) {
            let earlier: Refusals = refusals.remove(at: index)
            updated.bits |= earlier.bits << (updated.newest &- earlier.newest)
        }
        refusals.append(updated)
        if refusals.count > MachineLimits.writers { refusals.removeFirst() }
        return nil
    }

    /// Records that a command also ran on a losing side, and returns the reversal if this side has refused it.
    mutating func noteDuplicate(_ record: LogRecord, _ stamp: CommandStamp) -> Entry? {
        guard let index = refusals.lastIndex(where: { $0.writer == stamp.writer }) else {
            return nil
        }
        let bit: UInt64 = refusals[index].bit(for: record.draft.number)
        guard refusals[index].bits & bit != 0 else { return nil }
        refusals[index].bits &= ~bit
        return add(record, stamp, reason: "the other side of a partition refused the command")
    }

    private mutating func add(_ record: LogRecord, _ stamp: CommandStamp, reason: String) -> Entry {
        let entry = Entry(
            id: "\(stamp.writer)-\(record.draft.number)",
            command: Data(record.payload),
            count: 1,
            reason: SafeText.clean(reason, toBytes: SessionLimits.noteBytes)
        )
        entries.append(entry)
        Self.summarize(&entries)
        return entry
    }

    /// Replaces the oldest entries beyond the limits with one that counts them.
    static func summarize(_ entries: inout [Entry]) {
        var bytes: Int = entries.reduce(0) { $0 + ($1.command?.count ?? 0) }
        var dropped: Int = 0
        var count: UInt32 = 0
        while entries.count - dropped > entryLimit || bytes > byteLimit {
            bytes -= entries[dropped].command?.count ?? 0
            count &+= entries[dropped].count
            dropped += 1
        }
        guard dropped > 0 else { return }
        // The summary takes the newest ID, so a program that has seen that entry skips it.
        let summary = Entry(
            id: entries[dropped - 1].id,
            command: nil,
            count: count,
            reason: unlistedReason
        )
        entries.replaceSubrange(..<dropped, with: [summary])
    }
}
