import MeshConsensus
import MeshMessaging
import MeshTransport
package import MeshWire

// Connects ``InterestRouter`` to the links, and shows publishers what it knows.
extension Engine {
    /// A turn that is this late shows that the process was suspended.
    private static var stallLimit: Duration { .milliseconds(500) }

    /// Returns whether a process may read a channel; `false` only if it is certain that it does not.
    package func mayRead(_ channel: Interest, at process: ProcessID, now: Instant) -> Bool {
        hasStalled(now: now) || interests.peers.current(of: process)?.covers(channel) != false
            // A distant member can delay the new view for longer than a subscriber waits for this node.
            || runtime?.consensus.isChangingView == true
            || hearsNobody(now: now)
    }

    /// Returns whether the whole view is silent.
    ///
    /// On a slow link, a node that is cut off takes longer to suspect the others than a subscriber waits for it.
    private func hearsNobody(now: Instant) -> Bool {
        func isHeard(_ member: ProcessID) -> Bool {
            endpoint.lastHeard(of: member.nodeID) ?? .distantPast > now - InterestRouter.leastMargin
        }
        // The leader comes first, because a follower rarely hears anybody else.
        guard let view, view.leader.map(isHeard) != true else { return false }
        return !view.members.contains { isHeard($0.process) }
    }

    /// Returns whether ``InterestCommand/refresh(_:)`` would ask anybody.
    package func isInterestRefreshDue(now: Instant) -> Bool {
        interests.isRefreshDue(links: links, now: now)
    }

    /// The interests of this node and of the peers that have confirmed theirs.
    package var knownInterests: [(node: NodeID, interests: [Interest])] {
        [(process.nodeID, interests.own.all)]
            + links.compactMap { link in
                interests.peers.current(of: link.process).map {
                    (link.process.nodeID, Array($0.all))
                }
            }
    }

    mutating func perform(interest command: InterestCommand, now: Instant) {
        interests.handle(
            command,
            links: links,
            roundTrip: messaging.roundTrip,
            endpoint: &endpoint,
            now: now
        )
        advanceInterests(now: now)
    }

    mutating func advanceInterests(now: Instant) {
        // What the members read may change unseen, even if the silence ends before the view does.
        if hearsNobody(now: now) { interests.didStall() }
        interests.advance(endpoint: &endpoint, now: now, into: events)
    }

    @inline(__always)
    func hasStalled(now: Instant) -> Bool {
        lastDeadline ?? .distantFuture < now - Self.stallLimit
    }
}
