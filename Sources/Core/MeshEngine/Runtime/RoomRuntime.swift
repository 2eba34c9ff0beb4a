import MeshConsensus
import MeshCrypto
import MeshMessaging
import MeshSession
import MeshWire

/// What one process runs during one stay in a room: consensus, and all that follows the room's state.
///
/// The engine drops it at the end of the stay, so nothing here can reach the next room. Commands are
/// numbered from 1 in each runtime. That is safe because each stay has a new process, whose numbers the
/// room has never seen.
final class RoomRuntime {
    /// The engine passes messages, timers and links to it directly.
    var consensus: Consensus<RoomState>

    private let process: ProcessID
    private let identity: Identity
    private let configuration: EngineConfiguration
    /// The record with which the stay began, and what the node has noted since.
    private var base: RoomRecord
    private var observer: RoomObserver = RoomObserver(seen: .empty)
    private var submitter: Submitter
    /// The number of the last command that set this process's profile.
    private var profileSequence: UInt64 = 0
    private var leases: Leases = Leases()
    private var upkeep: Upkeep = Upkeep()
    private(set) var standing: PolicyTracker
    /// The view that this process has last tried to make primary by itself.
    private var revivedView: Epoch?
    private var witness: WriteWitness

    init(
        record: RoomRecord,
        process: ProcessID,
        identity: Identity,
        configuration: EngineConfiguration,
        links: [Link],
        seed: UInt64,
        now: Instant
    ) {
        self.process = process
        self.identity = identity
        self.configuration = configuration
        base = record
        witness = WriteWitness(recorded: record.witnessedWrite)
        submitter = Submitter(origin: Origin(process))
        standing = PolicyTracker(chosen: record.policy)
        consensus = Consensus(
            of: record,
            process: process,
            identity: identity,
            configuration: configuration,
            seed: seed,
            now: now
        )
        for link in links { consensus.reachable(link.process, now: now) }
    }

    /// Discards what a resuming process has learned, and continues the room by itself.
    func continueAlone(links: [Link], seed: UInt64, now: Instant) {
        assert(consensus.role == .joining, "a member keeps its log")
        let promised: Epoch = consensus.promised
        consensus = Consensus(
            of: base,
            process: process,
            identity: identity,
            configuration: configuration,
            seed: seed,
            now: now
        )
        for link in links { consensus.reachable(link.process, now: now) }
        consensus.resume(promised: promised, now: now)
    }

    var deadline: Instant? {
        earliest(earliest(upkeep.deadline, leases.deadline), standing.deadline)
    }

    // MARK: The record

    var id: RoomID { base.secret.room }
    private(set) lazy var fenceRoom: UInt64 = Hash.digest(.entry, id.bytes).words.0
    var name: String { base.name }
    var knowsAddresses: Bool { !base.addresses.isEmpty }
    /// The digest of the roster that was stored when the stay began.
    var resumedRoster: Digest? { base.roster?.digest }

    func record(with roster: Roster?) -> RoomRecord {
        var record: RoomRecord = base
        record.roster = roster
        record.secret = roster?.secret ?? base.secret
        record.policy = standing.chosen
        if consensus.genesis != nil { record.genesisPolicy = consensus.genesisPolicy }
        record.isTemporary = process.kind == .temporary
        record.witnessedWrite = witness.recorded
        return record
    }

    /// Puts these addresses first; the earlier ones stay behind them, because their nodes may return.
    func noteAddresses(_ present: [SocketAddress]) {
        let former: [SocketAddress] = base.addresses.filter { !present.contains($0) }
        base.addresses = Array((present + former).prefix(Limits.members))
    }

    /// Notes whether the room's voters have disks, and returns whether the record has changed by that.
    func noteVoters() -> Bool {
        guard consensus.isUsable, knowsVoters else { return false }
        let areDurable: Bool = consensus.required.contains(where: \.isDurable)
        return exchange(&base.hasDurableVoters, with: areDurable) != areDurable
    }

    /// Notes a final command in the log, and returns whether the record has changed by that.
    func noteFinalWrite(at position: Position) -> Bool {
        process.kind == .ephemeral && consensus.view?.isDurable == false
            && witness.didLog(at: position)
    }

