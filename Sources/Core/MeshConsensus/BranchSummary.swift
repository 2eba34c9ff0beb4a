import MeshWire

/// What a leader tells of its branch when two meet; both sides rank from the two summaries alone.
struct BranchSummary: Hashable, Sendable {
    var epoch: Epoch
    var head: Position
    var headHash: Digest
    var commit: UInt64
    var primary: PrimaryMark
    /// The newest primary view that the branch knows to have committed; how far, if that is its present view.
    var committedPrimary: Position
    var members: [Member]
    /// The newest views of the branch, oldest first, the present one last.
    var lineage: [LineageView]

    /// Whether this branch wins over `other` (`30-consensus.md` §9, M4).
    ///
    /// Total and antisymmetric for two different branches: the last rule compares head hashes, and
    /// epochs stand behind it.
    func outranks(_ other: BranchSummary) -> Bool {
        if primary.isAhead(of: other.primary) { return true }
        if other.primary.isAhead(of: primary) { return false }
        if let fork = history.newestCommon(with: other.history) {
            let mine = count(of: fork.tags)
            let theirs = other.count(of: fork.tags)
            if mine != theirs { return mine > theirs }
            let leads = holds(fork.epoch.proposer)
            if leads != other.holds(fork.epoch.proposer) { return leads }
            let written = commit &- min(commit, fork.index)
            let writtenThere = other.commit &- min(other.commit, fork.index)
            if written != writtenThere { return written > writtenThere }
        } else {
            // Founded apart, by members that came back and met nobody: the larger, then the busier.
            if members.count != other.members.count { return members.count > other.members.count }
            if commit != other.commit { return commit > other.commit }
        }
        if headHash != other.headHash { return headHash < other.headHash }
        return epoch < other.epoch
    }

    /// The views it tells, with its head.
    var history: Lineage { Lineage(views: lineage, head: head.index) }

    private func holds(_ tag: UInt64) -> Bool {
        members.contains { $0.process.tag == tag }
    }

    private func count(of tags: [UInt64]) -> Int {
        tags.reduce(0) { $0 + (holds($1) ? 1 : 0) }
    }
}

extension BranchSummary: WireValue {
    func encode(into writer: inout ByteWriter) {
        writer.put(epoch, head, headHash, commit, primary, committedPrimary, members, lineage)
    }

    init(reading reader: inout ByteReader) throws(WireError) {
        (epoch, head, headHash) = try (reader.take(), reader.take(), reader.take())
        commit = try reader.take()
        primary = try reader.take()
        committedPrimary = try reader.take()
        members = try Member.readList(&reader)
        lineage = try reader.take(atMost: ConsensusLimits.offeredLineage)
    }
}
