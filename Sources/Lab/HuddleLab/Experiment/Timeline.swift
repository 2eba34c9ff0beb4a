import Foundation
import MeshWire

/// The faults of an experiment, in order of their start.
struct Timeline: Sendable {
    static let limit: Int = 1000
    private static let linkFaultLimit: Int = 100
    /// The keys that each kind takes besides `at`, `fault` and `id`.
    private static let ownKeys: KeyValuePairs<Fault.Kind, [String]> = [
        .kill: ["node", "restart"], .leave: ["node", "restart"], .powerCut: ["node", "restart"],
        .restart: ["node"], .pause: ["node", "for"], .partition: ["for", "shape", "groups"],
        .diskFull: ["node", "for"], .syncError: ["node", "for"],
        .link: ["for", "between", "from", "to"] + LinkSettings.keys,
    ]
    private static let allKeys: [String] = ownKeys.flatMap(\.value).reduce(into: []) {
        if !$0.contains($1) { $0.append($1) }
    }

    private(set) var faults: [Fault] = []
    /// The requested faults that do not fit into the run, which makes it invalid.
    private(set) var omissions: [FileError] = []

    init(_ list: JSON5?, nodes: NodeNames, duration: Double) throws(FileError) {
        var entries: [(fault: Fault, place: JSON5)] = []
        for item in try list?.list(limit: Self.limit) ?? [] {
            let group: [Fault] = try Self.read(item, nodes: nodes)
            let fault: Fault = group[0]
            guard fault.start <= duration else {
                throw item.error("this is after the end of the run")
            }
            guard fault.id == nil || !entries.contains(where: { $0.fault.id == fault.id }) else {
                throw item.error("two faults have the id '\(fault.id ?? "")'")
            }
            entries += group.map { ($0, item) }
            guard entries.count <= Self.limit,
                fault.kind != .link
                    || entries.count(where: { $0.fault.kind == .link }) <= Self.linkFaultLimit
            else {
                throw item.error(
                    "a timeline has at most \(Self.limit) faults, \(Self.linkFaultLimit) of them on links"
                )
            }
        }
        for (fault, place) in entries.sorted(by: { $0.fault.start < $1.fault.start }) {
            try add(fault, at: place)
        }
        for (fault, place) in entries where fault.kind == .pause || fault.kind == .link {
            guard min(fault.end ?? duration, duration) <= fault.start else { continue }
            omissions.append(
                place.error(
                    "a \(fault.kind == .link ? "link fault" : "pause") lasts no time within the run"
                )
            )
        }
    }

    /// Adds the outages of a churn workload, whose nodes take turns.
    mutating func addChurn(_ workload: Workload, _ fields: Fields) throws(FileError) {
        let place: JSON5 = try fields.require("every")
        let period: Double = try place.seconds()
        let down: Double = try fields["down"]?.seconds() ?? period / 2
        let kind: Fault.Kind = try fields["by"]?.choice("fault") ?? .kill
        guard kind == .kill || kind == .leave else {
            throw place.error("'by' must be kill or leave")
        }
        guard period >= 0.1,
            (workload.end - workload.start) / period + Double(faults.count) <= Double(Self.limit)
        else {
            throw place.error(
                "this gives more than \(Self.limit) faults, or more than ten a second"
            )
        }
        if workload.start + period >= workload.end - down {
            omissions.append(place.error("the churn stops no node; shorten 'every' or 'down'"))
        }
        for (turn, start) in stride(
            from: workload.start + period,
            to: workload.end - down,
            by: period
        ).enumerated() {
            let node: Int = workload.senders[turn % workload.senders.count]
            faults.append(Fault(kind: kind, start: start, end: start + down, node: node))
        }
        faults.sort { $0.start < $1.start }
    }

    /// Returns the time of `start`, `ID.start` or `ID.end`.
    func time(of event: String, at place: JSON5) throws(FileError) -> Double {
        var times: [String: Double] = ["start": 0]
        for fault in faults {
            guard let id = fault.id else { continue }
            (times["\(id).start"], times["\(id).end"]) = (fault.start, fault.end)
        }
        if let time = times[event] { return time }
        throw place.unknown("event", event, among: times.keys.sorted())
    }

    /// Appends a fault; `heal` and `restart` end earlier ones.
    private mutating func add(_ fault: Fault, at place: JSON5) throws(FileError) {
        let ended: [Int] = faults.indices.filter {
            let other: Fault = faults[$0]
            guard other.end ?? .infinity > fault.start else { return false }
            if fault.kind == .heal { return other.kind == .partition }
            return fault.kind == .restart && other.kind.stopsNode
                && other.node == fault.node
        }
        for index in ended { faults[index].end = fault.start }
        guard fault.kind != .heal || !ended.isEmpty else {
            throw place.error("there is no partition to heal at this time")
        }
        if fault.kind == .restart, ended.isEmpty {
            faults.append(
                Fault(kind: .kill, start: fault.start, end: fault.start, node: fault.node)
            )
        }
        faults.append(fault)
    }

