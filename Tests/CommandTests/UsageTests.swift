import Foundation
import HuddleConsole
import MeshWire
import Testing

@testable import HuddleCommand

@Suite("Usage — 00-overview.md, The command line", .sideBySide)
struct UsageTests {
    @Test("every command has a help that ends well and fits 100 columns")
    func help() throws {
        for command in commandTable {
            let outcome = try Program.run([command.name, "--help"])
            #expect(outcome.code == 0, "\(command.name)")
            #expect(outcome.errors.isEmpty, "\(command.name)")
            #expect(outcome.output.contains("usage: huddle \(command.name) "))
            for option in command.allOptions {
                #expect(outcome.output.contains("\n  \(option.name) ") == !option.isHidden)
            }
            for line in outcome.output.split(separator: "\n") {
                #expect(line.count <= 100, "\(command.name): \(line)")
            }
        }
    }

    @Test("the overview lists each command once, under the heading of its task")
    func overview() throws {
        let sections = try Program.run(["--help"]).output.components(separatedBy: "\n\n")
            .map { $0.split(separator: "\n") }.filter { $0[0].hasSuffix(":") }
        let names = Dictionary(
            uniqueKeysWithValues: sections.map { lines in
                (String(lines[0]), lines.dropFirst().map { String($0.split(separator: " ")[0]) })
            }
        )
        #expect(names.values.joined().sorted() == commandTable.map(\.name).sorted())
        #expect(names["get started:"] == ["demo", "help"])
        #expect(names["measure and test:"]?.contains("lab") == true)
    }

    @Test("the version is followed by the commit and the protocol version")
    func version() throws {
        let outcome = try Program.run(["--version"])
        #expect(outcome.output.hasPrefix("huddle \(Usage.version)\n"))
        #expect(outcome.output.contains(/\ncommit \S+, protocol version \d+\n$/))
        #expect(outcome.code == 0)
    }

    struct Typo: CustomTestStringConvertible, Sendable {
        var words: [String], hint: String
        var testDescription: String { "huddle \(words.joined(separator: " ")) → \(hint)" }
    }

    static let typos = [
        Typo(words: ["stauts"], hint: "did you mean 'huddle status'?"),
        Typo(words: ["chta", "hello"], hint: "did you mean 'huddle chat'?"),
        Typo(words: ["invit"], hint: "did you mean 'huddle invite'?"),
        Typo(words: ["help", "jion"], hint: "did you mean 'huddle help join'?"),
        Typo(words: ["up", "--prot", "1"], hint: "did you mean '--port'?"),
        Typo(words: ["sim", "--seed", "1"], hint: "did you mean '--seeds'?"),
        Typo(words: ["status", "--jsno"], hint: "did you mean '--json'?"),
        Typo(words: ["values", "gte", "x"], hint: "did you mean 'huddle values get'?"),
        Typo(words: ["keys", "verfy", "x"], hint: "did you mean 'huddle keys verify'?"),
        Typo(words: ["chat", "two", "words"], hint: "put the text in quotation marks"),
    ]

    @Test("a typing error gets the word that was meant, and exit code 2", arguments: typos)
    func suggestions(_ typo: Typo) throws {
        let outcome = try Program.run(typo.words)
        #expect(outcome.code == 2)
        #expect(outcome.output.isEmpty)
        #expect(outcome.errors.contains(typo.hint), "\(outcome.errors)")
    }

    @Test("nothing is suggested for a word that is near none")
    func noSuggestion() {
        #expect(suggestion(for: "xyzzy", among: ["status", "chat"]) == nil)
        #expect(suggestion(for: "", among: ["status", "chat"]) == nil)
        #expect(suggestion(for: "sta", among: ["status", "chat"]) == "status")
    }
}
