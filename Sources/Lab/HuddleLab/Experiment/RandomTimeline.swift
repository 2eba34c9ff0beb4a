import HuddleConsole
import HuddleTesting
import MeshWire

/// The `faults` of an experiment file, which each seed turns into entries of the timeline.
struct RandomTimeline: Sendable {
    private static let countLimit: Int = 32
    /// The time that the workloads have before the first fault, in milliseconds.
    private static let lead: Int = 200

    private let faults: RandomFaults
    private let window: Duration
    private let names: [String]

    init(_ object: JSON5, nodes: NodeNames, duration: Double) throws(FileError) {
        let fields: Fields = try Fields(
            object,
            keys: ["kinds", "count", "quiet", "for", "targets", "shapes"]
        )
        var faults: RandomFaults = RandomFaults()
        if let list = fields["kinds"] {
            let known: [ScheduledFault.Kind] = ScheduledFault.Kind.all + ScheduledFault.Kind.ofDisks
            faults.kinds = []
            for item in try list.list(limit: Self.countLimit) {
                let name: String = try item.text().lowercased()
                guard let kind = known.first(where: { $0.description == name })
                else {
                    throw item.unknown(
                        "kind of random fault",
                        name,
                        among: known.map(\.description)
                    )
                }
                faults.kinds.append(kind)
            }
            guard !faults.kinds.isEmpty else {
                throw list.error("this list needs at least one kind")
            }
        }
        faults.count = try fields["count"]?.integer(in: 1...Self.countLimit) ?? faults.count
        let quiet: Double = try fields["quiet"]?.seconds() ?? min(duration / 3, 10)
        guard duration - quiet >= 1 else {
            throw (fields["quiet"] ?? object).error(
                "'duration' must exceed the quiet period by at least 1s, to leave time for faults"
            )
        }
        window = .milliseconds(Int((duration - quiet) * 1000) - Self.lead)
        if let place = fields["for"] {
            faults.aim.lengths = try Self.lengths(place, within: window)
        }
        if let place = fields["targets"] {
            faults.aim.targets = try Self.targets(place, among: nodes)
        }
        if faults.aim.targets == [FaultAim.leader], faults.kinds.contains(.link) {
            if let kinds = fields["kinds"] {
                throw kinds.error("a link fault cannot follow the leader; add a node to 'targets'")
            }
            faults.kinds.removeAll { $0 == .link }
        }
        if let place = fields["shapes"] {
            guard faults.kinds.contains(.partition) else {
                throw place.error("'shapes' needs the kind 'partition'")
            }
            faults.aim.shapes = try Self.shapes(place, nodeCount: nodes.all.count)
        }
        self.faults = faults
        names = nodes.all
    }

    /// Reads one time or a range of them, as milliseconds.
    private static func lengths(
        _ place: JSON5,
        within window: Duration
    ) throws(FileError) -> ClosedRange<Int> {
        if case .array = place.content {
            throw place.error(#"expected a time or a range, such as "2s..8s""#)
        }
        var bounds: [Int] = []
        for part in try place.text().split(separator: "..", omittingEmptySubsequences: false) {
            bounds.append(Int((try place.seconds(String(part)) * 1000).rounded()))
        }
        guard bounds.count <= 2, try !place.text().contains("..."), let shortest = bounds.first,
            let longest = bounds.last,
            10 <= shortest, shortest <= longest
        else {
            throw place.error(#"expected a time of at least 10ms, or a range such as "2s..8s""#)
        }
        guard longest <= Int(window.milliseconds) else {
            throw place.error(
                "only \(significant(window.milliseconds / 1000))s are left for faults; raise 'duration' or lower 'quiet'"
            )
        }
        return shortest...longest
    }

    private static func targets(_ place: JSON5, among nodes: NodeNames) throws(FileError) -> [Int] {
        var targets: Set<Int> = []
        for item in try place.list(limit: NodeNames.limit + 1) {
            let name: String = try item.text()
            targets.formUnion(
                name == "leader"
                    ? [FaultAim.leader] : try nodes.select(name, at: item, or: ["leader"])
            )
        }
        guard !targets.isEmpty else { throw place.error("this list selects no node") }
        return targets.sorted()
    }

    private static func shapes(_ place: JSON5, nodeCount: Int) throws(FileError) -> [FaultAim.Shape]
    {
        var shapes: [FaultAim.Shape] = []
        for item in try place.list(limit: countLimit) {
            let shape: FaultAim.Shape = try item.choice("shape of random partitions")
            guard shape != .bridge || nodeCount > 2 else {
                throw item.error("a bridge needs three nodes")
            }
            shapes.append(shape)
        }
        guard !shapes.isEmpty else { throw place.error("this list needs at least one shape") }
        return shapes
    }

    /// Returns the timeline entries of a seed.
    func entries(seed: UInt64) -> [JSON5] {
        faults.schedule(seed: seed, nodeCount: names.count, within: window).map(entry)
    }

    private func entry(_ fault: ScheduledFault) -> JSON5 {
        func time(_ duration: Duration) -> JSON5 { .string("\(Int(duration.milliseconds))ms") }
        let targets: [String] = fault.nodes.map { $0 == FaultAim.leader ? "leader" : names[$0] }
        let nodes: [JSON5] = targets.map(JSON5.string)
        let length: JSON5 = time(fault.length)
        var entry: JSON5 = .object([
            ("at", time(fault.start + .milliseconds(Self.lead))),
            ("fault", .string(fault.kind.description)),
        ])
        switch fault.kind {
        case .partition where fault.shape != .split || fault.nodes == [FaultAim.leader]:
            let oneway: String = fault.dropsOutgoing ? "\(targets[0])->*" : "*->\(targets[0])"
            entry["shape"] =
                switch fault.shape {
                case .split, .isolate: .string("isolate:\(targets[0])")
                case .bridge: .string("bridge:\(targets[0])")
                case .oneway: .string("oneway:\(oneway)")
                }
            entry["for"] = length
        case .partition:
            let others: [JSON5] = names.indices.filter { !fault.nodes.contains($0) }.map {
                .string(names[$0])
            }
            entry["groups"] = .array([.array(nodes), .array(others)])
            entry["for"] = length
        case .link:
            entry["between"] = .array([nodes[0], .string("*")])
            entry["for"] = length
            entry["loss"] = fault.lossPercent.map { .string("\($0)%") }
            entry["delay"] = fault.delay.map(time)
        default:
            entry["node"] = nodes.count == 1 ? nodes[0] : .array(nodes)
            entry[fault.kind == .kill || fault.kind == .powerCut ? "restart" : "for"] = length
        }
        return entry
    }
}
