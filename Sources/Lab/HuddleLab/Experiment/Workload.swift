import MeshFaults
import MeshWire

/// Traffic that some nodes generate during a run; times are in seconds since its start.
struct Workload: Codable, Sendable {
    enum Kind: String, CaseIterable, Codable {
        case echo, stream, bulk, state, churn, program, server
    }
    enum Lane: String, CaseIterable, Codable { case reliable, fast, tcp }

    static let keys: [String] =
        ["kind", "from", "at", "for", "name"]
        + specificKeys.flatMap(\.value)
        .reduce(into: []) { if !$0.contains($1) { $0.append($1) } }
    static let bulkMessageBytes: Int = 16_000
    private static let specificKeys: KeyValuePairs<Kind, [String]> = [
        .echo: ["to", "rate", "size", "lane", "congestion"],
        .stream: ["to", "rate", "size", "lane", "congestion"],
        .bulk: ["to", "bytes", "lane", "congestion"], .state: ["rate", "size", "keys"],
        .churn: ["every", "down", "by"], .program: ["command", "grace", "ready"],
        .server: ["command", "ready"],
    ]

    let kind: Kind
    /// The name of its samples' flow.
    var name: String
    var senders: [Int] = [0]
    var receivers: [Int]
    var start: Double = 0
    var end: Double
    var lane: Lane = .reliable
    /// The kernel's name of TCP's congestion control; by default, the system's.
    var congestion: String?
    /// Messages or writes per second.
    var rate: Double = 10
    var size: Int = 64
    /// The size of a bulk transfer; without it, the transfer lasts until `end`.
    var bytes: Int?
    var keyCount: Int = 4

    init(_ kind: Kind, nodeCount: Int, duration: Double) {
        (self.kind, receivers, end) = (kind, Array(0..<nodeCount), duration)
        name = kind.rawValue
    }

    init(_ fields: Fields, nodes: NodeNames, duration: Double) throws(FileError) {
        try self.init(
            fields.require("kind").choice("workload"),
            nodeCount: nodes.all.count,
            duration: duration
        )
        let own: [String] = Self.specificKeys.first { $0.key == kind }?.value ?? []
        try fields.reject(
            Self.keys.dropFirst(5).filter { !own.contains($0) },
            for: "a \(kind) workload"
        )
        if [.state, .churn, .program, .server].contains(kind) { senders = receivers }
        if let from = fields["from"] { senders = try nodes.select(from) }
        if let to = fields["to"] {
            receivers = try nodes.select(to)
            guard !pairs.isEmpty else { throw to.error("'to' selects no node but the sender") }
        }
        if let at = fields["at"] {
            start = try at.seconds()
            guard start < duration else { throw at.error("this is not before the end of the run") }
        }
        if let length = try fields["for"]?.seconds() { end = min(start + length, duration) }
        try readLane(fields)
        keyCount = try fields["keys"]?.integer(in: 1...8) ?? keyCount
        try readAmounts(fields)
    }

    var pairs: [NodePair] { NodePair.all(from: senders, to: receivers) }

    /// The number of messages or writes of one sender, unless the link decides it.
    var count: Int? {
        guard kind == .bulk else { return Int(((end - start) * rate).rounded(.up)) }
        return bytes.map { ($0 + Self.bulkMessageBytes - 1) / Self.bulkMessageBytes }
    }

    /// The metric for the time that one message takes.
    var timeMetric: String? {
        switch kind {
        case .echo: "\(lane.rawValue).rtt"
        case .stream: lane == .fast ? "fast.age" : "\(lane.rawValue).latency"
        case .bulk, .state, .churn, .program, .server: nil
        }
    }

    func dueTime(of number: Int) -> Double { kind == .bulk ? start : start + Double(number) / rate }

    func size(of number: Int) -> Int {
        guard kind == .bulk else { return size }
        let rest: Int = min((bytes ?? .max) - number * Self.bulkMessageBytes, Self.bulkMessageBytes)
        // A byte stream needs room for the message's number.
        return lane == .tcp ? max(rest, 4) : rest
    }

    private mutating func readLane(_ fields: Fields) throws(FileError) {
        lane = try fields["lane"]?.choice("lane") ?? (kind == .stream ? .fast : .reliable)
        guard kind != .bulk || lane != .fast else {
            throw try fields.require("lane").error("a bulk transfer needs the lane reliable or tcp")
        }
        guard let place = fields["congestion"] else { return }
        guard lane == .tcp else { throw place.error(#"'congestion' needs lane: "tcp""#) }
        let name: String = try place.text().lowercased()
        guard name.wholeMatch(of: /[a-z][a-z0-9_]{0,14}/) != nil else {
            throw place.error(
                #"expected a congestion control of the kernel, such as "cubic" or "bbr""#
            )
        }
        congestion = name
    }

    private mutating func readAmounts(_ fields: Fields) throws(FileError) {
        if let value = fields["rate"] {
            let text: String = try value.text().lowercased().filter { !$0.isWhitespace }
            let hasUnit: Bool = text.hasSuffix("/s") || text.hasSuffix("hz")
            guard let number = Double(text.dropLast(hasUnit ? 2 : 0)),
                (0.001...10_000).contains(number)
            else { throw value.error("expected a rate from 0.001/s to 10000/s, such as \"50/s\"") }
            rate = number
        }
        if let value = fields["size"] {
            size = try value.quantity(nil, FaultUnits.size)
            let limit: Int = kind == .state || lane == .fast ? 16_000 : 1_000_000
            guard (8...limit).contains(size) else { throw value.error("expected 8B to \(limit)B") }
        }
        if let value = fields["bytes"] {
            bytes = try value.quantity(nil, FaultUnits.size)
            guard bytes ?? 0 >= 1000 else { throw value.error("expected at least 1kB") }
        }
    }
}
