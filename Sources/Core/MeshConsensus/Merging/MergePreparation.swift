import MeshWire

/// Gets the winner of a merge ready to take a branch in, without stopping its log.
///
/// It fetches the branch's pages. If either side is large, it also *rehearses*: it plans the merge on a copy,
/// stages the pages that the plan names, and waits until the branch's members have fetched its log. Little is
/// then left for the view change. A rehearsal only fills caches, so no outcome depends on it.
struct MergePreparation: Sendable {
    private enum Phase: Sendable {
        case fetching
        case planning(MergeJob?)
        case staging
        /// For the branch's members, which preview the log.
        case waiting
    }

    let source: ProcessID
    /// `nil` until its pages are here.
    private(set) var handed: HandedBranch?
    private(set) var isMalformed: Bool = false
    /// When the source last sent or asked for something.
    private(set) var progressAt: Instant
    private let branch: Message.Branch
    private let hasRivalPrimary: Bool
    private let rehearses: Bool
    private var phase: Phase = .fetching
    private var pages: PageDownload
    private var stager: PageStager = PageStager()
    /// The view in which pages were staged.
    private var epoch: Epoch
    /// When each member last asked for the log or was first invited to, and whether it then lacked little.
    private var previews: TagMap<(time: Instant, isNear: Bool)> = TagMap()
    private var resendAt: Instant
    private var noticeAt: Instant

    init(
        _ branch: Message.Branch,
        from source: ProcessID,
        hasRivalPrimary: Bool = true,
        rehearses: Bool = false,
        _ context: inout Context
    ) {
        self.source = source
        self.branch = branch
        self.hasRivalPrimary = hasRivalPrimary
        // Only a merge entry is certain to release what was staged, so that must not pile up.
        self.rehearses =
            rehearses && context.log.replica.machine.transferBytes < ConsensusLimits.pagedBytes / 2
        pages = PageDownload(reusing: branch.pages)
        epoch = context.log.epoch
        progressAt = context.now
        resendAt = context.now
        noticeAt = context.now
        read(&context)
    }

    var fetchedBytes: Int { pages.fetchedBytes }
    var isFetching: Bool { handed == nil }

    /// Whether little is left for the view change.
    func isComplete(_ context: Context) -> Bool {
        guard rehearses, handed != nil else { return handed != nil }
        guard case .waiting = phase else { return false }
        return branch.members.map(\.process).allSatisfy { process in
            guard let (time, isNear) = previews[process.tag] else { return true }
            let isSilent: Bool = context.now - time > context.timeout(.preview, for: process)
            return isSilent ? process != source : isNear
        }
    }

    /// Whether this process may preview the log now; earlier, it would get the staged pages as entries.
    func awaits(_ process: ProcessID) -> Bool {
        if case .waiting = phase { previews[process.tag] != nil } else { false }
    }

    func deadline(_ context: Context) -> Instant {
        switch phase {
        case .fetching: rehearses ? min(resendAt, noticeAt) : resendAt
        case .planning, .staging, .waiting: noticeAt
        }
    }

    /// Whether a rehearsal has a step to do that waits for nothing.
    func canAdvance(_ context: Context) -> Bool {
        guard rehearses, context.isUsable else { return false }
        if case .planning(let job) = phase, job != nil || stager.isIdle { return true }
        return !stager.isIdle && !stager.isWaiting(context)
    }

    /// Takes a page, and returns whether it was awaited.
    mutating func receivePage(_ bytes: [UInt8], _ context: inout Context) -> Bool {
        guard let page = pages.receive(bytes, &context) else { return false }
        // Most of them end up in the merged state, and this way both transfers overlap.
        if rehearses { stager.add([page]) }
        read(&context)
        return true
    }

    /// Notes a request of a member that previews the log; `isNear` is `nil` while it fetches a snapshot.
    mutating func recordPreview(of process: ProcessID, isNear: Bool?, now: Instant) {
        previews.update(process.tag) { $0 = (now, isNear == true) }
        if process == source { progressAt = now }
    }

    /// Does the next step; `mayAppend` says whether this process may add entries to its log.
    mutating func tick(mayAppend: Bool, _ context: inout Context) {
        if isFetching, context.now >= resendAt {
            resendAt = context.now + context.timeout(.chunkResend, for: source)
            pages.retry(from: source, &context)
        }
        guard rehearses else { return }
        if exchange(&epoch, with: context.log.epoch) != context.log.epoch {
            stager = PageStager()
            if !isFetching { phase = .planning(nil) }
        }
        if mayAppend {
            stager.tick(&context)
            rehearse(&context)
        }
        guard context.now >= noticeAt else { return }
        noticeAt = context.now + Timeout.preparationNotice
        let notice: Message.Preparation = .init(percent: pages.percent, invites: awaits(source))
        for member in branch.members { context.send(.preparation(notice), to: member.process) }
    }

    private mutating func rehearse(_ context: inout Context) {
        guard let handed else { return }
        switch phase {
        case .fetching, .waiting: return
        case .planning(let running):
            // The plan must see what was staged so far.
            guard running != nil || stager.isIdle else { return }
            var job: MergeJob = running ?? BranchMerger(context.log).merge(handed)
            phase = .staging
            guard let missing = job.rehearse() else { return phase = .planning(job) }
            stager.add(missing)
            stager.tick(&context)
        case .staging: break
        }
        progressAt = context.now
        guard stager.isIdle else { return }
        phase = .waiting
        noticeAt = context.now
        for member in branch.members where context.view?.contains(member.process) != true {
            previews[member.process.tag] = (context.now, false)
        }
    }

    private mutating func read(_ context: inout Context) {
        progressAt = context.now
        if !pages.isWaiting {
            var read: HandedBranch? = try? HandedBranch(branch, pristine: context.log.pristine) {
                pages.lookUp($0, context)
            }
            read?.hasRivalPrimary = hasRivalPrimary
            handed = read
            isMalformed = handed == nil && !pages.isWaiting
            if handed != nil, rehearses { phase = .planning(nil) }
        }
        resendAt = context.now + context.timeout(.chunkResend, for: source)
        pages.requestMore(from: source, &context)
    }
}
