import MeshConsensus

// The `limits` line of a script.
extension RetentionLimits {
    /// The names and values of the limits that differ from their defaults.
    var words: String {
        Self.named.filter { self[keyPath: $0.path] != Self.standard[keyPath: $0.path] }
            .map { "\($0.name) \(self[keyPath: $0.path])" }.joined(separator: " ")
    }

    init(parsing words: [String]) throws {
        self = .standard
        for start in stride(from: 0, to: words.count, by: 2) {
            guard let limit = Self.named.first(where: { $0.name == words[start] }) else {
                let names: String = Self.named.map(\.name).joined(separator: ", ")
                throw Trouble(reason: "unknown limit `\(words[start])`; use one of \(names)")
            }
            let range: ClosedRange<Int> = 1...Self.standard[keyPath: limit.path]
            guard start + 1 < words.count, let value = Int(words[start + 1]), range.contains(value)
            else {
                throw Trouble(
                    reason: "`\(limit.name)` needs a number from 1 to \(range.upperBound)"
                )
            }
            self[keyPath: limit.path] = value
        }
    }
}
