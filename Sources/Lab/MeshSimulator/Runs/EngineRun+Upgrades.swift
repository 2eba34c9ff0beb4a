import MeshConsensus
import MeshEngine
package import MeshSession
import MeshWire

extension FeatureSet {
    /// A level that exists only in simulations; it logs an insertion into a set as a new kind of entry.
    package static let next: FeatureSet = FeatureSet(
        level: FeatureLevel(number: FeatureLevel.current.number + 1),
        renumbering: .insert
    )
}

// Nodes that support the next feature level, and those that are too old for it.
extension EngineRun {
    /// Submits the kind of entry that only the next level has.
    func useNextLevel(on index: Int) throws(Violation) {
        remark = "use the next level"
        let command: RoomCommand = .insert(key: "next", element: Self.bytes(takeNumber()))
        let request: UInt64 = takeRequest(index, .nextLevel)
        try perform(.submit(request, command, session: session, level: .majority), on: index)
    }

    /// Takes a node out of the room until its user upgrades it.
    func noteOutdated(_ life: Life) throws(Violation) {
        // Level 1 need not wait for an old node that is out of the room.
        let isOld: Bool = world.nodes[life.node].process?.features.level == .base
        if !isOld || !outcasts.contains(life.node) { try levels.checkRefusal(of: life) }
        leavers.insert(life.node)
        retries.remove(life.node)
        outdated.insert(life)
    }

    func upgradeIfOutdated(_ index: Int) throws(Violation) {
        guard outdated.remove(life(index)) != nil else { return }
        _ = cluster.apply(.upgrade(index, true))
        try restart(index)
    }

    /// Upgrades and stops every node that is too old for the room; the heal restarts them.
    func upgradeAllOutdated() {
        for node in world.nodes where levels.hasRisen {
            _ = cluster.apply(.upgrade(node.index, true))
            if node.process.map({ $0.features.level <= .current }) == true { crash(node.index) }
        }
    }

    /// Checks that the level rises in a healed room whose members are all present and upgraded.
    func awaitNextLevel() throws(Violation) {
        let members: [EngineProcess] = core().compactMap { world.nodes[$0.life.node].process }
        let present: [NodeID] = members.map(\.process.nodeID)
        let isDue: Bool = members.allSatisfy {
            $0.features.level > .current
                && $0.roster?.permanentMembers.allSatisfy(present.contains) == true
        }
        guard isDue, members.count > 1 else { return }
        let limit: Instant = world.time + .seconds(10)
        while members.contains(where: { $0.room.map { $0.level <= .current } == true }) {
            guard world.time < limit else {
                throw Violation("the feature level rises once all support it", diagnosis)
            }
            try advance(to: world.time + .milliseconds(250))
        }
    }
}
