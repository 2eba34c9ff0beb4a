import MeshWire

/// A view that this process wants to form: its members, and the promises that it has collected.
struct Proposal: Sendable {
    /// Why the view is formed: the leader is silent, changes its view, leaves, or has met another branch.
    enum Reason: Sendable { case suspicion, change, handover, merge }

    let reason: Reason
    /// Whether the view is primary without a quorum, because the other voters are gone for good.
    let isAdoption: Bool
    /// The views whose leaders consent.
    let proof: [Epoch]
    private(set) var members: [Member]
    /// The processes that leave, and so vote without joining.
    private(set) var outside: [ProcessID]
    private(set) var promises: TagMap<Message.Promise> = TagMap()
    /// The promisers that may have forgotten something.
    private var stale: [UInt64] = []
    /// Processes that are out for good with this view.
    private let departed: [ProcessID]
    /// The losing branch that the view merges.
    let branch: HandedBranch?

    init(
        _ reason: Reason,
        members: [Member],
        leavers: [ProcessID] = [],
        departed: [ProcessID] = [],
        proof: [Epoch] = [],
        branch: HandedBranch? = nil,
        isAdoption: Bool = false
    ) {
        self.reason = reason
        self.members = members
        outside = leavers
        self.departed = departed
        self.proof = proof
        self.branch = branch
        self.isAdoption = isAdoption
    }

    /// All processes that are asked.
    var asked: [ProcessID] { members.map(\.process) + outside }
    /// Whether the proposer did not lead the last view, and so may lack some of its entries.
    var isTakeover: Bool { reason == .suspicion || reason == .handover }

    mutating func removeMembers(where isRemoved: (ProcessID) -> Bool) {
        members.removeAll { isRemoved($0.process) }
    }

    mutating func removeOutsider(_ process: ProcessID) { outside.removeAll { $0 == process } }

    /// Forgets the promises of an earlier epoch.
    mutating func restart(_ context: Context) {
        (promises, stale) = (TagMap(), context.log.isStale ? [context.me.tag] : [])
        promises[context.me.tag] = Message.Promise(context)
    }

    mutating func record(_ promise: Message.Promise, of process: ProcessID, _ context: Context) {
        promises[process.tag] = promise
        if context.peers[process.tag]?.isStale == true, !stale.contains(process.tag) {
            stale.append(process.tag)
        }
    }

    /// Sorts out the promisers whose logs differ from this one, once `fetched` is added to it.
    ///
    /// The view continues the branches that it contains or merges. A member of any other stays out, so
    /// that none of its entries is lost.
    func branches(fetched: Log?, _ context: Context) -> (parents: [Epoch], foreign: [UInt64]) {
        let history: Lineage = BranchMerger(context.log).history(with: fetched)
        let mark: PrimaryMark = context.log.primaryMark(with: fetched)
        var result: (parents: [Epoch], foreign: [UInt64]) = ([], [])
        for (tag, promise) in zip(promises.tags, promises.values)
        where tag != context.me.tag && promise.lastView != .zero {
            let isMember: Bool = !outside.contains { $0.tag == tag }
            // It may be the last to hold an entry that a primary view has committed.
            if isMember, promise.primary.isAhead(of: mark) {
                result.foreign.append(tag)
                continue
            }
            let index: UInt64 = promise.head.index
            let log: Log = (index > context.log.head ? fetched : nil) ?? context.log.chain
            // Below the log's base, only the history can tell where a non-member belongs.
            let isPrefix: Bool =
                index < context.log.chain.base.index
                ? context.view?.member(tag: tag) != nil : log.holds(index, promise.headHash)
            if isPrefix { continue }
            if history.covers(promise.head) || branch?.history.covers(promise.head) == true {
                result.parents.append(promise.lastView)
            } else if isMember {
                result.foreign.append(tag)
            }
        }
        return result
    }

