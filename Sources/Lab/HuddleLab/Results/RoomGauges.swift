/// Derives `room.components` and `room.members` from the views of the running nodes.
///
/// A view can be out of date. Where it contradicts what is known, a gauge has a range of values.
///
/// `room.members` is a range if a view lists a stopped node or lacks a working leader.
/// `room.components` is 0 to 1 if the running nodes are connected but none has a working leader.
/// Both describe who can talk to whom, so a side that is not primary counts like any other.
struct RoomGauges: Sendable {
    private(set) var samples: [Sample] = []
    private var running: Set<Int>
    private var views: [Int: ViewReport] = [:]
    /// The nodes that each active pause stops, and the directions that each active partition blocks.
    private var pauses: [Int: Int] = [:]
    private var cuts: [Int: Set<NodePair>] = [:]
    private var time: Double = 0

    init(nodeCount: Int) { running = Set(0..<nodeCount) }

    var hasRunningNode: Bool { !running.isEmpty }

    /// The nodes whose view names `leader`, and whose writes therefore stop when it fails.
    func followers(of leader: Int) -> Set<Int> {
        // A side that already refuses writes has nothing to fail over.
        Set(views.filter { $1.leader == leader && ($1.isOnWritingSide || !$1.isUsable) }.keys)
    }

    mutating func install(_ view: ViewReport, on node: Int, at time: Double) {
        guard running.contains(node) else { return }
        views[node] = view
        update(at: time)
    }

    mutating func begin(_ fault: Fault, index: Int, node: Int, nodeCount: Int) {
        switch fault.kind {
        case .partition, .link:
            cuts[index] = Set(fault.blocked(around: node, nodeCount: nodeCount))
        case .pause: pauses[index] = node
        case .kill, .leave, .powerCut:
            running.remove(node)
            views[node] = nil
            pauses = pauses.filter { $1 != node }
        case .heal, .restart, .diskFull, .syncError: break
        }
        // The planned time, so that a window that starts with the fault omits the state before it.
        update(at: fault.start)
    }

    mutating func end(_ fault: Fault, index: Int, node: Int) {
        (cuts[index], pauses[index]) = (nil, nil)
        if fault.kind.stopsNode { running.insert(node) }
        update(at: fault.end ?? time)
    }

    private mutating func update(at now: Double) {
        time = max(time, now)
        let observers: [Int] = views.keys.filter { !pauses.values.contains($0) }
        let sizes: [ClosedRange<Int>] = observers.compactMap { views[$0].map(size) }
        let smallest: ClosedRange<Int> =
            (sizes.map(\.lowerBound).min() ?? 0)...(sizes.map(\.upperBound).min() ?? 0)
        let latest: [Sample] = [("room.components", components), ("room.members", smallest)].map {
            name,
            range in
            Sample(
                time: time,
                metric: name,
                value: Double(range.lowerBound),
                limit: range.count > 1 ? Double(range.upperBound) : nil,
                weight: observers.count
            )
        }
        // A state that lasted no time is no evidence.
        samples.removeLast(samples.suffix(2).count { $0.time == time })
        for sample in latest {
            let previous: Sample? = samples.last { $0.metric == sample.metric }
            if previous?.values != sample.values || previous?.weight != sample.weight {
                samples.append(sample)
            }
        }
    }

    /// Returns the leader of a view that has formed, if that leader is running.
    private func workingLeader(of view: ViewReport) -> Int? {
        guard view.isUsable, let leader = view.leader, views[leader] != nil else { return nil }
        return leader
    }

    /// From the members that are known to be there, to those that the node counts.
    private func size(of view: ViewReport) -> ClosedRange<Int> {
        let counted: Int = view.members.count
        let alive: Int = Set(view.members).count { views[$0] != nil }
        // A view without a working leader is not whole.
        let whole: Int = view.members.count - (workingLeader(of: view) == nil ? 1 : 0)
        return max(min(counted, alive, whole), 0)...counted
    }

    /// One for each working leader, and one for each group of other nodes that can reach each other.
    private var components: ClosedRange<Int> {
        let leaders: Set<Int> = Set(views.values.compactMap(workingLeader))
        var others: Set<Int> = running.filter { views[$0].flatMap(workingLeader) == nil }
        var count: Int = leaders.count
        while let node = others.first {
            others.subtract(reachable(from: node))
            count += 1
        }
        // A single group without a leader is not split, but it is not a room either.
        return count == 1 && leaders.isEmpty ? 0...1 : count...count
    }

    private func reachable(from origin: Int) -> Set<Int> {
        let blocked: Set<NodePair> = cuts.values.reduce(into: []) { $0.formUnion($1) }
        var reached: Set<Int> = [origin]
        var frontier: [Int] = [origin]
        while let node = frontier.popLast() {
            for next in running.subtracting(reached)
            where !blocked.contains(NodePair(from: node, to: next))
                && !blocked.contains(NodePair(from: next, to: node))
            {
                reached.insert(next)
                frontier.append(next)
            }
        }
        return reached
    }
}
