import FoundationEssentials
import MeshSession
import MeshWire
import Observation
import Synchronization

/// Holds a replica for readers on any thread, and tells them of its changes.
///
/// Only the driver changes it.
final class ReplicaStore<State: ReplicableState>: Observable, Sendable {
    private struct Contents {
        var replica: StateReplica<State>
        var reversals: [Reversal<State.Command>] = []
        var failure: HuddleError?
    }

    private static var keptReversals: Int { 1024 }

    private let contents: Mutex<Contents>
    private let registrar: ObservationRegistrar = ObservationRegistrar()
    private let stateReaders: Broadcast<State> = Broadcast(capacity: 1)
    /// One merge replays fewer commands than this.
    private let reversalReaders: Broadcast<Reversal<State.Command>> = Broadcast(capacity: 65_536)

    init(_ replica: StateReplica<State>) { contents = Mutex(Contents(replica: replica)) }

    var replica: StateReplica<State> { contents.withLock { $0.replica } }

    var state: State {
        registrar.access(self, keyPath: \.state)
        return replica.state
    }

    var failure: HuddleError? {
        registrar.access(self, keyPath: \.failure)
        return contents.withLock { $0.failure }
    }

    func states() -> MailboxSequence<State> {
        contents.withLock { stateReaders.subscribe(startingWith: [$0.replica.state]) }
    }

    func reversals() -> MailboxSequence<Reversal<State.Command>> {
        contents.withLock { reversalReaders.subscribe(startingWith: $0.reversals) }
    }

    /// Applies entries in place, because a copy of a large state costs more than a command.
    func advance(in log: OrderedLog) throws(HuddleError) -> StateReplica<State>.Effects {
        defer { publishState() }
        return try contents.withLock { (contents) throws(HuddleError) in
            try contents.replica.advance(in: log)
        }
    }

    func replace(with replica: StateReplica<State>) {
        contents.withLock { $0.replica = replica }
        publishState()
    }

    func adoptLedger(of other: StateReplica<State>) {
        contents.withLock { $0.replica.adoptLedger(of: other) }
    }

    /// Passes a reversal on, unless readers have it already.
    func announce(_ entry: ReversalLedger.Entry) {
        let command: State.Command? = entry.command.flatMap {
            try? MachineCoding.decode(Array($0), as: "a command") as State.Command
        }
        let reversal = Reversal(
            id: entry.id,
            command: command,
            count: Int(entry.count),
            reason: entry.reason
        )
        contents.withLock { contents in
            guard !contents.reversals.contains(where: { $0.id == entry.id }) else { return }
            contents.reversals.append(reversal)
            reversalReaders.send(reversal)
            guard contents.reversals.count > Self.keptReversals else { return }
            let oldest: Reversal<State.Command> = contents.reversals.removeFirst()
            contents.reversals[0] = Reversal(
                id: contents.reversals[0].id,
                command: nil,
                count: oldest.count + contents.reversals[0].count,
                reason: ReversalLedger.unlistedReason
            )
        }
    }

    func finish(with error: HuddleError) {
        contents.withLock { $0.failure = error }
        registrar.withMutation(of: self, keyPath: \.failure) {}
        stateReaders.finish()
        reversalReaders.finish()
    }

    /// Observers hear of a change afterwards, so that one on another thread cannot read the old state again.
    private func publishState() {
        stateReaders.send(replica.state)
        registrar.withMutation(of: self, keyPath: \.state) {}
    }
}
