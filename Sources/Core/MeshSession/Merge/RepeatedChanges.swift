import MeshConsensus
import MeshWire

/// The writes, deletions and additions that ran on both branches of a merge, because their origins retried them.
struct RepeatedChanges {
    /// Whether the other branch has run a write too, or only knows that its origin has had an answer.
    enum Certainty { case certain, possible }

    /// Where a write ran.
    private struct Run: Hashable {
        let position: Position
        let ordinal: UInt8
    }

    private var winner: [Run: Certainty] = [:]
    private var loser: [Run: Certainty] = [:]
    /// The loser's runs of the writes whose origins are its members.
    private var local: Set<Position> = []
    private var sums: [ValueSlot: Int64] = [:]
    private var written: Set<ValueSlot> = []
    private var deleted: Set<ValueSlot> = []
    /// The deletions that only one branch remembers, and whose origins have gone on to the other.
    private var deletedOnWinner: Set<ValueSlot> = []
    private var deletedOnLoser: Set<ValueSlot> = []
    /// Whether both branches may have made an addition whose amount is forgotten.
    private(set) var hasUnknownSums: Bool = false

    init(_ commands: [LosingBranch.RepeatedCommand]) {
        for record in commands {
            let parts: [Command]? = record.command?.parts
            let results: [[[UInt8]]] = record.results.map { bytes in
                WriteBatch.results(in: bytes)?.map(\.encoded) ?? [bytes]
            }
            for ordinal in 0..<(parts?.count ?? results.map(\.count).max() ?? 1) {
                add(
                    parts?[ordinal],
                    results: results.compactMap { $0.dropFirst(ordinal).first },
                    ordinal: UInt8(truncatingIfNeeded: ordinal),
                    of: record
                )
            }
        }
    }

    /// Notes a command, or one write of a batch.
    private mutating func add(
        _ command: Command?,
        results encoded: [[UInt8]],
        ordinal: UInt8,
        of record: LosingBranch.RepeatedCommand
    ) {
        let records: [ResultRecord] = encoded.compactMap { try? ResultRecord(decoding: $0) }
        let results: [CommandResult] = records.map(\.result)
        var deletions: [ValueSlot] = records.flatMap(\.deletions)
        guard !results.contains(where: { if case .refused = $0 { true } else { false } }) else {
            return
        }
        let change: RoomCommand? = command.flatMap {
            try? RoomCommand(type: $0.type, payload: $0.payload)
        }
        if let change, let session = command?.session {
            written.formUnion(Self.keys(writtenBy: change).map { ValueSlot(session, $0) })
            deletions += change.deletedKeys.map { ValueSlot(session, $0) }
            if case .add(let key, let amount) = change {
                sums[ValueSlot(session, key), default: 0] &+= amount
            }
        }
        note(deletions, by: record)
        switch (change, results.first) {
        case (.put?, _), (.compareAndSet?, _), (.edit?, _), (.importValues(_, .commit)?, _),
            (nil, .stored?):
            note(record, ordinal: ordinal)
        case (nil, .counted?): hasUnknownSums = true
        default: break
        }
    }

    private mutating func note(_ record: LosingBranch.RepeatedCommand, ordinal: UInt8) {
        let certainty: Certainty =
            record.onWinner == nil || record.onLoser == nil ? .possible : .certain
        if let position = record.onWinner {
            winner[Run(position: position, ordinal: ordinal)] = certainty
        }
        guard let position = record.onLoser else { return }
        loser[Run(position: position, ordinal: ordinal)] = certainty
        if record.isOriginOnLoser { local.insert(position) }
    }

    private mutating func note(_ deletions: [ValueSlot], by record: LosingBranch.RepeatedCommand) {
        switch (record.onWinner, record.onLoser) {
        case (_, nil): deletedOnWinner.formUnion(deletions)
        case (nil, _): deletedOnLoser.formUnion(deletions)
        default: deleted.formUnion(deletions)
        }
    }

    private static func keys(writtenBy command: RoomCommand) -> [String] {
        switch command {
        case .put(let key, _), .compareAndSet(let key, _, _), .add(let key, _), .insert(let key, _):
            [key]
        case .edit(let edits): edits.filter { $0.value != nil }.map(\.key)
        default: []
        }
    }

    /// Returns whether both branches have run a deletion of a key, so that any value that it has now came later.
    func hasDeleted(_ slot: ValueSlot) -> Bool { deleted.contains(slot) }

    /// Returns whether a value replaces a deletion that only the other branch remembers.
    ///
    /// That run was never acknowledged. Its origin has retried it before this value, or has given up.
    func isRewritten(
        _ slot: ValueSlot,
        old: StoredValue?,
        ours: StoredValue?,
        theirs: StoredValue?
    )
        -> Bool
    {
        guard let value = ours ?? theirs, !StoredValue.isSameWrite(value, old) else { return false }
        return (ours == nil ? deletedOnWinner : deletedOnLoser).contains(slot)
    }

    var hasRunsOnWinner: Bool { !winner.isEmpty }

    /// Returns whether both branches may have written a key, so that one that lacks it has deleted it.
    func mayHaveWritten(_ slot: ValueSlot) -> Bool { written.contains(slot) }

    /// Returns `nil` unless a register of the winner comes from a write that the loser may have run too.
    func onWinner(_ value: StoredValue) -> Certainty? { Self.run(of: value).flatMap { winner[$0] } }

    /// Returns `nil` unless a register of the loser comes from a write that the winner may have run too.
    func onLoser(_ value: StoredValue) -> Certainty? { Self.run(of: value).flatMap { loser[$0] } }

    private static func run(of value: StoredValue) -> Run? {
        guard case .bytes = value.content else { return nil }
        return Run(position: value.version, ordinal: value.ordinal)
    }

    func isWriterOnLoser(_ value: StoredValue) -> Bool { local.contains(value.version) }

    /// Returns the loser's value without the additions that the winner has made too.
    func ownPart(of value: StoredValue?, in slot: ValueSlot) -> ValueContent? {
        guard case .counter(let sum)? = value?.content else { return value?.content }
        return .counter(sum &- sums[slot, default: 0])
    }
}
