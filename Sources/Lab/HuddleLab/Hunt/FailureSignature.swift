/// Tells one failure from another, although times, numbers and nodes differ between runs.
struct FailureSignature: Sendable {
    /// The last lines of output are read until they have this many words.
    private static let wordCount: Int = 6

    let check: String
    private let cause: String
    private let words: Set<String>

    init(_ check: Check, names: [String]) {
        self.check = check.expectation
        // Exit statuses tell failures apart, and times do not.
        cause = check.cause.replacing(/[\d.]+ s\b/, with: "")
        // A built-in checker's cause says all, and its operations differ in each run.
        let lines: [String] = check.witness.isEmpty ? check.output ?? [] : []
        // The history goes on around a program's error message.
        let messages: [String] = lines.filter { !$0.hasPrefix("{") && !$0.hasPrefix("[\"") }
        var words: Set<String> = []
        for line in (messages.isEmpty ? lines.suffix(1) : messages).reversed()
        where words.count < Self.wordCount {
            words.formUnion(Self.words(in: line, without: names))
        }
        self.words = words
    }

    /// A longer message still matches, because a failure with more faults often lists more.
    func matches(_ other: FailureSignature) -> Bool {
        check == other.check && cause == other.cause && words.isEmpty == other.words.isEmpty
            && (words.isSubset(of: other.words) || other.words.isSubset(of: words))
    }

    /// Leaves out what is likely to be data: quoted strings, nodes, and words with digits.
    private static func words(in line: String, without names: [String]) -> [String] {
        let nodes: Set<Substring> = Set(names.flatMap { $0.split { !$0.isLetter && !$0.isNumber } })
        return line.replacing(/\B'[^']*'/, with: " ").split { !$0.isLetter && !$0.isNumber }
            .filter { !$0.contains(where: \.isNumber) && !nodes.contains($0) }
            .map { String($0.hasSuffix("s") ? $0.dropLast() : $0).lowercased() }
    }
}
