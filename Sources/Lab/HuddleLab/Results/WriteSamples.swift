/// Derives the `state` samples from the records of a run.
struct WriteSamples {
    private struct Writer: Hashable {
        let workload: Int
        let node: Int
    }

    private(set) var samples: [Sample] = []

    init(_ records: [Record], of experiment: Experiment, history: RoomHistory) {
        guard experiment.workloads.contains(where: { $0.kind == .state }) else { return }
        // The time at which each write was acknowledged; `nil` if it failed.
        var outcomes: [Writer: [Int: Double?]] = [:]
        for record in records {
            guard case .wrote(let workload, let number, _, let isAcknowledged) = record.event else {
                continue
            }
            outcomes[Writer(workload: workload, node: record.node), default: [:]]
                .updateValue(isAcknowledged ? record.time : nil, forKey: number)
        }
        for (index, workload) in experiment.workloads.enumerated() where workload.kind == .state {
            for node in workload.senders {
                let own: [Int: Double?] = outcomes[Writer(workload: index, node: node)] ?? [:]
                addWrites(own, of: workload, by: node, history: history)
            }
        }
        addFinalState(records, at: experiment.duration)
    }

    /// Follows the schedule, because a write that never returns leaves no record.
    ///
    /// A refused write is never acknowledged, so its latency is unfinished. Leaving it out would let a
    /// bound on the latency pass while a side refuses every write.
    private mutating func addWrites(
        _ outcomes: [Int: Double?],
        of workload: Workload,
        by node: Int,
        history: RoomHistory
    ) {
        let slowest: Double =
            outcomes.compactMap { number, time in time.map { $0 - workload.dueTime(of: number) } }
            .max() ?? 0
        for number in 0..<(workload.count ?? 0) {
            let due: Double = workload.dueTime(of: number)
            func sample(_ metric: String, _ value: Double = 1) -> Sample {
                Sample(time: due, metric: metric, value: value, from: node, flow: workload.name)
            }
            if let time = outcomes[number] ?? nil {
                samples += [
                    sample("state.writes"), sample("state.acked"),
                    sample("state.latency", (time - due) * 1000),
                ]
            } else if let wait = history.wait(
                since: due,
                outside: history.outages[node] ?? [],
                slowest: slowest
            ) {
                samples += [
                    sample("state.writes"), sample("state.latency", wait * 1000).unfinished,
                ]
            } else if outcomes[number] != nil {
                samples.append(sample("state.writes"))
            }
        }
    }

    private mutating func addFinalState(_ records: [Record], at time: Double) {
        var acknowledged: [String: Int] = [:]
        var (lost, conflicts, digests): (Set<String>, Set<String>, Set<String>) = ([], [], [])
        var (replicas, keysRead): (Int, Int) = (0, 0)
        var survivors: [String: Int] = [:]
        var reverted: Set<String> = []
        for record in records {
            switch record.event {
            case .wrote(_, let number, let key, true):
                acknowledged[key] = max(number, acknowledged[key] ?? 0)
            case .survived(let key, let number): survivors[key] = max(number, survivors[key] ?? -1)
            case .reverted(let key): reverted.insert(key)
            case .state(let numbers, let listed, let digest):
                let missing: [String: Int] = acknowledged.filter { key, number in
                    max(numbers[key] ?? -1, survivors[key] ?? -1) < number
                }
                lost.formUnion(reverted.union(missing.keys).subtracting(listed))
                conflicts.formUnion(listed)
                digests.insert(digest)
                keysRead += acknowledged.count
                // A node outside the room has no replica.
                if !digest.isEmpty, !acknowledged.isEmpty { replicas += 1 }
            default: break
            }
        }
        let totals: [(metric: String, value: Int, weight: Int)] = [
            ("state.lost_writes", lost.count, keysRead),
            ("state.conflicts", conflicts.count, replicas),
            ("state.divergent", digests.count - 1, replicas > 1 ? replicas : 0),
        ]
        for (metric, value, weight) in totals where weight > 0 {
            samples.append(Sample(time: time, metric: metric, value: Double(value), weight: weight))
        }
    }
}
