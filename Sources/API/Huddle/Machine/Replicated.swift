import MeshSession
import MeshWire
public import Observation

/// This program's replica of a session's state machine; see <doc:StateMachines>.
///
/// It runs while the program holds it or one of its sequences.
public final class Replicated<State: ReplicableState>: Observable, Sendable {
    private let port: MachinePort
    /// Spares each command a visit to the node's thread.
    private let fences: FenceScope
    private let store: ReplicaStore<State>
    private let driver: MachineDriver<State>

    fileprivate init(_ initial: State, port: MachinePort) async throws(HuddleError) {
        guard !(State.self is AnyClass) else {
            throw HuddleError(
                .refused,
                "a replicated state must be a struct or an enum, not a class"
            )
        }
        let replica = StateReplica(initial)
        let (view, writer): (LogView, UInt64) = try await port.open(with: replica.snapshot())
        self.port = port
        fences = await port.fences
        store = ReplicaStore(replica)
        driver = MachineDriver(port: port, store: store, view: view, writer: writer)
        try await driver.synchronize(with: view)
    }

    deinit { Task { [driver] in await driver.stop(with: .cancelled) } }

    /// The local state, which includes each command whose `submit` has returned here.
    ///
    /// It is observable.
    public var state: State { store.state }

    /// Why the replica has stopped, or `nil` while it runs.
    ///
    /// It is observable.
    public var failure: HuddleError? { store.failure }

    /// Returns a state with every command that this side of the room had committed before the call.
    public func current() async throws(HuddleError) -> State {
        if let failure { throw failure }
        try await driver.synchronize(with: port.currentView())
        return state
    }

    /// Returns the present state and then each newer one, until the replica stops.
    ///
    /// A slow reader skips states.
    public func states() -> MailboxSequence<State> { store.states().retaining(self) }

    /// Returns the recent commands that merges have undone and then each new one, from all replicas.
    public func reversals() -> MailboxSequence<Reversal<State.Command>> {
        store.reversals().retaining(self)
    }

    /// Decodes the commands and states of this state machine that merges have kept among these conflicts.
    ///
    /// Each writer's commands are in their order. A state is that of a side which was primary too.
    public func recover(
        from conflicts: [Conflict]
    ) throws(HuddleError) -> (commands: [State.Command], states: [State]) {
        var commands: [State.Command] = []
        var snapshots: [(name: Substring, bytes: [UInt8])] = []
        let own: [Conflict] = conflicts.filter {
            $0.subject == .machine && $0.session == port.session.id
        }
        for conflict in own.sorted(by: { $0.key < $1.key }) {
            guard case .bytes(let bytes)? = conflict.lost.last?.content else { continue }
            guard let name = MachineRemains.snapshotName(of: conflict.key) else {
                commands.append(try MachineCoding.decode(bytes, as: "a command"))
                continue
            }
            if snapshots.last?.name != name { snapshots.append((name, [])) }
            snapshots[snapshots.count - 1].bytes += bytes
        }
        return (
            commands,
            try snapshots.map { part throws(HuddleError) in
                try StateReplica<State>(decoding: part.bytes).state
            }
        )
    }

    /// Applies a command on all replicas, at most once.
    ///
    /// - Parameters:
    ///   - command: At most 16 KiB when encoded.
    ///   - mergeable: Whether any side of a partition takes the command; a merge then applies it again.
    ///   - requiringPrimary: Whether to wait for the primary side even in an `available` room.
    ///   - timeout: How long to wait, such as for an election or the end of a partition.
    /// - Returns: What `apply` returned.
    /// - Throws: What `apply` threw, or a ``HuddleError``. The command was not applied, unless
    ///   ``HuddleError/mayTakeEffect`` is set.
    @discardableResult
    public func submit(
        _ command: State.Command,
        mergeable: Bool = false,
        requiringPrimary: Bool = false,
        within timeout: Duration = .seconds(20)
    ) async throws -> State.Output {
        let payload: [UInt8] = try MachineCoding.encode(
            command,
            as: "the command",
            limit: SessionLog.entryLimit
        )
        // A command that cannot be decoded would stop every replica.
        let decoded: State.Command = try MachineCoding.decode(payload, as: "the command")
        let request = CallTable<State>.Request(
            token: port.session.node.sends.takeRequest(),
            command: decoded,
            payload: payload,
            terms: try fences.terms(
                isFinal: requiringPrimary ? true : mergeable ? false : nil
            ),
            deadline: port.now + min(max(timeout, .zero), .seconds(1_000_000_000))
        )
        defer { withExtendedLifetime(self) {} }
        return try await driver.submit(request)
    }
}

extension Session {
    /// Returns a replica of this session's state machine, which begins with `initial` unless it exists already.
    ///
    /// - Throws: `refused` if the session's log has another use; `upgradeNeeded` if the state has a later version;
    ///   `coding`; `tooLarge`; `notJoined`; `suspended`; `timedOut`.
    public func replicate<State: ReplicableState>(
        _ initial: State
    ) async throws(HuddleError) -> Replicated<State> {
        try await Replicated(initial, port: MachinePort(session: handle))
    }
}
