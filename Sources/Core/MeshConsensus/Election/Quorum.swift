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

    /// Returns whether this process and those with these tags could form a primary view.
    static func isPossible(
        with others: [UInt64],
        or known: [ProcessID] = [],
        _ context: Context
    ) -> Bool {
        let tags: [UInt64] = [context.me.tag] + others
        return context.log.required.united(promisedBy: tags).areOutweighed(
            by: votes(of: tags, or: known, context)
        )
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
        let heard: [UInt64] = votes(of: [context.me.tag] + heard(context), context)
        let lacking: [UInt64] =
            context.log.required.first { !$0.isOutweighed(by: heard) }?.tags ?? view.voters
        return .suspended(have: lacking.count(where: heard.contains), need: lacking.count / 2 + 1)
    }

    /// Returns a process for each other voter of these configurations.
    static func voters(of required: [PrimaryConfiguration], _ context: Context) -> [ProcessID] {
        // Of the processes with one store, only a reachable one can be alive.
        let known: [ProcessID] =
            context.peers.all.filter(\.isReachable).map(\.process)
            + (context.view?.members ?? []).map(\.process) + context.peers.all.map(\.process)
        var voters: [ProcessID] = []
        for voter in required.flatMap(\.tags) where voter != context.me.voter {
            guard let process = known.first(where: { $0.voter == voter }) else { continue }
            if !voters.contains(process) { voters.append(process) }
        }
        return voters
    }
}
