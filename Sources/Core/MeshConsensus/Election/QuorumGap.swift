import MeshWire

/// The voters that a side lacks in order to be the primary one.
package struct QuorumGap: Hashable, Sendable {
    /// Any ``count`` of these are enough.
    package let voters: [UInt64]
    package let count: Int
    package let areServers: Bool

    /// Returns `nil` if the processes that are heard are a quorum of every required configuration.
    init?(_ context: Context) {
        // A peer that the view has dropped must have sent something since. The failure detector is more
        // lenient: it forgives all silence after a pause, and its timeout outlasts a closed port's report.
        let since: Instant = max(context.log.viewSince, context.now - context.detection.longest)
        let peers: [UInt64] = Quorum.heard(context).filter { tag in
            context.view?.member(tag: tag) != nil || context.peers[tag]?.lastPacket ?? since > since
        }
        let tags: [UInt64] = [context.me.tag] + peers
        let stale: [UInt64] = Quorum.stale(context)
        // The newest names those that ran last; a node that has left still requires its own view too.
        let unmet: PrimaryConfiguration? = context.log.required.last {
            !Quorum.isMet([$0], by: tags, stale: stale, or: [], context)
        }
        guard let unmet else { return nil }
        let heard: [UInt64] = Quorum.votes(of: tags, context)
        let trusted: [UInt64] = Quorum.votes(of: tags.filter { !stale.contains($0) }, context)
        let missing: [UInt64] = unmet.tags.filter { !heard.contains($0) }
        // Fewer may do with the first in rank. But if only it were named, its loss would seem to call for
        // an adoption, although the others could still go on with every write.
        count =
            missing.indices.map { $0 + 1 }.first {
                unmet.isOutweighed(by: trusted + missing.suffix($0))
            } ?? missing.count
        voters = missing
        areServers = unmet.hasServers
    }
}
