import Foundation
import Huddle
import HuddleClient
import HuddleConsole
import Testing

@testable import HuddleCommand

@Suite("huddle sim options", .sideBySide)
struct SimOptionsTests {
    private func parse(_ line: String) throws -> SimOptions {
        let command = try #require(commandTable.first { $0.name == "sim" })
        return try SimOptions(.read(line.split(separator: " ").map(String.init), for: command))
    }

    @Test func acceptsReleasedForms() throws {
        #expect(
            try parse("--scenario a b --first --scenario=c d").scenarios == ["a", "b", "c", "d"]
        )
        #expect(try parse("--seeds 1..9 --json --json --seeds=7").seeds == 7...7)
        #expect(try parse("--script -").script == "-")
    }

    @Test func runsTheManualsScenario() throws {
        let path = #filePath.replacing(
            "Tests/CommandTests/SimOptionsTests.swift",
            with: "Sources/API/Huddle/Huddle.docc/ProtocolSimulation.md"
        )
        let page = try String(contentsOfFile: path, encoding: .utf8)
        let scenario = String(try #require(page.firstMatch(of: /```\n(scenario [^`]*)/)).1)
        for text in [scenario, "\u{feff}" + scenario.replacing("\n", with: "\r\n")] {
            let outcome = try Program.run(["sim", "--scenario", "-"], input: text)
            #expect(outcome.output.contains("isolated  ok"), "\(outcome.errors)")
        }
    }

    @Test(arguments: [
        "--json", "--seeds 9..1", "--seeds 1..2..3", "--seeds=", "--seeds 1 extra",
        "--seeds 1 --layer x", "--seeds 1 --nodes 65", "--seeds 1 --time 5",
    ])
    func rejects(line: String) {
        let failure = #expect(throws: Failure.self) { try parse(line) }
        #expect(failure?.exit == 2)
    }
}
