import Huddle
import HuddleConsole

/// The nodes of an experiment, and the groups that select several of them.
struct NodeNames: Sendable {
    static let limit: Int = 32

    private(set) var all: [String] = []
    private var groups: [String: [Int]] = [:]

    init(_ list: JSON5) throws(FileError) {
        if case .word = list.content {
            all = try (1...list.integer(in: 2...Self.limit)).map { "n\($0)" }
        } else {
            for item in try list.list(limit: Self.limit) { try add(item) }
        }
        guard all.count > 1 else { throw list.error("an experiment needs at least two nodes") }
        groups["*"] = Array(all.indices)
    }

    /// The first name that a resolver would refuse, or take for another host.
    var invalidHostName: String? {
        var seen: Set<String> = ["localhost"]
        return all.first {
            $0.wholeMatch(of: /[A-Za-z]([A-Za-z0-9-]*[A-Za-z0-9])?/) == nil
                || !seen.insert($0.lowercased()).inserted
        }
    }

    /// Returns the nodes that a name, a group, `*` or a list of these selects; `nil` selects all.
    func select(_ selector: JSON5?) throws(FileError) -> [Int] {
        guard let selector else { return Array(all.indices) }
        var selected: Set<Int> = []
        for item in try selector.list(limit: Self.limit) {
            selected.formUnion(try select(item.text(), at: item))
        }
        guard !selected.isEmpty else { throw selector.error("this list selects no node") }
        return selected.sorted()
    }

    /// Returns the nodes that one name, group or `*` selects.
    func select(
        _ name: String,
        at place: JSON5,
        or alternatives: [String] = []
    ) throws(FileError) -> [Int] {
        if !all.contains(name), let group = groups[name] { return group }
        return [try node(name, at: place, or: groups.keys.sorted() + alternatives)]
    }

    /// Returns the node with this name; `alternatives` are the other words that may stand here.
    func node(
        _ name: String,
        at place: JSON5,
        or alternatives: [String] = []
    ) throws(FileError) -> Int {
        if let index = all.firstIndex(of: name) { return index }
        throw place.unknown("node", name, among: all + alternatives)
    }

    /// Returns the directions that `between`, or `from` and `to`, select.
    func pairs(of fields: Fields, at place: JSON5) throws(FileError) -> [NodePair] {
        let pairs: [NodePair]
        if let between = fields["between"] {
            try fields.reject(["from", "to"], for: "a link with 'between'")
            let ends: [JSON5] = try between.list(limit: 2)
            guard ends.count == 2 else {
                throw between.error("expected two ends, as in [\"a\", \"*\"]")
            }
            pairs = try NodePair.all(
                from: select(ends[0]),
                to: select(ends[1]),
                both: true
            )
        } else {
            pairs = try NodePair.all(
                from: select(fields["from"]),
                to: select(fields["to"])
            )
        }
        guard !pairs.isEmpty else { throw place.error("a link needs two different nodes") }
        return pairs
    }

    private mutating func add(_ item: JSON5) throws(FileError) {
        var fields: Fields?
        if case .object = item.content {
            fields = try Fields(item, keys: ["name", "count", "groups"])
        }
        let place: JSON5 = try fields?.require("name") ?? item
        let name: String = try place.text()
        guard (1...60).contains(name.utf8.count), name == name.printable, name != "*",
            name != "leader"
        else {
            throw place.error(
                "a name has 1 to 60 bytes, no control characters, and is not '*' or 'leader'"
            )
        }
        let count: Int? = try fields?["count"]?.integer(in: 1...Self.limit)
        for member in count.map({ (1...$0).map { "\(name)\($0)" } }) ?? [name] {
            guard !all.contains(member) else {
                throw place.error("two nodes are named '\(member)'")
            }
            guard all.count < Self.limit else {
                throw item.error("an experiment has at most \(Self.limit) nodes")
            }
            for group in try fields?["groups"]?.list(limit: Self.limit) ?? [] {
                groups[try group.text(), default: []].append(all.count)
            }
            if count != nil { groups[name, default: []].append(all.count) }
            all.append(member)
        }
    }
}

/// One direction between two nodes.
struct NodePair: Hashable, Codable, Sendable {
    let from: Int
    let to: Int

    var reversed: NodePair { NodePair(from: to, to: from) }

    /// Both directions between the first half of some nodes and the second.
    static func between(halvesOf nodes: [Int]) -> [NodePair] {
        let middle: Int = (nodes.count + 1) / 2
        return all(from: Array(nodes[..<middle]), to: Array(nodes[middle...]), both: true)
    }

    static func all(from senders: [Int], to receivers: [Int], both: Bool = false) -> [NodePair] {
        senders.flatMap { from in
            receivers.filter { $0 != from }.map { NodePair(from: from, to: $0) }
        }
            + (both ? all(from: receivers, to: senders) : [])
    }
}
