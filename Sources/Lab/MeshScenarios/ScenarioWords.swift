import MeshFaults
import MeshWire

/// Why a text is no scenario: where, what was expected, what was found.
package struct ScenarioSyntaxError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The line, from 1.
    package var line: Int
    /// What is wrong, and what to write.
    package var reason: String

    /// One sentence for the author.
    package var description: String { "line \(line): \(reason)" }
}

/// The words of one statement, taken one after the other.
struct ScenarioWords {
    let line: Int
    var rest: ArraySlice<String> {
        didSet { keywords = [] }
    }
    /// The keywords that were looked for in vain at the next word.
    private var keywords: [String] = []

    init(_ text: some StringProtocol, line: Int) {
        self.line = line
        rest = text.split { $0.isWhitespace }.map { String($0) }[...]
    }

    init(_ words: ArraySlice<String>, line: Int) {
        self.line = line
        rest = words
    }

    /// Returns `words` with the one at `index` in lower case, or joined to its unit or to the rest of its list.
    static func corrections(of words: [String], at index: Int) -> [[String]] {
        var lowered: [String] = words
        lowered[index] = words[index].lowercased()
        var results: [[String]] = lowered == words ? [] : [lowered]
        if index + 1 < words.count,
            FaultUnits.isUnit(words[index + 1]) || words[index].hasSuffix(",")
        {
            var joined: [String] = words
            joined[index] += joined.remove(at: index + 1)
            results.append(joined)
        }
        return results
    }

    var isEmpty: Bool { rest.isEmpty }
    var first: String? { rest.first }

    /// The error that something else was expected here, with the name or keyword that is nearest.
    func expected(_ what: String, among names: [String] = []) -> ScenarioSyntaxError {
        guard let word = rest.first else {
            return ScenarioSyntaxError(
                line: line,
                reason: "expected \(what), found the end of the line"
            )
        }
        let known: [String] = names + keywords
        let unknown: Substring? = word.split { ",#<->".contains($0) }
            .first { !known.contains(String($0)) }
        let hint: String = unknown.map { Self.hint(for: String($0), among: known) } ?? ""
        return ScenarioSyntaxError(line: line, reason: "expected \(what), found `\(word)`\(hint)")
    }

    /// Returns a question that ends an error message, or nothing if no name is near `word`.
    static func hint(for word: String, among names: [String]) -> String {
        let lowered: [String] = names.map { $0.lowercased() }
        guard word.utf8.count <= Limits.keyBytes,
            let near = suggestion(for: word.lowercased(), among: lowered),
            let index = lowered.firstIndex(of: near)
        else { return "" }
        return "; did you mean `\(names[index])`?"
    }

    /// Takes the next word if it is one of `names`, which an error calls `kind`.
    mutating func name(_ kind: String, among names: [String]) throws(ScenarioSyntaxError) -> String
    {
        guard let word = rest.first, names.contains(word) else {
            throw expected("one of the \(kind) \(names.joined(separator: ", "))", among: names)
        }
        rest.removeFirst()
        return word
    }

    /// Takes the next word, whatever it is.
    mutating func next(_ what: String) throws(ScenarioSyntaxError) -> String {
        guard let word = rest.first else { throw expected(what) }
        rest.removeFirst()
        return word
    }

    /// Takes the next word if it is this one.
    mutating func take(_ word: String) -> Bool {
        guard rest.first == word else {
            keywords.append(word)
            return false
        }
        rest.removeFirst()
        return true
    }

    /// Throws unless every word is taken.
    func finish(_ what: String = "the end of the line") throws(ScenarioSyntaxError) {
        guard rest.isEmpty else { throw expected(what) }
    }

    /// Takes all that is left, as text.
    mutating func takeRest() -> String {
        defer { rest = [] }
        return rest.joined(separator: " ")
    }

    /// A time with its unit.
    mutating func time() throws(ScenarioSyntaxError) -> Duration {
        guard let word = rest.first, let time = Self.time(word) else {
            let isTime: Bool =
                rest.first?.first?.isNumber == true && rest.first?.last?.isLetter == true
            throw expected("a time such as 40ms" + (isTime ? ", at most 24h" : ""))
        }
        rest.removeFirst()
        return time
    }

    static func time(_ word: some StringProtocol) -> Duration? {
        // What is no time is told by the caller, who knows the line.
        try? FaultUnits.time(String(word), "at")
    }

    mutating func number<Number: FixedWidthInteger>(
        _ what: String
    ) throws(ScenarioSyntaxError) -> Number {
        guard let word = rest.first, let number = Number(word) else { throw expected(what) }
        rest.removeFirst()
        return number
    }

    /// The parts of a list without spaces, `A,B`.
    mutating func list(_ what: String) throws(ScenarioSyntaxError) -> [String] {
        let word = try next(what)
        return word.split(separator: ",").map(String.init)
    }

    mutating func comparison() throws(ScenarioSyntaxError) -> Scenario.Comparison {
        guard let word = rest.first, let relation = Scenario.Comparison.Relation(rawValue: word)
        else { throw expected("<=, >= or =") }
        rest.removeFirst()
        return Scenario.Comparison(relation: relation, number: try number("a number"))
    }
}
