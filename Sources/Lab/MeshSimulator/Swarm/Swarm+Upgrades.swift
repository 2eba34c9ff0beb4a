import MeshWire

extension Swarm {
    /// Upgrades the nodes one at a time, and downgrades some again, before or after the level has risen.
    ///
    /// In a quarter of the runs, one node is never upgraded.
    static func upgrades(_ swarm: Swarm, _ seed: SeededGenerator) -> [PlannedFault] {
        guard swarm.has(.upgrades) else { return [] }
        var random: SeededGenerator = seed.stream("swarm.rollingUpgrade")
        let order: [Int] = (0..<swarm.nodes).shuffled(using: &random)
        var steps: [FaultAction] = order.dropLast(random.happens(0.25) ? 1 : 0).map {
            .upgrade($0, true)
        }
        for _ in 0..<random.next() % 3 {
            let node: Int = random.pick(order)
            let place: Int = random.pick(Array(0...steps.count))
            steps.insert(.upgrade(node, false), at: place)
            steps.insert(.upgrade(node, true), at: random.pick(Array(place + 1...steps.count)))
        }
        let length: Duration = swarm.safety.upperBound - swarm.safety.lowerBound
        var time: Instant = swarm.safety.lowerBound
        var script: [PlannedFault] = []
        for case .upgrade(let node, let isOn) in steps {
            time += random.duration(in: .zero...(length / steps.count))
            script.append(PlannedFault(time: time, action: .upgrade(node, isOn)))
            let stop: FaultAction = random.happens(0.7) ? .leave(node) : .crash(node)
            script.append(PlannedFault(time: time, action: stop))
            time += random.duration(in: .milliseconds(50)...(.milliseconds(600)))
            script.append(PlannedFault(time: time, action: .restart(node)))
        }
        return script
    }
}