    /// Notes the last final command of a view that ends for this node, and returns whether the record has changed by that.
    func noteLastWrite() -> Bool {
        // The leader may have answered a command before this node heard that it has committed.
        let isFirst: Bool = consensus.lastUnappliedFinal.map(noteFinalWrite) ?? false
        return witness.didEndView(primaryHead: consensus.isPrimary ? consensus.head : nil)
            || isFirst
    }

    /// Whether this side has lost the room's state in a restart, and other members keep it on disks.
    var lacksStoredState: Bool { base.hasDurableVoters && !knowsVoters }

    private var knowsVoters: Bool { consensus.required.contains { $0 != .unknown } }

    // MARK: The view

    /// Whether the process is in a committed view that takes commands.
    var isUsable: Bool {
        consensus.isUsable && (consensus.role == .member || consensus.role == .leader)
    }

    var summary: ViewSummary? {
        guard let view = consensus.view else { return nil }
        var suspension: ViewSummary.Suspension?
        if standing.awaitsPrimary || consensus.role == .suspended,
            case .suspended(let have, let need) = consensus.shortage
        {
            suspension = ViewSummary.Suspension(have: have, need: need)
        }
        return ViewSummary(
            epoch: view.epoch,
            members: view.members.map(\.process),
            leader: consensus.isRecovering ? nil : view.leader,
            isPrimary: consensus.isPrimary,
            isUsable: consensus.isUsable && consensus.role != .suspended,
            suspension: suspension
        )
    }

    func mayBeWithMajority(_ node: NodeID) -> Bool {
        let isPrimary: Bool = consensus.view?.primary == true
        let isHere: Bool = consensus.view?.members.contains { $0.process.nodeID == node } == true
        return standing.policy.isMajority && (standing.awaitsPrimary || !isPrimary && !isHere)
    }

    /// Follows the policy and the view, and returns whether that has changed what callers can expect.
    func updateStanding(now: Instant) -> Bool {
        let before: PolicyTracker = standing
        let stored: PartitionPolicy? = consensus.machine.policy
        standing.update(&consensus, stored: stored, now: now)
        return standing.chosen != before.chosen || standing.awaitsPrimary != before.awaitsPrimary
    }

    /// The command that tells a room without a policy of the one that this node has stored.
    private var policyCorrections: [Correction] {
        guard observer.seen.policy == nil, let chosen = standing.chosen else { return [] }
        return [Correction(.setPolicy(chosen, isChange: false))]
    }

    /// As leader, makes a view primary whose missing votes ended with processes that had no disk.
    ///
    /// With all members in the view, no other side can be primary, and no better log exists. If that
    /// log lacks a final write, only a person may decide to go on without it.
    func revive(with roster: Roster?, now: Instant) {
        guard consensus.role == .leader, consensus.isCutOff, let view = consensus.view,
            view.epoch != revivedView, membersMissingForRevival(in: roster)?.isEmpty == true,
            membersWithLostWrites.isEmpty
        else { return }
        revivedView = view.epoch
        consensus.adoptPrimary(now: now)
    }

    /// The members that had final writes before their restart, which this side's state lacks.
    ///
    /// If all members have restarted, there is no outdated state to mislead anybody, and the room begins anew.
    var membersWithLostWrites: [NodeID] {
        knowsVoters ? consensus.forgetfulMembers.map(\.nodeID) : []
    }

    /// Whether no member that has voted lately has a disk.
    var isDiskless: Bool { !consensus.required.contains(where: \.isDurable) }

    /// Returns the members that ``revive(with:now:)`` waits for, or `nil` if it would never act.
    func membersMissingForRevival(in roster: Roster?) -> [NodeID]? {
        guard let view = consensus.view, let roster, !roster.isOpen || !knowsAddresses, isDiskless,
            view.members.contains(where: { $0.process.kind != .temporary })
        else { return nil }
        let present: Set<NodeID> = Set(view.members.map(\.process.nodeID))
        let expected: [NodeID] = roster.permanentMembers.filter(roster.members.contains)
        // A temporary member that is only away may still hold a vote.
        let guests: [ProcessID] = consensus.machine.members.map(\.process).filter {
            $0.kind == .temporary
        }
        return Set(expected + guests.map(\.nodeID)).subtracting(present).sorted()
    }

