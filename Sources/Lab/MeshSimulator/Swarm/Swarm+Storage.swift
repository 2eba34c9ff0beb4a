import MeshFaults
import MeshWire

extension Swarm {
    /// The durations of a write that stalls, but does not count as hung.
    private static let stalls: ClosedRange<Duration> = .milliseconds(700)...(.milliseconds(4900))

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

    /// Lets one disk stall or hang, and one lose synced writes; two such losses could take all copies of a write.
    static func damage(_ swarm: Swarm, _ seed: SeededGenerator) -> [PlannedFault] {
        var random: SeededGenerator = seed.stream("swarm.damage")
        var script: [PlannedFault] = []
        // The last long write ends before the faults do.
        let hang: Duration = .seconds(7)
        if swarm.has(.hungDisk), let node = swarm.disks.randomElement(using: &random),
            let time = swarm.times(.seconds(2), &random).first,
            time + hang + .seconds(1) < swarm.safety.upperBound
        {
            var (write, period): (Duration, Duration) = (hang, .seconds(1))
            if seed.mixed("swarm.stall") < 50 {
                write = random.duration(in: stalls)
                period = random.duration(in: period...(period + hang - write))
            }
            script.append(PlannedFault(time: time, action: .diskLatency(node, write)))
            script.append(
                PlannedFault(time: time + period, action: .diskLatency(node, .milliseconds(2)))
            )
            // A process that starts alone has few timers, and no messages, that could reveal the hang.
            if node != swarm.anchor, seed.mixed("swarm.hungStart") < 40 {
                script += [
                    PlannedFault(time: time, action: .partition(.isolating(node))),
                    PlannedFault(time: time + .milliseconds(500), action: .restart(node)),
                    PlannedFault(time: time + hang, action: .heal),
                ]
            }
        }
        guard swarm.has(.rollback),
            let node = swarm.disks.filter({ $0 != swarm.anchor }).randomElement(using: &random)
        else { return script }
        for time in swarm.times(.seconds(3), &random) {
            script.append(
                PlannedFault(time: time, action: .rollback(node, writes: 1 << (random.next() % 7)))
            )
            script.append(
                PlannedFault(
                    time: time + random.duration(in: .milliseconds(1)...(.seconds(1))),
                    action: .restart(node)
                )
            )
        }
        return script
    }

    /// Crashes all nodes shortly before the heal, and restarts only the anchor, on a stalled disk.
    static func lastSurvivor(_ swarm: Swarm, _ seed: SeededGenerator) -> [PlannedFault] {
        guard swarm.hasLastSurvivor else { return [] }
        var random: SeededGenerator = seed.stream("swarm.lastSurvivor.stall")
        let write: Duration = random.duration(in: stalls)
        let time: Instant = swarm.safety.upperBound - write - .seconds(1)
        return (0..<swarm.nodes).map { PlannedFault(time: time, action: .crash($0)) } + [
            PlannedFault(time: time, action: .diskLatency(swarm.anchor, write)),
            PlannedFault(time: time + .milliseconds(1), action: .restart(swarm.anchor)),
            PlannedFault(time: time + write, action: .diskLatency(swarm.anchor, .milliseconds(2))),
        ]
    }

    /// Lets hosts report closed ports, and in half of the runs lets somebody on the path forge such reports.
    static func errors(_ swarm: Swarm, _ seed: SeededGenerator) -> [PlannedFault] {
        let percent: Int = seed.mixed("swarm.forged") < 50 ? 0 : 2
        return swarm.has(.icmp)
            ? [PlannedFault(time: swarm.safety.lowerBound, action: .icmp(forgedPercent: percent))]
            : []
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
