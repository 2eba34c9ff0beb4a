import MeshConsensus
import MeshFaults
import MeshWire

extension Swarm {
    /// Draws limits so small that a run reaches them; each stays at its default in some runs.
    static func retention(_ seed: SeededGenerator) -> RetentionLimits {
        var random: SeededGenerator = seed.stream("swarm.retention")
        var limits: RetentionLimits = .standard
        limits.views = random.pick([6, 12, 24, limits.views])
        limits.offeredViews = min(limits.views, random.pick([2, 3, 6, 12]))
        limits.absences = random.pick([1, limits.absences, limits.absences, limits.absences])
        limits.checkpoints = random.pick([1, 2, 3, limits.checkpoints])
        limits.lostProcesses = random.pick([2, 4, limits.lostProcesses])
        limits.tombstones = random.pick([4, 16, limits.tombstones])
        limits.mergedCommands = random.pick([4, limits.mergedCommands, limits.mergedCommands])
        for (path, small) in rareLimits where random.happens(0.3) {
            limits[keyPath: path] = random.pick(small)
        }
        var parts: SeededGenerator = seed.stream("swarm.parts")
        guard parts.happens(0.8) else { return limits }
        limits.pageBytes = parts.pick([130, 300, 1000])
        limits.requestedPages = parts.pick([4, 16, limits.requestedPages])
        limits.storedPageBytes = parts.pick([1, 100, 1000])
        limits.snapshotSpacing = parts.pick([1, 4000, limits.snapshotSpacing])
        limits.mergeStepKeys = parts.pick([1, 4, limits.mergeStepKeys])
        limits.patchBytes = parts.pick([1, 200, limits.patchBytes])
        limits.bulkBytes = parts.pick([1, 1000, limits.bulkBytes])
        return limits
    }

    /// The limits that fewer runs lower, each with its small values.
    private static var rareLimits: [(WritableKeyPath<RetentionLimits, Int>, [Int])] {
        [
            (\.absentOrigins, [1, 2]), (\.absentMembers, [1, 2]),
            (\.kicked, [1]), (\.logEntries, [1, 3]), (\.recentEntries, [1, 4, 16]),
            (\.certificates, [10, 14]), (\.departures, [1, 2]), (\.temporaryKeys, [1]),
            (\.departedSenders, [1, 2]), (\.droppedParticipants, [1, 2]),
        ]
    }

    /// Keeps one node away for most of the run, while it and another one restart again and again.
    ///
    /// The node is cut off, and may also be switched off or leave the room; it then starts before
    /// its network is back.
    static func absences(_ swarm: Swarm, _ seed: SeededGenerator) -> [PlannedFault] {
        var random: SeededGenerator = seed.stream("swarm.absences")
        let others: [Int] = (0..<swarm.nodes).filter { $0 != swarm.anchor }.shuffled(using: &random)
        guard swarm.has(.absence), let absent = others.first else { return [] }
        let length: Duration = swarm.safety.upperBound - swarm.safety.lowerBound
        let start: Instant = swarm.safety.lowerBound + random.duration(in: .zero...(length / 4))
        let end: Instant = swarm.safety.upperBound - random.duration(in: .zero...(length / 4))
        var script: [PlannedFault] = [
            PlannedFault(time: start, action: .partition(.isolating(absent))),
            PlannedFault(time: end, action: .heal),
        ]
        func plan(_ time: Instant, _ action: FaultAction) {
            script.append(PlannedFault(time: time, action: action))
        }
        if random.happens(0.6) {
            let off: Instant = start + random.duration(in: .zero...(.seconds(2)))
            plan(off, random.happens(0.5) ? .crash(absent) : .leave(absent))
            plan(max(off, end - random.duration(in: .zero...(.seconds(4)))), .restart(absent))
        }
        guard others.count > 1 else { return script }
        var time: Instant = start + .seconds(1)
        while time < end {
            plan(time, random.happens(0.5) ? .crash(others[1]) : .leave(others[1]))
            time += random.duration(in: .milliseconds(100)...(.milliseconds(500)))
            plan(time, .restart(others[1]))
            time += random.duration(in: .milliseconds(300)...(.milliseconds(900)))
        }
        return script
    }

    /// Takes one node out of the room again and again, and invites it back.
    ///
    /// It quits or is removed, while it is online, cut off or switched off.
    static func returns(_ swarm: Swarm, _ seed: SeededGenerator) -> [PlannedFault] {
        var random: SeededGenerator = seed.stream("swarm.comebacks")
        let others: [Int] = (0..<swarm.nodes).filter { $0 != swarm.anchor }
        guard swarm.has(.returns), let node = others.randomElement(using: &random) else {
            return []
        }
        if others.count > 1, seed.mixed("swarm.missedReturns") < 40 {
            return missedReturns(swarm, seed)
        }
        let hosts: [Int] = (0..<swarm.nodes).filter { $0 != node }
        var script: [PlannedFault] = []
        var time: Instant = swarm.safety.lowerBound
        while time < swarm.safety.upperBound {
            let removal: FaultAction = .remove(node, by: random.pick(hosts))
            let cut: FaultAction = .partition(.isolating(node))
            let steps: [FaultAction] = random.pick([
                [removal], [.quit(node)], [cut, .quit(node), .heal], [cut, removal, .heal],
                [.crash(node), removal, .restart(node)],
            ])
            for action in steps + [.invite(node, by: random.pick(hosts))] {
                time += random.duration(in: .milliseconds(100)...(.milliseconds(2500)))
                script.append(PlannedFault(time: time, action: action))
            }
        }
        return script
    }

    /// Lets a node leave and return unseen by most members, which then act on their outdated roster.
    private static func missedReturns(_ swarm: Swarm, _ seed: SeededGenerator) -> [PlannedFault] {
        var random: SeededGenerator = seed.stream("swarm.missedSteps")
        let others: [Int] = (0..<swarm.nodes).filter { $0 != swarm.anchor }.shuffled(using: &random)
        let (node, host, anchor): (Int, Int, Int) = (others[0], others[1], swarm.anchor)
        let cut: FaultAction = .partition(Partition(groups: [[node, host]]))
        var steps: [FaultAction] = random.pick([
            // An inviter has missed the last departure.
            [
                cut, .quit(node), .invite(node, by: host), .quit(node),
                .partition(.isolating(host)), .invite(node, by: anchor), .heal,
            ],
            // The only witness of a return leaves.
            [.quit(node), cut, .invite(node, by: host), .quit(host), .heal],
            // A member removes a key without knowing of its return.
            [cut, .quit(node), .invite(node, by: host), .remove(node, by: anchor), .heal],
        ])
        if seed.mixed("swarm.removedInviter") < 25 {
            // The inviter is removed by a member that knows nothing of the invitation.
            steps = [
                .remove(node, by: host), cut, .invite(node, by: host), .remove(host, by: anchor),
                .heal,
            ]
        }
        var time: Instant = swarm.safety.lowerBound
        return steps.map { action in
            time += random.duration(in: .milliseconds(500)...(.milliseconds(2000)))
            return PlannedFault(time: time, action: action)
        }
    }
}