    /// Returns one fault, or one for each node of a power cut.
    private static func read(_ item: JSON5, nodes: NodeNames) throws(FileError) -> [Fault] {
        let fields: Fields = try Fields(item, keys: ["at", "fault", "id"] + allKeys)
        var fault: Fault = try Fault(
            id: fields["id"]?.text(),
            kind: fields.require("fault").choice("fault"),
            start: fields.require("at").seconds()
        )
        let own: [String] = ownKeys.first { $0.key == fault.kind }?.value ?? []
        try fields.reject(allKeys.filter { !own.contains($0) }, for: "'\(fault.kind.rawValue)'")
        if fault.kind == .pause { _ = try fields.require("for") }
        let length: Double? = try (fields["for"] ?? fields["restart"])?.seconds()
        fault.end =
            [.heal, .restart].contains(fault.kind) ? fault.start : length.map { fault.start + $0 }
        if fault.kind == .partition {
            try readShape(fields, into: &fault, nodes: nodes)
        } else if fault.kind == .link {
            try readChange(fields, at: item, into: &fault, nodes: nodes)
        } else if fault.kind == .powerCut, (try? fields["node"]?.text()) != "leader" {
            return try nodes.select(fields["node"]).map {
                Fault(id: fault.id, kind: .powerCut, start: fault.start, end: fault.end, node: $0)
            }
        } else if fault.kind != .heal {
            let place: JSON5 = try fields.require("node")
            if try place.text() != "leader" {
                fault.node = try nodes.node(place.text(), at: place, or: ["leader"])
            }
        }
        return [fault]
    }

    private static func readChange(
        _ fields: Fields,
        at item: JSON5,
        into fault: inout Fault,
        nodes: NodeNames
    ) throws(FileError) {
        let pairs: [NodePair] = try nodes.pairs(of: fields, at: item)
        let members: [(key: String, value: JSON5)] = fields.members.filter {
            LinkSettings.keys.contains($0.key)
        }
        guard !members.isEmpty else {
            throw item.error("a link fault needs a condition, such as loss: \"30%\"")
        }
        fault.change = Fault.LinkChange(pairs: Set(pairs), members: members)
        if try fields["down"]?.flag() == true { fault.cuts = pairs }
    }

    private static func readShape(
        _ fields: Fields,
        into fault: inout Fault,
        nodes: NodeNames
    ) throws(FileError) {
        let all: [Int] = Array(nodes.all.indices)
        let place: JSON5 =
            if let groups = fields["groups"] { groups } else { try fields.require("shape") }
        if fields["groups"] != nil {
            try fields.reject(["shape"], for: "a partition with 'groups'")
            for item in try place.list(limit: NodeNames.limit) {
                let group: [Int] = try nodes.select(item)
                fault.cuts += NodePair.all(
                    from: group,
                    to: all.filter { !group.contains($0) },
                    both: true
                )
            }
        } else {
            let text: String = try place.text()
            let shape: String = text.prefix { $0 != ":" }.lowercased()
            let names: [String] = text.drop { $0 != ":" }.dropFirst().components(separatedBy: "->")
                .map { $0.trimmingCharacters(in: .whitespaces) }
            switch (shape, names.count) {
            case ("halves", 1): fault.cuts = NodePair.between(halvesOf: all)
            case ("ring", 1):
                fault.cuts = NodePair.all(from: all, to: all).filter {
                    ![1, all.count - 1].contains(abs($0.from - $0.to))
                }
            case ("isolate", 1):
                if names[0] != "leader" {
                    fault.node = try nodes.node(names[0], at: place, or: ["leader"])
                }
                return
            case ("bridge", 1) where names[0] == "leader" && all.count > 2:
                return fault.shape = .bridge
            case ("bridge", 1):
                let bridge: Int? =
                    names[0] == "leader" ? nil : try nodes.node(names[0], at: place, or: ["leader"])
                fault.cuts = Fault.Shape.bridge.cuts(around: bridge ?? 0, nodeCount: all.count)
            case ("oneway", 2) where Set(names) == ["leader", "*"]:
                return fault.shape = names[0] == "leader" ? .outgoing : .incoming
            case ("oneway", 2) where names.contains("leader"):
                throw place.error("with the leader, write oneway:leader->* or oneway:*->leader")
            case ("oneway", 2):
                fault.cuts = try NodePair.all(
                    from: nodes.select(names[0], at: place),
                    to: nodes.select(names[1], at: place)
                )
            default:
                let known: [String] = ["halves", "ring", "isolate", "bridge", "oneway"]
                if !known.contains(shape), place.hint(for: shape, among: known) != nil {
                    throw place.unknown("shape", shape, among: known)
                }
                throw place.unknown(
                    "shape",
                    text,
                    among: ["halves", "ring", "isolate:NODE", "bridge:NODE", "oneway:A->B"]
                )
            }
        }
        guard !fault.cuts.isEmpty else { throw place.error("this partition separates no nodes") }
    }
}
