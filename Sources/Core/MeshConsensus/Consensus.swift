package import MeshWire

/// The consensus group of one room, as one process sees it.
///
/// A sans-IO value. Inlets: ``receive(_:from:now:)``, ``submit(_:now:)``, ``read(_:after:now:)``,
/// link reports, ``advance(to:)``. Outlet: ``poll(into:)``, which answers with the next deadline; call
/// it after every batch of inlets until the output is drained, and ``advance(to:)`` at the deadline.
package struct Consensus<Machine: StateMachine>: ~Copyable, Sendable {
    private var core: Coordinator

    /// A process outside every room; call ``create(now:)`` or ``join(via:now:)`` next.
    ///
    /// `digest` is H of the chain (BLAKE2b-256 in the product); `verify` says whether a command's
    /// signature holds; `signing` exchanges signed heads and
    /// relayed messages, `nil` none; `ability`, 0...255, ranks it among leaders; `machine` is pristine.
    package init(
        configuration: ConsensusConfiguration,
        process: ProcessID,
        ability: UInt8,
        machine: Machine,
        digest: @escaping @Sendable ([UInt8]) -> Digest,
        verify: @escaping @Sendable (Command) -> Bool,
        signing: Signing? = nil,
        seed: UInt64,
        now: Instant
    ) {
        var log: ReplicatedLog = ReplicatedLog(
            owner: process,
            genesisPolicy: configuration.genesisPolicy,
            machine: machine,
            digest: digest,
            verify: verify,
            retention: configuration.retention,
            now: now
        )
        log.formerWrite = configuration.formerWrite
        core = Coordinator(
            Context(
                configuration: configuration,
                ability: ability,
                log: log,
                signing: signing,
                seed: seed,
                now: now
            )
        )
    }

    private init(core: Coordinator) { self.core = core }

    @inline(__always) private mutating func at<Value>(
        _ now: Instant,
        _ input: (inout Coordinator) -> Value
    ) -> Value {
        core.enter(now)
        return input(&core)
    }

    /// A second process in the same state, for whoever explores both ways to go on.
    package func copy() -> Consensus { Consensus(core: core) }

    /// Founds the room: a new genesis and a first view of this process alone.
    package mutating func create(now: Instant) { at(now) { $0.create(isFounding: true) } }

    /// Goes on alone with a room that this node knows and finds nobody of.
    ///
    /// Its view is not primary, and no view after it, until it meets one that descends from the
    /// room's first: what the room had decided is not known here. `promised` is the epoch that this
    /// process promised while it tried to join, because a view of the room may count it as a voter.
    package mutating func resume(promised: Epoch = .zero, now: Instant) {
        at(now) { $0.create(isFounding: false, promised: promised) }
    }

    /// Goes on from a predecessor's disk.
    ///
    /// The process starts a branch if it finds no quorum within `window`.
    package mutating func recover(_ state: RecoveredState, within window: Duration, now: Instant) {
        at(now) { $0.recover(state, within: window) }
    }

    /// Ends the window of ``recover(_:within:now:)`` early.
    package mutating func stopWaitingForQuorum(now: Instant) {
        at(now) { $0.stopWaitingForQuorum() }
    }

    /// Whether the process has recovered a state and is in no view yet.
    package var isRecovering: Bool { core.joiner.recovery != nil }

    /// Whether the recovered state may lack something, so that the process has no vote of its own yet.
    package var isStale: Bool { core.context.log.isStale }
    /// The members whose predecessors had a final command that their own state lacks.
    package var forgetfulMembers: [ProcessID] {
        (view?.members ?? []).map(\.process).filter {
            $0 == core.context.me
                ? core.context.log.lacksFormerWrite
                : core.context.peers[$0.tag]?.lacksFormerWrite == true
        }
    }
    /// Whether the process has stepped aside, because its last write has failed or hangs.
    package var isHalted: Bool { core.context.log.isHalted }

    /// Whether the process has left without an answer, so that the others may still need its vote.
    package var hasLeftUnconfirmed: Bool { core.hasLeftUnconfirmed }

    /// Takes the outcome of a write from ``ConsensusOutput/writes``.
    package mutating func finishWrite(_ id: UInt64, _ outcome: StorageWrite.Outcome, now: Instant) {
        at(now) { $0.finishWrite(id, outcome) }
    }

    /// Makes the component that this process hears the room's primary one, by a person's word.
    ///
    /// For when those who had the weight are gone for good. The view and all after it say `forced`: if
    /// the others come back after all, theirs wins the merge. No effect in a primary component.
    package mutating func adoptPrimary(now: Instant) { at(now) { $0.adoptPrimary() } }

    /// Lowers the process's rank while its machine sleeps, so that the others win a tie without it.
    package mutating func setSleeping(_ isSleeping: Bool, now: Instant) {
        at(now) { $0.setSleeping(isSleeping) }
    }

    /// Becomes a learner of the room that `process` is in; may be called again with others.
    package mutating func join(via process: ProcessID, now: Instant) {
        at(now) { $0.join(via: process) }
    }

    /// Notes that an authenticated connection with `process` is up.
    package mutating func reachable(_ process: ProcessID, now: Instant) {
        at(now) { $0.connect(process) }
    }

    /// Notes that no connection with `process` is left.
    package mutating func unreachable(_ process: ProcessID, now: Instant) {
        at(now) { $0.disconnect(process) }
    }

    /// Notes that a message to `process` will not arrive, so that nobody waits for one that is not retried.
    package mutating func didLose(_ transfer: Transfer, to process: ProcessID, now: Instant) {
        if transfer.isBranch { at(now) { $0.abortMerge(with: process) } }
    }

    /// Takes a report that the port of `process` is closed, as a hint that it may have ended.
    package mutating func refused(by process: ProcessID, now: Instant) {
        at(now) { $0.recordRefusal(by: process) }
    }

    /// Notes that any authenticated packet came from `process`; cheap.
    ///
    /// `timeout` is the transport's round-trip timeout, if it has measured one. `isBulk` means that
    /// a full packet's worth arrived since the last call.
    package mutating func heard(
        _ process: ProcessID,
        timeout: Duration? = nil,
        isBulk: Bool = false,
        now: Instant
    ) { at(now) { $0.recordTraffic(of: process, timeout: timeout, isBulk: isBulk) } }

    /// Takes a message that `process` sent; what does not decode is counted and dropped.
    package mutating func receive(_ bytes: RawSpan, from process: ProcessID, now: Instant) {
        at(now) { $0.receive(bytes, from: process) }
    }

    /// Takes a command of this process and retries until it is answered, exactly once.
    ///
    /// One with an empty signature is signed by the next poll. Sequences ascend. The answer is the
    /// event `.completed` with the ticket.
    package mutating func submit(_ command: Command, now: Instant) throws(SubmitError) -> Ticket {
        core.enter(now)
        return try core.submit(command)
    }

    /// Ends the wait of the commands that require the primary side.
    mutating func refuseFinalCommands(now: Instant) { at(now) { $0.refuseFinalCommands() } }

    /// Asks when the state is fresh enough to be read; the answer is `.readReady`.
    package mutating func read(_ level: ReadLevel, after: Position? = nil, now: Instant) -> Ticket {
        at(now) { $0.read(level, after: after ?? .zero) }
    }

    /// Leaves gracefully; a leader hands over first.
    ///
    /// Ends with `.left`, at the latest after 1.3 s and a few round trips.
    package mutating func leave(now: Instant) { at(now) { $0.leave(.requested) } }

    /// Gives up a server's vote with the next ``leave(now:)``, because the node will not return.
    package mutating func resignAsServer() { core.resignAsServer() }

    /// Notes the nodes that are out of the room for good, so that views reserve nothing for them.
    ///
    /// Call it again after each new view.
    package mutating func retire(_ nodes: Set<NodeID>, now: Instant) {
        at(now) { $0.retire(nodes) }
    }

    /// Removes a kicked process; only the leader acts on it, so every replica may call it.
    package mutating func expel(_ process: ProcessID, now: Instant) {
        at(now) { $0.expel(process) }
    }

    /// Runs every timer due at `now`.
    package mutating func advance(to now: Instant) { at(now) { $0.tick() } }

    /// Whether ``advance(to:)`` has anything to do at `now`; else it changes nothing and may be left out.
    package func isDue(at now: Instant) -> Bool { core.isDue(at: now) }

    /// Moves messages and events out and answers with the next deadline.
    package mutating func poll(into output: inout ConsensusOutput) -> Instant? {
        core.poll(into: &output)
    }

    /// The room's state at ``applied``.
    package var machine: Machine {
        guard let machine = core.context.log.machine as? Machine else {
            preconditionFailure("the machine keeps its type")
        }
        return machine
    }
    /// See ``ConsensusConfiguration/genesisPolicy``; a joiner learns it with the room's state.
    package var genesisPolicy: PartitionPolicy { core.context.log.genesisPolicy }
    /// Whether it is settled for now that this process is not on the primary side.
    package var isCutOff: Bool { core.context.isCutOff }
    /// The error that tells how many voters are heard, and how many a primary view takes.
    package var shortage: SubmitError { Quorum.shortage(core.context) }
    /// Whether the process is about to sleep, and a view that ranks it behind the others has yet to commit.
    package var owesPrimaryRole: Bool { core.owesPrimaryRole }
    /// The voters without which this side cannot be primary; `nil` if it hears enough of them.
    package var quorumGap: QuorumGap? { isPrimary ? nil : QuorumGap(core.context) }
    /// The configurations that a primary view must outweigh, as far as this process knows.
    package var required: [PrimaryConfiguration] { core.context.log.required }
    /// The newest view this process installed.
    package var view: View? { core.context.view }
    /// When a joiner last made progress: it received part of a snapshot, or installed a view.
    package var lastJoinProgress: Instant { max(core.joiner.lastChunk, core.context.log.viewSince) }
    /// `nil` unless a large state is on its way, without which this process cannot be with the others.
    package var progress: CatchUpProgress? { core.progress }
    /// What this process is.
    package var role: Role { core.context.role }
    /// Whether the view is primary and known to have committed.
    package var isPrimary: Bool { core.context.isPrimary }
    /// Whether the view is known to be installed by its commit quorum.
    package var isUsable: Bool { core.context.isUsable }
    /// Whether the process is on its way to another view, and may already be out of the others'.
    package var isChangingView: Bool { core.isChangingView }
    /// What checkers compare after every step, in one cheap look.
    package var marks: ConsensusMarks {
        ConsensusMarks(
            role: role,
            promised: promised,
            view: core.context.log.epoch,
            commit: commit,
            applied: applied,
            head: head,
            headHash: headHash,
            appliedHash: appliedHash
        )
    }
    /// Whether a leader that was heard lately, with a quorum behind it, holds this process in its view.
    package var isHeld: Bool { core.hasLiveLeader }
    /// The highest epoch promised.
    package var promised: Epoch { core.context.log.promised }
    /// The last committed position known.
    package var commit: Position { core.context.log.commitPosition }
    /// The last applied position.
    package var applied: Position { core.context.log.applied }
    /// The last position of the log.
    package var head: Position { core.context.log.chain.headPosition }
    /// The position of the last final command in the log, unless that is applied.
    package var lastUnappliedFinal: Position? {
        let applied: UInt64 = core.context.log.replica.applied.index
        return core.context.log.chain.entries.reversed().prefix { $0.position.index > applied }
            .first { $0.command?.requiresPrimary == true }?.position
    }
    /// The hash of the log up to ``head``.
    package var headHash: Digest { core.context.log.chain.headHash }
    /// The hash of the log up to ``applied``.
    package var appliedHash: Digest { core.context.log.appliedHash }
    /// The hash at the log's start, which names the lineage; `nil` before the room is known.
    package var genesis: Digest? { core.context.log.genesis }
    /// The member that carries what is sent to `process`, since the direct way is broken.
    package func relay(to process: ProcessID) -> ProcessID? {
        core.context.peers[process.tag].flatMap(core.context.helper)
    }
    /// Members lost without leaving.
    package var estranged: [ProcessID] { core.context.log.replica.estranged }
    /// The chain's hash at `index`, unless it is compacted away or not there yet.
    package func hash(at index: UInt64) -> Digest? { core.context.log.chain.hash(at: index) }
    /// The entry at `index`, unless it is compacted away or not there yet.
    package func position(at index: UInt64) -> Position? {
        core.context.log.chain.position(at: index)
    }
    /// The canonical bytes of the whole replicated state at ``applied``: equal histories, equal bytes.
    package var snapshot: [UInt8] { core.context.log.replica.snapshot(genesis: genesis ?? .zero) }
    /// What waits and what is under way, for people who look into a run.
    package var diagnostics: String { core.diagnostics }
    /// Counters.
    package var statistics: ConsensusStatistics { core.context.statistics }
}

/// The figures of one process that tell whether anything changed; plain numbers, no arrays.
package struct ConsensusMarks: Hashable, Sendable {
    /// What the process is.
    package var role: Role
    /// The highest epoch promised.
    package var promised: Epoch
    /// The epoch of the newest view installed; zero if there is none.
    package var view: Epoch
    /// The last committed position known.
    package var commit: Position
    /// The last applied position.
    package var applied: Position
    /// The last position of the log.
    package var head: Position
    /// The hash of the log up to ``head``.
    package var headHash: Digest
    /// The hash of the log up to ``applied``.
    package var appliedHash: Digest
}
