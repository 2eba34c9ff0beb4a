import FoundationEssentials
import MeshSession
import MeshWire

/// Finds the commands that merges have undone.
///
/// It is part of each snapshot, so that a program which was not running during a merge still learns of them.
/// Those that a snapshot has no space for are listed among the room's conflicts first.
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
                reason:
                    "commands from the losing side of a partition could not be applied; the room's conflicts have them"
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

    static let unlistedReason: String =
        "a merge undid more commands; the room's conflicts have them"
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
            id: MachineRemains.id(writer: stamp.writer, number: record.draft.number),
            command: Data(record.payload),
            count: 1,
            reason: SafeText.clean(reason, toBytes: SessionLimits.noteBytes)
        )
        entries.append(entry)
        return entry
    }

    /// The commands that ``summarized`` only counts, in parts that each fit into one command of the room.
    var overflow: [[ValueEdit]] {
        let commands: [ValueEdit] = entries.prefix(excessCount).compactMap { entry in
            entry.command.map { ValueEdit(key: entry.id, value: Array($0)) }
        }
        return stride(from: 0, to: commands.count, by: MachineLimits.batchCount).map {
            Array(commands[$0...].prefix(MachineLimits.batchCount))
        }
    }

    /// The ledger with one entry that counts the oldest ones beyond the limits.
    var summarized: ReversalLedger {
        let excess: ArraySlice<Entry> = entries.prefix(excessCount)
        guard let last = excess.last else { return self }
        // The summary takes the newest ID, so a program that has seen that entry skips it.
        let summary: Entry = Entry(
            id: last.id,
            command: nil,
            count: excess.reduce(0) { $0 &+ $1.count },
            reason: Self.unlistedReason
        )
        var ledger: ReversalLedger = self
        ledger.entries.replaceSubrange(excess.indices, with: [summary])
        return ledger
    }

    private var excessCount: Int {
        var bytes: Int = 0
        return entries.count
            - entries.suffix(Self.entryLimit).reversed().prefix {
                bytes += $0.command?.count ?? 0
                return bytes <= Self.byteLimit
            }.count
    }
}
