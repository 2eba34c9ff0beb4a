import MeshWire

/// Weighs sets of processes against the configurations that a primary view must outweigh.
enum Quorum {
    /// Returns the voters that the processes with these tags stand for.
    static func votes(of tags: [UInt64], or known: [ProcessID] = [], _ context: Context) -> [UInt64]
    {
        tags.map { tag in
            let process: ProcessID? =
                context.peers[tag]?.process ?? context.view?.member(tag: tag)?.process
                ?? ([context.me] + known).first { $0.tag == tag }
            return process?.voter ?? tag
        }
    }

    /// Returns the tags of the processes that may have forgotten something, this one included.
    static func stale(_ context: Context) -> [UInt64] {
        (context.log.isStale ? [context.me.tag] : [])
            + context.peers.all.filter(\.isStale).map(\.process.tag)
    }

    /// Returns whether the processes with these tags are a quorum of every configuration.
    ///
    /// A stale process counts only if all voters of a configuration take part, because an absent one
    /// may be the last to hold a committed entry.
    static func isMet(
        _ required: [PrimaryConfiguration],
        by tags: [UInt64],
        stale: [UInt64],
        or known: [ProcessID],
        _ context: Context
    ) -> Bool {
        let all: [UInt64] = votes(of: tags, or: known, context)
        let trusted: [UInt64] = zip(tags, all).filter { !stale.contains($0.0) }.map(\.1)
        return required.allSatisfy {
            $0.isOutweighed(by: trusted) || $0.tags.allSatisfy(all.contains)
        }
    }

    /// Returns whether this process and those with these tags could form a primary view.
    static func isPossible(
        with others: [UInt64],
        or known: [ProcessID] = [],
        _ context: Context
    ) -> Bool {
        let tags: [UInt64] = [context.me.tag] + others
        let required: [PrimaryConfiguration] = context.log.required.united(promisedBy: tags)
        return isMet(required, by: tags, stale: stale(context), or: known, context)
    }

    /// Returns the tags of the peers that are not suspected.
    static func heard(_ context: Context) -> [UInt64] {
        let limit: Duration = context.detection.longest
        return context.peers.all.filter {
            context.hasRoute(to: $0.process) && context.now - $0.lastHeard < limit
        }.map(\.process.tag)
    }

    /// Returns the error that tells how many voters are heard, and how many are needed.
    static func shortage(_ context: Context) -> SubmitError {
        // Without a view the room's size is unknown, but one process is not enough.
        guard let view = context.view else { return .suspended(have: 1, need: 2) }
        let (tags, stale): ([UInt64], [UInt64]) = (
            [context.me.tag] + heard(context), stale(context)
        )
        let lacking: [UInt64] =
            context.log.required.first { !isMet([$0], by: tags, stale: stale, or: [], context) }?
            .tags ?? view.voters
        let have: Int = lacking.count(where: votes(of: tags, context).contains)
        let isStale: Bool = tags.contains(where: stale.contains) && have * 2 >= lacking.count
        let needed: Int = max(lacking.count / 2 + 1, isStale ? min(have + 1, lacking.count) : 0)
        return .suspended(have: have, need: needed)
    }
}
