import MeshWire

/// A view that this process wants to form: its members, and the promises that it has collected.
struct Proposal: Sendable {
    /// Why the view is formed: the leader is silent, changes its view, leaves, or has met another branch.
    enum Reason: Sendable { case suspicion, change, handover, merge }

    /// What overrules the quorum rule.
    enum Force: Sendable {
        case none
        /// A timeout lets this part go on as a branch.
        case survivor
        /// Another primary history exists, so this one becomes a branch that can be merged.
        case fork
        /// A person declares this part to be the room.
        case primary
    }

    let reason: Reason
    let force: Force
    /// The views whose leaders consent.
    let proof: [Epoch]
    private(set) var members: [Member]
    /// Processes that vote without joining: those that leave, and the other voters of required views.
    private(set) var outside: [ProcessID]
    private(set) var promises: TagMap<Message.Promise> = TagMap()
    /// The promisers that may have forgotten something.
    private var stale: [UInt64] = []
    private let leavers: [ProcessID]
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
        force: Force = .none,
        _ context: Context
    ) {
        (self.reason, self.members, self.leavers, outside) = (reason, members, leavers, leavers)
        (self.departed, self.proof, self.branch, self.force) = (departed, proof, branch, force)
        if needsMajority(context) { invite(context.log.required, context) }
    }

    /// All processes that are asked.
    var asked: [ProcessID] { members.map(\.process) + outside }
    /// Whether the proposer did not lead the last view, and so may lack some of its entries.
    var isTakeover: Bool { reason == .suspicion || reason == .handover }

    func needsMajority(_ context: Context) -> Bool { context.log.needsMajority && force == .none }

    /// Returns whether a quorum of promises is enough; a merge waits for all, as without a majority rule.
    func endsWithQuorum(_ context: Context) -> Bool { needsMajority(context) && reason != .merge }

    /// Returns whether a promise is awaited even after a quorum has answered.
    func awaits(_ process: ProcessID) -> Bool {
        leavers.contains(process) || !outside.contains(process)
    }

    mutating func removeMembers(where isRemoved: (ProcessID) -> Bool) {
        members.removeAll { isRemoved($0.process) }
    }

    mutating func removeOutsider(_ process: ProcessID) { outside.removeAll { $0 == process } }

    /// Leaves silent members out of the view; a late promise of theirs still counts.
    mutating func demote(_ silent: [ProcessID]) {
        removeMembers(where: silent.contains)
        outside += silent
    }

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
        if endsWithQuorum(context) { invite(promise.required, context) }
    }

    /// Returns the promisers that count, or `nil` if the view may not be formed yet.
    ///
    /// A promiser whose own requirements are unmet can be left out: had such a view committed, one of
    /// those that count would have installed it.
    func quorum(_ context: Context) -> [UInt64]? {
        guard needsMajority(context) else { return promises.tags }
        // A forced branch has no vote, unless it is being merged.
        let tags: [UInt64] = promises.tags.filter {
            reason == .merge || promises[$0]?.isForced == false
        }
        if isQuorum(tags, context) { return tags }
        let satisfied: [UInt64] = tags.filter {
            isMet(promises[$0]?.required.united(promisedBy: tags) ?? [], by: tags, context)
        }
        return satisfied.contains(context.me.tag) && isQuorum(satisfied, context) ? satisfied : nil
    }

    /// Drops the promisers that do not count, and makes members of the outsiders that do and stay.
    mutating func restrict(to quorum: [UInt64], view: View?) {
        for tag in promises.tags where !quorum.contains(tag) {
            promises[tag] = nil
            removeMembers { $0.tag == tag }
        }
        for process in outside where !leavers.contains(process) && !departed.contains(process) {
            guard let ability = promises[process.tag]?.ability, members.count < Limits.members
            else { continue }
            let known: Member? = view?.member(tag: process.tag)
            members.append(known ?? Member(process: process, ability: ability, joined: .zero))
        }
        outside = outside.filter { process in !members.contains { $0.process == process } }
    }

    /// Sorts out the promisers whose logs differ from this one, once `fetched` is added to it.
    ///
    /// The view continues the branches that it contains or merges. A member of any other stays out, so
    /// that none of its entries is lost.
    func branches(fetched: Log?, _ context: Context) -> (parents: [Epoch], foreign: [UInt64]) {
        let history: Lineage = BranchMerger(context.log).history(with: fetched)
        var result: (parents: [Epoch], foreign: [UInt64]) = ([], [])
        for (tag, promise) in zip(promises.tags, promises.values)
        where tag != context.me.tag && promise.lastView != .zero {
            let index: UInt64 = promise.head.index
            let log: Log = (index > context.log.head ? fetched : nil) ?? context.log.chain
            // Below the log's base, only the history can tell where a non-member belongs.
            let isPrefix: Bool =
                index < context.log.chain.base.index
                ? context.view?.member(tag: tag) != nil : log.holds(index, promise.headHash)
            if isPrefix { continue }
            if history.covers(promise.head) || branch?.history.covers(promise.head) == true {
                result.parents.append(promise.lastView)
            } else if !outside.contains(where: { $0.tag == tag }) {
                result.foreign.append(tag)
            }
        }
        return result
    }

    /// Appends the fetched entries and the view's entry, or returns `nil` if it lacks a needed majority.
    func write(
        _ epoch: Epoch,
        fetched: Log?,
        parents: [Epoch],
        _ context: inout Context
    ) -> Message.Install? {
        var required: [PrimaryConfiguration] =
            force == .primary ? [] : required(by: promises.tags, context)
        let excess: Int = required.count - (ConsensusLimits.requiredConfigurations - 1)
        // The committed configuration comes first, and stays.
        if excess > 0 { required.removeSubrange(1...excess) }
        let servers: ServerElection = electServers(after: required.last, context)
        let isPrimary: Bool =
            force != .fork && servers.hasQuorum
            && (members.contains(where: \.process.isDurable)
                || !required.contains(where: \.isDurable))
            && isMet(required, by: promises.tags, context)
        guard isPrimary || !needsMajority(context) else { return nil }
        if let fetched { context.log.replace(after: fetched.base.index, with: fetched.entries) }
        let old: View? = context.view
        let start: Position = Position(epoch: epoch, index: context.log.head + 1)
        // All views after a person's decision are marked too.
        let isOverruled: Bool =
            force == .primary || old?.primary == true && old?.forced == true
            || required.contains(where: \.isForced)
        let seniority: Seniority = Seniority(after: old)
        let ranked: [Member] = seniority.ranked(rankedMembers(joining: start))
        var reservations: Reservations = .none
        if isPrimary, servers.hasServers { reservations.absentServers = servers.absent }
        reservations.ranks = seniority.reserved(without: ranked, retired: context.retired)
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
            forced: isOverruled || context.log.policy.isMajority && !isPrimary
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

    private func rankedMembers(joining start: Position) -> [Member] {
        members.map { member in
            let ability: UInt8 = promises[member.process.tag]?.ability ?? 0
            return member.joined != .zero
                ? member : Member(process: member.process, ability: ability, joined: start)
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

    private mutating func invite(_ required: [PrimaryConfiguration], _ context: Context) {
        let known: [ProcessID] = asked
        outside += Quorum.voters(of: required, context).filter { !known.contains($0) }
    }

    private func isQuorum(_ tags: [UInt64], _ context: Context) -> Bool {
        let required: [PrimaryConfiguration] = required(by: tags, context)
        return required.count < ConsensusLimits.requiredConfigurations
            && isMet(required, by: tags, context)
    }

    private func isMet(
        _ required: [PrimaryConfiguration],
        by tags: [UInt64],
        _ context: Context
    ) -> Bool { Quorum.isMet(required, by: tags, stale: stale, or: outside, context) }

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
    /// The same view under a server, whose leader is none and so consents.
    init(takeoverOf view: View, _ context: Context) {
        self.init(.handover, members: view.members, proof: [view.epoch], context)
    }

    /// The view that follows `view` without its leader, which leaves.
    init(handoverOf view: View, by leader: ProcessID, _ context: Context) {
        let (rest, gone): ([Member], [ProcessID]) = (
            view.members.filter { $0.process != leader }, [leader]
        )
        self.init(
            .handover,
            members: rest,
            leavers: gone,
            departed: gone,
            proof: [view.epoch],
            context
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
            isForced: context.log.isForcedBranch,
            required: context.log.required
        )
    }
}
