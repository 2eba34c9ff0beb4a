import Foundation
import Testing

@Suite("The output of huddle sim --scenario", .sideBySide)
struct SimOutputTests {
    private let room = "scenario pair\nnodes A B\nA create -> ok; B join via A -> ok\n"

    private func json(_ outcome: Program.Outcome) throws -> [String: Any] {
        try #require(
            JSONSerialization.jsonObject(with: Data(outcome.output.utf8)) as? [String: Any]
        )
    }

    @Test func aPassShowsItsObservations() throws {
        let text = room + "expect all view members A,B\n"
        let plain = try Program.run(["sim", "--scenario", "-"], input: text)
        #expect(plain.code == 0)
        #expect(plain.output.contains("line 4 passed on 2 observations: expect all view"))
        #expect(plain.output.contains("  4 observations  trace "))
        let object = try json(Program.run(["sim", "--json", "--scenario", "-"], input: text))
        #expect(object["ok"] as? Bool == true)
        #expect(object["failure"] == nil)
        let checks = try #require(object["checks"] as? [[String: Any]])
        #expect(checks.map { $0["observations"] as? Int } == [1, 1, 2])
    }

    @Test func aFailureShowsThatNothingWasObserved() throws {
        let text = room + "kill A,B; expect all same-hash\n"
        let plain = try Program.run(["sim", "--scenario", "-"], input: text)
        #expect(plain.code == 1)
        #expect(plain.output.contains("rests on: 0 observations"))
        let object = try json(Program.run(["sim", "--json", "--scenario", "-"], input: text))
        #expect(object["ok"] as? Bool == false)
        let failure = try #require(object["failure"] as? [String: Any])
        #expect(failure["line"] as? Int == 4)
        #expect(failure["observations"] as? Int == 0)
    }

    @Test func controlCharactersAreEscaped() throws {
        let text = "scenario a\u{1b}[2J\nnodes A\nA create; A put k \u{1b}[2J -> ok\n"
        let outcome = try Program.run(["sim", "--scenario", "-"], input: text)
        #expect(outcome.code == 0)
        #expect(!outcome.output.unicodeScalars.contains("\u{1b}"))
    }
}
