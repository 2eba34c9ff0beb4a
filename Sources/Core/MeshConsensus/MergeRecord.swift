package import MeshWire

/// What became of one command of a branch that lost a merge (`30-consensus.md` §9).
package enum MergeOutcome: UInt8, Hashable, Sendable, CaseIterable {
    /// It has its effect on the merged state.
    case applied = 0
    /// It is joined with what the winner did: counters add, sets unite.
    case joined = 1
    /// A later command of its own branch, or a rule of the winner's, stands in its place.
    case superseded = 2
    /// The winner's stays; the state keeps what was lost until somebody acknowledges it.
    case conflict = 3
    /// The winner had run it too; its effect and result are the winner's.
    case duplicate = 4
}

/// A command of the losing branch and its fate.
package struct MergedCommand: Hashable, Sendable {
    /// Where it stood in the losing branch.
    package var position: Position
    /// What was asked, as its origin signed it.
    package var command: Command
    /// What became of it.
    package var outcome: MergeOutcome
}

/// What every process learns of a merge when its entry is applied.
package struct MergeReport: Hashable, Sendable {
    let record: MergeRecord
    /// Where the merge entry stands.
    package let position: Position

    /// The view of the branch that went on.
    package var winner: Epoch { record.winner }
    /// The last view of the branch that was taken in.
    package var loser: Epoch { record.loser }
    /// The last entry of the branch that was taken in.
    package var head: Position { record.head }
    /// The last entry that both share; zero if they were founded apart or share none that is known.
    package var fork: Position { record.fork }
    /// The newest commands of the losing branch, in its order; each of them once.
    package var commands: [MergedCommand] { record.commands }
    /// Whether older commands are only counted.
    package var omitsCommands: Bool { !record.omitted.isEmpty }
    /// Whether the counted commands are all there were: a log that was compacted does not reach back to the
    /// fork, and then the states alone were merged.
    package var isComplete: Bool { record.isComplete }

    /// Returns how many commands of the losing branch had an outcome.
    package func count(of outcome: MergeOutcome) -> Int {
        commands.count { $0.outcome == outcome }
            + (omitsCommands ? Int(record.omitted[Int(outcome.rawValue)]) : 0)
    }

    /// Whether an entry stands in the branch that was taken in.
    package func covers(_ position: Position) -> Bool { record.covers(position) }
}

/// The merge entry: what the winning leader made of a losing branch (`30-consensus.md` §9, M8).
///
/// It stands right behind its view entry. A replica needs nothing else to apply it.
struct MergeRecord: Hashable, Sendable {
    var winner: Epoch
    var loser: Epoch
    var fork: Position
    var head: Position
    /// The losing branch's views that the winner did not have; its history contains them from now on.
    var views: [LineageView]
    /// Tags of processes that left on the losing branch, ascending.
    var buried: [UInt64]
    /// Processes that the losing branch had lost itself, ascending.
    var estranged: [ProcessID]
    /// The losing branch's memory of what its commands did, where the winner's lacks it.
    var origins: [Origins.Record]
    var commands: [MergedCommand]
    /// Whether the log that the commands were taken from reached back to the fork.
    var isComplete: Bool
    /// For the state machine.
    var patch: [UInt8]
    /// The nodes that the losing branch was missing.
    var absences: Absences = Absences()
    /// For each outcome, the number of older commands that ``commands`` leaves out; empty if there are none.
    var omitted: [UInt32] = []

    /// Only counts the older commands, because the view's INSTALL carries this entry to every member.
    mutating func omitOldCommands() {
        var byteCount: Int = 0
        let kept: Int = commands.reversed().prefix {
            byteCount += $0.command.byteCount
            return byteCount <= ConsensusLimits.entriesBytes
        }.count
        guard kept < commands.count else { return }
        omitted = MergeOutcome.allCases.map { outcome in
            UInt32(commands.dropLast(kept).count { $0.outcome == outcome })
        }
        commands = commands.suffix(kept)
    }

    /// Whether the branch's history up to ``head`` contains an entry.
    func covers(_ position: Position) -> Bool {
        views.contains { $0.epoch == position.epoch && position.index <= $0.until }
    }
}

// Fields in written order, little-endian: winner 16 · loser 16 · fork 24 · head 24 · views · buried ·
// estranged · origins · commands: count, then position 24 · outcome u8 · command ·
// flags u8 (1 complete, 2 omits commands) (· u32 for each outcome) · patch as a blob · absences, if any.
extension MergeRecord: WireValue {
    func encode(into writer: inout ByteWriter) {
        writer.put(winner, loser, fork, head, views, buried, estranged, origins, commands)
        writer.put(UInt8((isComplete ? 1 : 0) | (omitted.isEmpty ? 0 : 2)))
        for count in omitted { writer.put(count) }
        writer.put(patch)
        absences.append(to: &writer)
    }

    init(reading reader: inout ByteReader) throws(WireError) {
        (winner, loser, fork, head) = try (
            reader.take(), reader.take(), reader.take(), reader.take()
        )
        views = try reader.take(atMost: ConsensusLimits.lineage)
        buried = try reader.take(atMost: ConsensusLimits.tombstones, where: <)
        estranged = try reader.take(atMost: ConsensusLimits.estranged)
        origins = try reader.take(atMost: ConsensusLimits.origins) { $0.origin < $1.origin }
        commands = try reader.take(atMost: ConsensusLimits.mergedCommands)
        let flags: UInt8 = try reader.takeFlags(3)
        isComplete = flags & 1 != 0
        for _ in MergeOutcome.allCases where flags & 2 != 0 { omitted.append(try reader.take()) }
        patch = try reader.readBlob(limit: ConsensusLimits.mergeBytes)
        absences = try Absences(endOf: &reader)
    }
}

extension MergedCommand: WireValue {
    func encode(into writer: inout ByteWriter) { writer.put(position, outcome, command) }

    init(reading reader: inout ByteReader) throws(WireError) {
        (position, outcome, command) = try (reader.take(), reader.take(), reader.take())
    }
}
