package import MeshConsensus

// The `limits` line of a script or a scenario.
extension RetentionLimits {
    /// The names and values of the limits that differ from their defaults.
    var words: String {
        Self.named.filter { self[keyPath: $0.path] != Self.standard[keyPath: $0.path] }
            .map { "\($0.name) \(self[keyPath: $0.path])" }.joined(separator: " ")
    }

    init(parsing words: [String]) throws {
        self = .standard
        for start in stride(from: 0, to: words.count, by: 2) {
            try set(words[start], to: words.dropFirst(start + 1).first.flatMap { Int($0) })
        }
    }

    /// Lowers the limit with this name.
    package mutating func set(_ name: String, to value: Int?) throws(Trouble) {
        guard let limit = Self.named.first(where: { $0.name == name }) else {
            let names: String = Self.named.map(\.name).joined(separator: ", ")
            throw Trouble(reason: "unknown limit `\(name)`; use one of \(names)")
        }
        let range: ClosedRange<Int> = 1...Self.standard[keyPath: limit.path]
        guard let value, range.contains(value) else {
            throw Trouble(reason: "`\(name)` needs a number from 1 to \(range.upperBound)")
        }
        self[keyPath: limit.path] = value
    }
}
