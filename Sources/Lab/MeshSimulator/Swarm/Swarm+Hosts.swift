import MeshWire

extension Swarm {
    /// Gives hosts second addresses, and stateful firewalls for some time.
    static func hosts(_ swarm: Swarm, _ seed: SeededGenerator) -> [PlannedFault] {
        var random: SeededGenerator = seed.stream("swarm.hosts")
        var script: [PlannedFault] = []
        for node in 0..<swarm.nodes {
            let length: Duration = swarm.safety.upperBound - swarm.safety.lowerBound
            let time: Instant = swarm.safety.lowerBound + random.duration(in: .zero...(length / 2))
            if swarm.has(.multihoming), random.happens(0.6) {
                script.append(PlannedFault(time: time, action: .multihome(node)))
            }
            if swarm.has(.firewall), random.happens(0.5) {
                let end: Instant = time + random.duration(in: .seconds(1)...(.seconds(20)))
                script.append(PlannedFault(time: time, action: .firewall(node, true)))
                script.append(PlannedFault(time: end, action: .firewall(node, false)))
            }
        }
        return script
    }
}
