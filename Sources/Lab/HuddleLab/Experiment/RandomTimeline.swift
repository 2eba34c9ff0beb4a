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
        let fields: Fields = try Fields(object, keys: ["kinds", "count", "quiet"])
        var faults: RandomFaults = RandomFaults()
        if let list = fields["kinds"] {
            faults.kinds = []
            for item in try list.list(limit: Self.countLimit) {
                let name: String = try item.text().lowercased()
                guard let kind = ScheduledFault.Kind.all.first(where: { $0.description == name })
                else {
                    throw item.unknown(
                        "kind of random fault",
                        name,
                        among: ScheduledFault.Kind.all.map(\.description)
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
        (self.faults, names) = (faults, nodes.all)
        window = .milliseconds(Int((duration - quiet) * 1000) - Self.lead)
    }

    /// Returns the timeline entries of a seed.
    func entries(seed: UInt64) -> [JSON5] {
        faults.schedule(seed: seed, nodeCount: names.count, within: window).map(entry)
    }

    private func entry(_ fault: ScheduledFault) -> JSON5 {
        func time(_ duration: Duration) -> JSON5 { .string("\(Int(duration.milliseconds))ms") }
        let nodes: [JSON5] = fault.nodes.map { .string(names[$0]) }
        let length: JSON5 = time(fault.length)
        var entry: JSON5 = .object([
            ("at", time(fault.start + .milliseconds(Self.lead))),
            ("fault", .string(fault.kind.description)),
        ])
        switch fault.kind {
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
            entry[fault.kind == .pause ? "for" : "restart"] = length
        }
        return entry
    }
}
