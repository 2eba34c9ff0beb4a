import MeshConsensus
import MeshWire

/// The writes and additions that ran on both branches of a merge, because their origins retried them.
struct RepeatedChanges {
    /// Whether the loser has run a write, or has forgotten too much to tell.
    enum Certainty { case certain, possible }

    private var winner: [Position: Certainty] = [:]
    private var loser: Set<Position> = []
    private var sums: [ValueSlot: Int64] = [:]
    private var written: Set<ValueSlot> = []

    init(_ commands: [LosingBranch.RepeatedCommand]) {
        for record in commands {
            if case .refused? = record.result.flatMap({ try? CommandResult(decoding: $0) }) {
                continue
            }
            let command: Command = record.command
            guard let change = try? RoomCommand(type: command.type, payload: command.payload)
            else { continue }
            written.formUnion(Self.keys(writtenBy: change).map { ValueSlot(command.session, $0) })
            guard let onWinner = record.onWinner else { continue }
            switch change {
            case .put, .compareAndSet, .edit, .importValues(_, .commit):
                winner[onWinner] = record.onLoser == nil ? .possible : .certain
                if let position = record.onLoser { loser.insert(position) }
            case .add(let key, let amount) where record.onLoser != nil:
                sums[ValueSlot(command.session, key), default: 0] &+= amount
            default: break
            }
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

    var hasRunsOnWinner: Bool { !winner.isEmpty }

    /// Returns whether both branches may have written a key, so that one that lacks it has deleted it.
    func mayHaveWritten(_ slot: ValueSlot) -> Bool { written.contains(slot) }

    /// Returns `nil` unless a value of the winner comes from a write that the loser may have run too.
    func onWinner(_ value: StoredValue) -> Certainty? { winner[value.version] }

    /// Returns whether a value of the loser comes from a write that the winner has run too.
    func isOnLoser(_ value: StoredValue) -> Bool { loser.contains(value.version) }

    /// Returns the loser's value without the additions that the winner has made too.
    func ownPart(of value: StoredValue?, in slot: ValueSlot) -> ValueContent? {
        guard case .counter(let sum)? = value?.content else { return value?.content }
        return .counter(sum &- sums[slot, default: 0])
    }
}
