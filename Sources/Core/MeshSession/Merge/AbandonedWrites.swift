import MeshConsensus
import MeshWire

/// Restores the mergeable writes that are hidden behind final writes which were in flight at a split.
///
/// The losing side has applied both kinds, but has acknowledged only the mergeable ones. A merge ignores a
/// value that a final write has stored, so it would not see an acknowledged write of the same key before it.
struct AbandonedWrites {
    private struct Target {
        let session: SessionID
        let key: String
        /// The sum of the abandoned additions.
        var added: Int64 = 0
    }

    private let branch: LosingBranch
    private var targets: [Target] = []
    private var places: [ValueSlot: Int] = [:]

    init(_ branch: LosingBranch) {
        self.branch = branch
        for record in branch.abandoned {
            guard let command = Self.command(of: record) else { continue }
            for key in Self.keys(of: command) {
                let slot: ValueSlot = ValueSlot(record.session, key)
                let place: Int = places[slot] ?? targets.count
                if places.updateValue(place, forKey: slot) == nil {
                    targets.append(Target(session: record.session, key: key))
                }
                if case .add(_, let amount) = command { targets[place].added &+= amount }
            }
        }
    }

    /// Returns the loser's state with the values that only its mergeable writes would have given these keys.
    func undone(in loser: RoomState) -> RoomState {
        guard !targets.isEmpty else { return loser }
        let base: RoomState? = branch.base as? RoomState
        let (replayed, written) = replay(on: base ?? loser)
        var result: RoomState = loser
        for (place, target) in targets.enumerated() {
            guard let index = result.sessionIndex(target.session) else { continue }
            var value: StoredValue? = loser.sessions[index].values[target.key]
            if value?.isFinal == false {
                // A mergeable addition came last, and its sum includes the abandoned ones.
                guard case .counter(let sum)? = value?.content else { continue }
                value?.content = .counter(sum &- target.added)
            } else {
                guard written.contains(place) else { continue }
                value = replayed.session(target.session)?.values[target.key]
                // Without the fork, the replay has counted every addition twice.
                if base == nil, case .counter? = value?.content,
                    case .counter(let sum)? = loser.sessions[index].values[target.key]?.content
                {
                    value?.content = .counter(sum &- target.added)
                }
            }
            result.sessions[index].values.apply([(target.key, value)], result.paging)
        }
        return result
    }

    /// Applies the mergeable commands of the targets, and returns the places of the targets that they have written.
    private func replay(on start: RoomState) -> (state: RoomState, written: Set<Int>) {
        var state: RoomState = start
        var written: Set<Int> = []
        for entry in branch.commands {
            let touched: [Int] = (Self.command(of: entry.command).map(Self.keys) ?? [])
                .compactMap { places[ValueSlot(entry.command.session, $0)] }
            guard !touched.isEmpty else { continue }
            if case .refused = state.result(of: entry.command, at: entry.position) { continue }
            written.formUnion(touched)
        }
        return (state, written)
    }

    private static func command(of record: Command) -> RoomCommand? {
        try? RoomCommand(type: record.type, payload: record.payload)
    }

    private static func keys(of command: RoomCommand) -> [String] {
        if case .edit(let edits) = command { return edits.map(\.key) }
        return command.valueKey.map { [$0] } ?? []
    }
}
