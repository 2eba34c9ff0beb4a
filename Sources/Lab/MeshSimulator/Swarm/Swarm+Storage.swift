import MeshWire

extension Swarm {
    /// Slows disks down, fills them, and cuts the power of all nodes.
    static func storage(_ swarm: Swarm, _ seed: SeededGenerator) -> [PlannedFault] {
        var random: SeededGenerator = seed.stream("swarm.storage")
        var script: [PlannedFault] = []
        for time in swarm.has(.diskFaults) ? swarm.times(.seconds(3), &random) : [] {
            guard let node = swarm.disks.randomElement(using: &random) else { break }
            let end: Instant = time + random.duration(in: .milliseconds(50)...(.seconds(4)))
            let slow: Duration = .milliseconds(10 << (random.next() % 7))
            let (fault, repair): (FaultAction, FaultAction) =
                random.happens(0.4)
                ? (.diskFull(node, true), .diskFull(node, false))
                : (.diskLatency(node, slow), .diskLatency(node, .milliseconds(2)))
            script += [
                PlannedFault(time: time, action: fault), PlannedFault(time: end, action: repair),
            ]
        }
        for time in swarm.has(.powerCut) ? swarm.times(.seconds(7), &random) : [] {
            for node in 0..<swarm.nodes {
                let back: Instant = time + random.duration(in: .milliseconds(20)...(.seconds(3)))
                script.append(PlannedFault(time: time, action: .crash(node)))
                script.append(PlannedFault(time: back, action: .restart(node)))
            }
        }
        return script
    }

    /// Lets members remove others, though never the anchor.
    static func removals(_ swarm: Swarm, _ seed: SeededGenerator) -> [PlannedFault] {
        guard swarm.has(.removal) else { return [] }
        var random: SeededGenerator = seed.stream("swarm.removals")
        return swarm.times(.seconds(6), &random).compactMap { time in
            let node: Int = Int(random.next() % UInt64(swarm.nodes))
            let author: Int = Int(random.next() % UInt64(swarm.nodes))
            guard node != swarm.anchor, node != author else { return nil }
            return PlannedFault(time: time, action: .remove(node, by: author))
        }
    }
}