    /// Returns whether the other voters are too few to form a view without a node's consent.
    func needsVote(of node: NodeID) -> Bool {
        guard let view = consensus.view, view.voters.count == view.commitQuorum else {
            return false
        }
        return view.members.contains { $0.process.nodeID == node && view.isVoter($0.process) }
    }

    /// Drops from the view the keys that were removed, and what it reserves for those that are out.
    func follow(_ roster: Roster?, now: Instant) {
        guard let roster, !roster.revoked.isEmpty || !roster.departed.isEmpty else { return }
        consensus.retire(roster.revoked.union(roster.departed), now: now)
        let listed: [ProcessID] = consensus.view?.members.map(\.process) ?? []
        for member in listed + consensus.estranged where roster.revoked.contains(member.nodeID) {
            consensus.expel(member, now: now)
        }
    }

    /// Leaves the view; a server that `isFinal` gives up its vote.
    func leave(isFinal: Bool, now: Instant) {
        submitter.submitWrites(to: &consensus, now: now)
        if isFinal { consensus.resignAsServer() }
        consensus.leave(now: now)
    }

    // MARK: The state

    /// The room's state as the application was told of it.
    var state: RoomState { observer.seen }

    /// Brings ``state`` up to date, and returns the changes.
    func observe() -> [RoomEvent] { observer.observe(consensus.machine) }

    /// Starts and stops the timers that depend on these changes.
    func follow(_ changes: [RoomEvent], now: Instant) {
        for change in changes {
            leases.values.note(change)
            upkeep.note(
                change,
                grace: configuration.grace,
                unjoined: configuration.unjoinedLifetime,
                now: now
            )
        }
    }

    /// As leader, ends the absences whose time is over; the others keep count in case they must lead.
    func expireAbsences(now: Instant) {
        let expired: [Upkeep.Absence] = upkeep.takeExpired(now: now, spacing: .seconds(2))
        guard consensus.role == .leader else { return }
        for absence in expired {
            let command: RoomCommand =
                absence.participant.map { .expire($0) } ?? .endSession(isExpiry: true)
            sequence(command, session: absence.session, for: nil, now: now)
        }
    }

    func noteExit(ofProgram program: ProcessID) { upkeep.noteExit(of: program) }

    func requestContact(with node: NodeID) { upkeep.wanted(node) }

    func takeRequestedContacts() -> [NodeID] { upkeep.takeWanted() }

    // MARK: Commands and reads

    /// The requests that have no answer yet, oldest first.
    var waitingRequests: [(request: RequestID, isRead: Bool)] { submitter.waitingRequests }

    /// Whether the room shows no profile of this process, and none is on its way.
    var lacksProfile: Bool {
        submitter.isAnswered(profileSequence)
            && consensus.machine.member(process)?.profile.isEmpty == true
    }

    /// Gives a command to consensus; without a request, nobody waits for the answer.
    @discardableResult
    func sequence(
        _ command: RoomCommand,
        session: SessionID,
        level: WriteLevel = .majority,
        terms: WriteTerms = WriteTerms(),
        for request: RequestID?,
        now: Instant
    ) -> SubmitFailure? {
        if command.type == .endSession, command.demandsPrimary, standing.isCutOff {
            return .refused(.notPrimary)
        }
        let isFinal: Bool =
            command.demandsPrimary || !terms.fences.isEmpty
            || command.isPromise && terms.isFinal ?? standing.writesAreFinal
        let target: WriteBatcher.Target = WriteBatcher.Target(
            session: session,
            level: needsDisk(command, in: session) ? .durable : level
        )
        let submission: Submitter.Submission = Submitter.Submission(
            command: command,
            fences: terms.fences,
            target: target,
            isFinal: isFinal,
            request: request
        )
        let failure: SubmitFailure? = submitter.submit(submission, to: &consensus, now: now)
        if failure == nil, command.type == .setProfile { profileSequence = submitter.lastSequence }
        return failure
    }