    /// Appends the fetched entries and the view's entry.
    func write(
        _ epoch: Epoch,
        fetched: Log?,
        parents: [Epoch],
        _ context: inout Context
    ) -> Message.Install {
        var required: [PrimaryConfiguration] =
            isAdoption ? [] : required(by: promises.tags, context)
        let excess: Int = required.count - (ConsensusLimits.requiredConfigurations - 1)
        // The committed configuration comes first, and stays.
        if excess > 0 { required.removeSubrange(1...excess) }
        let mark: PrimaryMark = context.log.primaryMark(with: fetched)
        // A process that leaves takes its log along, so its vote counts only if it has nothing more.
        let voters: [UInt64] = promises.tags.filter {
            promises[$0]?.primary.isAhead(of: mark) == false
        }
        let servers: ServerElection = electServers(after: required.last, context)
        let isPrimary: Bool =
            servers.hasQuorum
            && (members.contains(where: \.process.isDurable)
                || !required.contains(where: \.isDurable))
            && Quorum.isMet(required, by: voters, stale: stale, or: outside, context)
        if let fetched { context.log.replace(after: fetched.base.index, with: fetched.entries) }
        let old: View? = context.view
        let start: Position = Position(epoch: epoch, index: context.log.head + 1)
        // All views after a person's decision are marked too.
        let isOverruled: Bool =
            isAdoption || old?.primary == true && old?.forced == true
            || required.contains(where: \.isForced)
        let seniority: Seniority = Seniority(after: old)
        let ranked: [Member] = seniority.ranked(rankedMembers(joining: start))
        var reservations: Reservations = .none
        if isPrimary, servers.hasServers { reservations.absentServers = servers.absent }
        reservations.ranks = seniority.reserved(without: ranked, retired: context.retired)
        if isPrimary {
            let lost: UInt64? = lostProcess(of: required, context)
            reservations.keepThirdVote(beside: ranked, lostProcess: lost)
        }
        let view: View = View(
            epoch: epoch,
            members: ranked,
            departed: Array(Set(departed + replaced(context)).sorted().prefix(Limits.members * 2)),
            parents: Set(parents + [old?.epoch, branch?.branch.epoch].compactMap(\.self)).sorted(),
            required: required,
            reservations: reservations,
            start: start,
            startHash: context.log.chain.headHash,
            primary: isPrimary,
            forced: isOverruled
        )
        let install: Message.Install = Message.Install(
            previous: context.log.chain.headPosition,
            previousHash: view.startHash,
            entry: Entry(position: start, body: .view(view))
        )
        context.log.append(install.entry)
        return install
    }

    private func electServers(
        after last: PrimaryConfiguration?,
        _ context: Context
    ) -> ServerElection {
        let former: [UInt64] = last?.hasServers == true ? last?.tags ?? [] : []
        let resigned: [ProcessID] = outside.filter { process in
            promises[process.tag].map { $0.ability != Member.serverAbility } == true
        }
        return ServerElection(
            members: rankedMembers(joining: .zero),
            former: former,
            retired: context.retired + resigned.map(\.voter)
        )
    }

    /// Returns the tag of a former voter without a disk that is out of reach, but may still be running.
    ///
    /// A process that has ended never votes again, so its vote could only make the others wait forever.
    private func lostProcess(of required: [PrimaryConfiguration], _ context: Context) -> UInt64? {
        let accounted: [UInt64] = (asked + departed).map(\.tag)
        return required.reversed().filter { !$0.isDurable }.flatMap(\.tags).first { tag in
            !accounted.contains(tag) && !context.log.replica.isBuried(tag)
                && context.peers[tag]?.isPortClosed != true
        }
    }

    private func rankedMembers(joining start: Position) -> [Member] {
        members.map { member in
            let ability: UInt8 = promises[member.process.tag]?.ability ?? 0
            guard member.joined != .zero else {
                return Member(process: member.process, ability: ability, joined: start)
            }
            // A sleep changes a member's ability, but it is a server for as long as its process runs.
            var current: Member = member
            if max(ability, member.ability) < Member.serverAbility { current.ability = ability }
            return current
        }.sorted(by: Member.outranks)
    }

    /// Returns the former processes whose stores are now used by members.
    private func replaced(_ context: Context) -> [ProcessID] {
        ((context.view?.members ?? []).map(\.process) + context.log.replica.estranged).filter {
            old in
            members.contains { $0.process.voter == old.voter }
                && !members.contains { $0.process == old }
        }
    }

    /// Returns what these promisers require together.
    ///
    /// A person's decision in a merged branch does not overrule a view that a quorum has formed.
    private func required(by tags: [UInt64], _ context: Context) -> [PrimaryConfiguration] {
        let isElected: Bool =
            reason == .merge && context.view?.primary == true && context.view?.forced == false
        return tags.flatMap { promises[$0]?.required ?? [] }.filter { !isElected || !$0.isForced }
            .united(promisedBy: tags)
    }
}

extension Proposal {
    /// The same members under this process, which only changes who leads them and in which order.
    init(takeoverOf view: View) {
        self.init(.handover, members: view.members, proof: [view.epoch])
    }

    /// The view that follows `view` without its leader, which leaves.
    init(handoverOf view: View, by leader: ProcessID) {
        let (rest, gone): ([Member], [ProcessID]) = (
            view.members.filter { $0.process != leader }, [leader]
        )
        self.init(
            .handover,
            members: rest,
            leavers: gone,
            departed: gone,
            proof: [view.epoch]
        )
    }
}

extension Message.Promise {
    /// Describes the log of this process.
    init(_ context: Context) {
        self.init(
            lastView: context.log.epoch,
            head: context.log.chain.headPosition,
            headHash: context.log.chain.headHash,
            ability: context.ability,
            primary: context.log.primaryMark(),
            required: context.log.required
        )
    }
}
