import MeshWire

extension Swarm {
    /// Draws the nodes that start as servers; in a third of the runs, those are all with disks.
    static func servers(among disks: [Int], _ seed: SeededGenerator) -> [Int] {
        var random: SeededGenerator = seed.stream("swarm.firstServers")
        let share: Double = random.pick([0.3, 0.6, 1])
        return disks.filter { _ in random.happens(share) }
    }

    /// In half of the runs with servers, restarts nodes with the other role.
    static func roles(_ swarm: Swarm, _ seed: SeededGenerator) -> [PlannedFault] {
        var random: SeededGenerator = seed.stream("swarm.roles")
        guard swarm.has(.servers), random.happens(0.5) else { return [] }
        var servers: Set<Int> = Set(swarm.servers)
        return swarm.times(.seconds(4), &random).flatMap { time -> [PlannedFault] in
            let node: Int = random.pick(swarm.disks)
            let isServer: Bool = servers.insert(node).inserted
            if !isServer { servers.remove(node) }
            // A restart after the last fault is dropped, but the room needs its anchor.
            let latest: Instant = node == swarm.anchor ? swarm.safety.upperBound : .distantFuture
            return [PlannedFault(time: time, action: .server(node, isServer))]
                + restart(node, at: time, before: latest, &random)
        }
    }

    private static func restart(
        _ node: Int,
        at time: Instant,
        before latest: Instant,
        _ random: inout SeededGenerator
    ) -> [PlannedFault] {
        let stop: FaultAction = random.happens(0.6) ? .leave(node) : .crash(node)
        let pause: Duration = random.duration(in: .milliseconds(50)...(.seconds(2)))
        return [
            PlannedFault(time: time, action: stop),
            PlannedFault(time: min(time + pause, latest), action: .restart(node)),
        ]
    }
}
