import MeshWire

// A durable process promises and acknowledges only what is on its disk. While its disk fails, it
// stays silent, so the others go on as if it had crashed.
extension ConsensusCore {
    var isHalted: Bool { writer?.retryAt != nil }
    var isPromiseStored: Bool { writer?.storedPromise ?? promised == promised }
    var storedHead: UInt64 { writer?.storedHead(of: log) ?? log.head }

    /// Whether the view's entry is on disk, with the merge entry that may follow it.
    var isViewStored: Bool {
        guard let start = view?.start.index, writer != nil else { return true }
        if case .merge? = log[start + 1]?.body { return storedHead > start }
        return storedHead >= start
    }

    /// Returns the names that quorums know these processes by.
    func votes(of tags: [UInt64]) -> [UInt64] {
        let outside: [ProcessID] = [me] + (attempt?.outside ?? []) + (leading?.outside ?? [])
        return tags.map { tag in
            let process: ProcessID? =
                links[tag]?.process ?? view?.member(tag: tag)?.process
                ?? outside.first { $0.tag == tag }
            return process?.voter ?? tag
        }
    }

    mutating func requestWrite() {
        guard let genesis, var writer = writer.take() else { return }
        let header: StorageHeader = StorageHeader(
            incarnation: me.incarnation,
            policy: policy,
            genesis: genesis,
            promised: promised,
            commit: commit,
            headHash: log.headHash,
            pendingBranch: pendingBranch?.branch
        )
        let write: StorageWrite? = writer.nextWrite(
            header,
            log: log,
            isViewCommitted: isViewCommitted,
            replicas: { checkpoints + [replica] },
            digest: digest,
            now: now
        )
        self.writer = writer
        if let write { output.writes.append(write) }
    }

    mutating func finishWrite(_ id: UInt64, isStored: Bool, now time: Instant) {
        enter(time)
        let wasHalted: Bool = isHalted
        guard role != .left, writer?.finish(id, isStored: isStored, now: time) == true else {
            return
        }
        guard isStored else {
            for read in client.reads { output.events.append(.readRefused(read.ticket, .noStore)) }
            return failPending(.noStore)
        }
        if wasHalted { notePause(now) }
        if exchange(&isReplyOwed, with: false), let proposer = links[promised.proposer]?.process {
            if isActive { sendInstalled(to: proposer) } else { sendPromise(to: proposer) }
        }
        isAcknowledgmentDue = isAcknowledgmentDue || isMember
        updateCommit()
    }
}
