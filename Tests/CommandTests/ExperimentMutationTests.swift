import Foundation
import MeshWire
import Testing

@Suite("A damaged example experiment does not pass", .sideBySide)
struct ExperimentMutationTests {
    /// An example without its comments, and the random choices of its mutations.
    private struct Example {
        let text: String
        let seconds: Int
        var random: SeededGenerator

        init(_ name: String) throws {
            text = try String(
                contentsOfFile: "\(ExperimentTests.examples)/\(name)",
                encoding: .utf8
            )
            .replacing(/\/\/.*/, with: "")
            let duration = try #require(text.firstMatch(of: /duration: "(\d+)s"/))
            seconds = try #require(Int(duration.1))
            random = SeededGenerator(seed: name.utf8.reduce(1) { $0 &* 31 &+ UInt64($1) })
        }

        mutating func pick(below count: Int) -> Int { Int(random.next() % UInt64(count)) }
    }

    private static let names =
        (try? FileManager.default.contentsOfDirectory(atPath: ExperimentTests.examples))?.filter {
            $0.hasSuffix(".json5")
        } ?? ["none"]

    private func run(_ text: String) throws -> Program.Outcome {
        let home = try Home()
        defer { home.remove() }
        try home.shell("cp '\(ExperimentTests.examples)'/*.trace .")
        return try home.lab("run", text)
    }

    @Test("with a misspelt name", arguments: names)
    func misspelling(name: String) throws {
        var example = try Example(name)
        let text = example.text
        // The title and the node names before this point are free text.
        let start = try #require(text.firstMatch(of: /nodes: .*/)).range.upperBound
        let words = text[start...].ranges(of: /[a-z_]{3,}/)
        for _ in 0..<8 {
            let word = words[example.pick(below: words.count)]
            let position = text.index(
                word.lowerBound,
                offsetBy: example.pick(below: text[word].count)
            )
            let mutant = text.replacingCharacters(in: position...position, with: "q")
            let outcome = try run(mutant)
            #expect(outcome.code == 2, "\(mutant)\(outcome.output)")
        }
    }

    @Test("with all nodes killed", arguments: names)
    func extinction(name: String) throws {
        var example = try Example(name)
        let list = try #require(example.text.firstMatch(of: /nodes: .*/)).0
        let nodes = list.matches(of: /"(\w+)"(?:, count: (\d+))?/).flatMap { match in
            match.2.flatMap { Int($0) }.map { (1...$0).map { "\(match.1)\($0)" } } ?? ["\(match.1)"]
        }
        let time = 1 + example.pick(below: example.seconds * 1000 - 1)
        let kills = nodes.map { #"{ at: "\#(time)ms", fault: "kill", node: "\#($0)" },"# }.joined()
        let text =
            example.text.contains("timeline: [")
            ? example.text : example.text.replacing("expect: [", with: "timeline: [], expect: [")
        let mutant = text.replacing("timeline: [", with: "timeline: [\(kills)")
        let outcome = try run(mutant)
        #expect([1, 3].contains(outcome.code), "\(mutant)\(outcome.output)\(outcome.errors)")
    }

    @Test("with its windows moved past the end", arguments: names)
    func lateWindows(name: String) throws {
        var example = try Example(name)
        let start = try #require(example.text.range(of: "expect: [")).upperBound
        let seconds = example.seconds
        let moved = example.text[start...].replacing(/"([^"]+? [=<>!]+ [^ "]+)[^"]*"/) { match in
            let from = example.pick(below: 2 * seconds)
            return #""\#(match.1) during \#(from)s..\#(max(from, seconds) + 1)s""#
        }
        let outcome = try run(example.text[..<start] + String(moved))
        #expect(outcome.code == 3, "\(moved)\(outcome.output)\(outcome.errors)")
        #expect(!outcome.output.contains("passed"), "\(outcome.output)")
    }
}