    /// Submits the collected writes and reads if they are due, and returns the writes that consensus has refused.
    func flushBatches(now: Instant) -> [Submitter.Refusal] {
        submitter.flush(to: &consensus, now: now)
    }

    var batchDeadline: Instant? { submitter.deadline }

    func read(_ level: ReadLevel, for request: RequestID, now: Instant) {
        submitter.read(level, for: request, from: &consensus, now: now)
    }

    /// Takes the answer to a ticket, and returns the requests that have waited for it.
    func takeRequests(for ticket: Ticket) -> [RequestID] { submitter.takeRequests(for: ticket) }

    /// Returns whether a command must be refused while no member has a disk.
    ///
    /// A program would otherwise acknowledge a change to a stored session and lose it by exiting.
    private func needsDisk(_ command: RoomCommand, in id: SessionID) -> Bool {
        guard process.kind == .temporary, let session = observer.seen.session(id) else {
            return false
        }
        switch command {
        case .put, .compareAndSet, .delete, .add, .insert, .withdraw, .edit, .importValues,
            .appendCommands:
            return session.lifetime == .stored
                || session.participants.contains(where: \.process.isDurable)
        case .append, .acceptMove: return session.lifetime == .stored
        default: return false
        }
    }

    // MARK: Leases

    /// The locks that are held or waited for.
    var lockRequests: [RequestID] { leases.locks.numbers }

    /// Notes a command, and returns the answer if it has one at once.
    func perform(_ command: LeaseCommand, now: Instant) -> Event? {
        switch command {
        case .lock(let request, let name, let session, let timeout):
            let deadline: Instant? = timeout.map { now + $0 }
            if !leases.locks.add(request, name: name, session: session, deadline: deadline) {
                return .lock(request, .ended(.full))
            }
        case .unlock(let request):
            if !leases.locks.release(request) { return .lock(request, .ended(.released)) }
        case .renew: leases.renewal.hurry()
        case .write(let request, let write, _): leases.values.willWrite(write, request: request)
        case .end(let owner): leases.values.end(owner: owner)
        }
        return nil
    }

    func didComplete(_ request: RequestID, result: CommandResult?) {
        leases.values.complete(request, result: result)
    }

    func didRead(_ ticket: Ticket, now: Instant) { leases.renewal.confirm(ticket, now: now) }

    func isLeaseReviewDue(now: Instant) -> Bool { leases.deadline ?? .distantFuture <= now }

    /// The commands that keep a node from hosting the sessions that it has joined only for its clients.
    private var hostRefusals: [Correction] {
        guard configuration.declinesHosting else { return [] }
        return observer.seen.sessions
            .filter { $0.participant(of: process)?.declinesHosting == false }
            .map { Correction(.declineHosting, in: $0.id) }
    }

    /// Submits what the locks and ephemeral values need now; returns the locks' events.
    func reviewLeases(now: Instant) -> [Event] {
        let status: Leases.Status = Leases.Status(
            process: process,
            primaryView: isUsable && consensus.isPrimary ? consensus.view?.epoch : nil,
            isLeader: consensus.role == .leader,
            maySubmit: isUsable && submitter.isAnswered(leases.lastSequence)
        )
        let review: LockClient.Review = leases.review(
            observer.seen,
            status,
            adding: policyCorrections + hostRefusals + upkeep.expiries(in: observer.seen),
            now: now
        )
        for correction in review.corrections {
            // Nobody is promised anything by a correction.
            guard
                sequence(
                    correction.command,
                    session: correction.session,
                    terms: WriteTerms(isFinal: false),
                    for: nil,
                    now: now
                ) == nil
            else { break }
            leases.lastSequence = submitter.lastSequence
        }
        if leases.renewalDeadline ?? .distantFuture <= now {
            leases.renewal.didStart(consensus.read(.linearizable, now: now), now: now)
        }
        return review.events.map { .lock($0, $1) }
    }
}
