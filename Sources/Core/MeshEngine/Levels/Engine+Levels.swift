import MeshConsensus
import MeshMessaging
import MeshSession
import MeshTransport
import MeshWire

// Raises the room's feature level, and takes a node that is too old for it out of the room.
extension Engine {
    /// Counts every permanent member of the roster, and the temporary ones in the view or in reach.
    package var levelStatus: LevelStatus? {
        guard let roster, let view else { return nil }
        let listed: [ProcessID] = view.members.map(\.process)
        // The connection of a node that crashed while leaving outlasts its membership.
        let connected: [NodeID] = links.map(\.process.nodeID).filter {
            roster.isOpen || roster.members.contains($0)
        }
        let nodes: Set<NodeID> = Set(roster.permanentMembers + listed.map(\.nodeID) + connected)
        return LevelStatus(
            level: levels.required,
            members: nodes.sorted().map { node in
                guard node != process.nodeID else {
                    return LevelStatus.Member(node: node, supported: configuration.features.level)
                }
                let present: Link? = link(node).flatMap { listed.contains($0.process) ? $0 : nil }
                return LevelStatus.Member(node: node, supported: present?.supportedLevel)
            }
        )
    }

    /// As leader, proposes the highest level that all members support.
    ///
    /// A node that is alone waits until a command `isWaiting` for it, so that an older guest can still join.
    mutating func raiseLevel(isWaiting: Bool = false, now: Instant) {
        guard configuration.features.level > observer.seen.level, membership.isMember,
            consensus?.role == .leader, consensus?.isUsable == true,
            let view, view.members.count > 1 || isWaiting,
            let roster, levels.isRosterShared(roster.digest, in: view),
            let next = levelStatus?.common,
            next > max(observer.seen.level, levels.proposed(in: view.epoch)),
            sequence(.raiseLevel(next, view: view.epoch), session: .zero, for: nil, now: now) == nil
        else { return }
        levels.didPropose(next, in: view.epoch)
    }

    /// Sends the leader what it needs to raise the level, because the periodic exchange takes a second for each member.
    mutating func supportNextLevel(now: Instant) {
        guard configuration.features.level > observer.seen.level, consensus?.role == .member,
            let view, let leader = view.leader, let roster,
            links.allSatisfy({ $0.supportedLevel > observer.seen.level }),
            levels.shouldReport(roster: roster.digest, in: view.epoch, now: now)
        else { return }
        endpoint.sendControl(machine: .rosterDigest, roster.digest.bytes, to: leader.nodeID)
    }

    /// Returns whether the room has the level that a type of command needs, or is about to get it.
    mutating func reachLevel(forCommandType type: UInt16, now: Instant) -> Bool {
        let needed: FeatureLevel = FeatureLevel(ofCommandType: type)
        guard needed > .base, needed > observer.seen.level else { return true }
        raiseLevel(isWaiting: true, now: now)
        return view.map { needed <= levels.proposed(in: $0.epoch) } == true
    }

    /// Acts on the level of the applied state, before anything that follows from it is sent or stored.
    ///
    /// Returns `false` if this node is too old for that state, and is therefore out of the room.
    mutating func adoptLevel(now: Instant) -> Bool {
        guard let level = inspectConsensus({ $0.machine.level }), level > levels.required else {
            return true
        }
        guard level <= configuration.features.level else {
            leftRoom(.outdated(needs: level), now: now)
            return false
        }
        require(level, now: now)
        // An older version must find the level in the record before it opens the database.
        if let record = membership.record { events.append(.roomRecord(completed(record))) }
        return true
    }

    mutating func require(_ level: FeatureLevel, now: Instant) {
        levels.required = level
        endpoint.require(level, now: now)
    }

    /// Gives up a room that a handshake has shown to be too new; the node stays on its roster.
    mutating func giveUpRoom(needing level: FeatureLevel, now: Instant) {
        switch membership {
        case .searching(let attempt):
            abandon(attempt, now: now)
            events.append(.joinFailed(attempt.request, .outdated(needs: level)))
            events.append(.roomPhase(.none))
        case .entering, .resuming, .member: leftRoom(.outdated(needs: level), now: now)
        case .none, .leaving: break
        }
    }
}
