import FoundationEssentials
import MeshSession

/// An application's state after some entries of a log.
///
/// It does no I/O.
struct StateReplica<State: ReplicableState>: Sendable {
    /// What applying some entries gave.
    struct Effects: Sendable {
        var results: [CommandID: Result<State.Output, any Error>] = [:]
        var reversals: [ReversalLedger.Entry] = []
    }

    private struct Contents: Codable {
        let state: Data
        let ledger: ReversalLedger
    }

    private(set) var state: State
    private(set) var mark: LogMark = .start
    private(set) var ledger: ReversalLedger = ReversalLedger()
    /// An equal state that tries each command first, so that only a refusal costs a copy.
    private var shadow: State

    init(_ initial: State) {
        state = initial
        shadow = initial
    }

    init(restoring snapshot: MachineSnapshot) throws(HuddleError) {
        guard snapshot.name == State.machineName else { throw .otherMachine(snapshot.name) }
        guard snapshot.version <= State.machineVersion else {
            throw .upgradeNeeded(to: snapshot.version, from: State.machineVersion)
        }
        try self.init(decoding: snapshot.bytes)
        mark = snapshot.mark
    }

    /// Reads the bytes of a snapshot.
    init(decoding bytes: [UInt8]) throws(HuddleError) {
        let contents: Contents = try MachineCoding.decode(bytes, as: "the snapshot")
        self.init(try MachineCoding.decode(Array(contents.state), as: "the state"))
        ledger = contents.ledger
    }

    /// Takes the ledger of an equal replica that began with a later snapshot, and so is shorter.
    mutating func adoptLedger(of other: StateReplica) {
        assert(mark == other.mark)
        ledger = other.ledger
    }

    func snapshot() throws(HuddleError) -> MachineSnapshot {
        let bytes: [UInt8] = try MachineCoding.encode(
            state,
            as: "the state",
            limit: MachineLimits.stateBytes
        )
        // The snapshot replaces the commands, so one that nobody can read would lose them.
        let _: State = try MachineCoding.decode(bytes, as: "the state")
        return MachineSnapshot(
            name: State.machineName,
            version: State.machineVersion,
            mark: mark,
            bytes: try MachineCoding.encode(
                Contents(state: Data(bytes), ledger: ledger.summarized),
                as: "the snapshot"
            )
        )
    }

    /// Applies the remaining entries of a log that continues ``mark``.
    mutating func advance(in log: OrderedLog) throws(HuddleError) -> Effects {
        var effects = Effects()
        guard let records = log.entries(after: mark) else {
            preconditionFailure("the log continues this state")
        }
        for record in records {
            guard let stamp = record.stamp else {
                preconditionFailure("a state machine's entries have stamps")
            }
            guard stamp.version <= State.machineVersion else {
                throw .upgradeNeeded(to: stamp.version, from: State.machineVersion)
            }
            var reversal: ReversalLedger.Entry?
            if stamp.kind == .duplicate {
                reversal = ledger.noteDuplicate(record, stamp)
            } else {
                let result = try apply(MachineCoding.decode(record.payload, as: "a command"))
                effects.results[CommandID(writer: stamp.writer, number: record.draft.number)] =
                    result
                if case .failure(let error) = result {
                    reversal = ledger.noteRefusal(of: record, stamp, error: error)
                }
            }
            if let reversal { effects.reversals.append(reversal) }
            mark = LogMark(after: record)
        }
        return effects
    }

    func agrees(with other: StateReplica) -> Bool {
        assert(mark == other.mark)
        return (try? StateDigest.of(state) == StateDigest.of(other.state)) == true
    }

    private mutating func apply(
        _ command: State.Command
    ) throws(HuddleError) -> Result<State.Output, any Error> {
        do {
            _ = try shadow.apply(command)
        } catch {
            shadow = state
            return .failure(error)
        }
        do { return .success(try state.apply(command)) } catch { throw .diverged }
    }
}

struct CommandID: Hashable, Sendable {
    let writer: UInt64
    let number: UInt64
}
