import MeshScenarios
import MeshSimulator
import MeshWire
import Testing

/// Breaks the shipped scenarios in ways that leave a check with nothing to observe.
@Suite("Mutated scenarios do not pass") struct MutationTests {
    /// The statements of a shipped scenario, without comments and transcript.
    private static func lines(of file: String) -> [String] {
        ScenarioFiles.text(file).split(separator: "\n").prefix { $0 != "----" }
            .map { String($0.replacing(/(^|\s)#.*/, with: "")) }
    }

    private static func generator(_ file: String) -> SeededGenerator {
        SeededGenerator(seed: 36).stream("mutations", SipHash.hash(file.utf8))
    }

    /// Scenarios of few nodes that are over within 15 virtual seconds, so that a run is cheap.
    static let short: [String] = ScenarioFiles.all.filter { file in
        let text = lines(of: file).joined(separator: "\n")
        let seconds = text.matches(of: /(\d+)s\b/).compactMap { Int($0.1) }
        return seconds.allSatisfy { $0 <= 15 }
            && !text.contains(/repeat|\dmin|\dh\b|N1\.\.|nodes A B C D E/)
    }

    @Test("a misspelt name is refused", arguments: ScenarioFiles.all)
    func misspelling(file: String) throws {
        let lines = Self.lines(of: file)
        let named =
            /\b(?:event|answer|count|value|drop|hold|before|after|session|participants|away|role|kill|restart|expect|never|via|members) ([A-Za-z][\w\/-]*)/
        let places = lines.indices.dropFirst().flatMap { line in
            // The value that a read must return is checked by the run.
            lines[line].matches(of: named).filter {
                !lines[line][..<$0.range.lowerBound].hasSuffix("-> ")
            }
            .map { (line: line, end: $0.1.endIndex) }
        }
        try #require(!places.isEmpty)
        var generator = Self.generator(file)
        for place in places.shuffled(using: &generator).prefix(4) {
            var mutant = lines
            mutant[place.line].insert("q", at: place.end)
            do {
                let report = try Scenario(parsing: mutant.joined(separator: "\n")).run()
                #expect(report.failure != nil, "\(mutant[place.line])")
            } catch {
                #expect(error.line == place.line + 1, "\(error)")
            }
        }
    }

    @Test("an expectation fails once all nodes are dead", arguments: short)
    func deadNodes(file: String) throws {
        var lines = Self.lines(of: file)
        // Answers and reports that came before the crash remain evidence.
        let places = lines.indices.filter {
            lines[$0].contains(/expect \S+ (view |views|value|same-hash|role|primaries|count)/)
        }
        var generator = Self.generator(file)
        let place = try #require(places.randomElement(using: &generator))
        let statement = try #require(lines[place].firstMatch(of: /expect [^;]*/))
        let all = try nodes(lines)
        lines[place].insert(contentsOf: "kill \(all); ", at: statement.range.lowerBound)
        let report = try Scenario(parsing: lines.joined(separator: "\n")).run()
        #expect(report.failure?.line == place + 1)
    }

    @Test("a window past the end of the room fails", arguments: short)
    func lateWindow(file: String) throws {
        let lines = Self.lines(of: file)
        var generator = Self.generator(file)
        let start = Int.random(in: 100...1000, using: &generator)
        let endings = [
            "expect all views <= 9 since \(start)s",
            "kill \(try nodes(lines)); never view-change in \(start)s..\(start + 5)s",
        ]
        let ending = try #require(endings.randomElement(using: &generator))
        let report = try Scenario(parsing: (lines + [ending]).joined(separator: "\n")).run()
        #expect(report.failure?.line == lines.count + 1)
        #expect(report.failure?.observations == 0)
    }

    @Test("the mutations cover both layers")
    func coverage() throws {
        let layers = try Self.short.map { try Scenario(parsing: ScenarioFiles.text($0)).layer }
        #expect(layers.count { $0 == .consensus } >= 20)
        #expect(layers.count { $0 == .engine } >= 5)
    }

    private func nodes(_ lines: [String]) throws -> String {
        let list = try #require(
            lines.joined(separator: "\n").firstMatch(of: /nodes((?: [A-Z]\w*)+)/)
        )
        return list.1.split(separator: " ").joined(separator: ",")
    }
}
