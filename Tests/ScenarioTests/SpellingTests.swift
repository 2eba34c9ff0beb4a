import MeshScenarios
import MeshSimulator
import Testing

@Suite("The words for faults in scenarios and scripts")
struct SpellingTests {
    private let scriptStart: String = "huddle sim script 1\nnode n0 offset 1s drift 0ppm\nat 7s "

    private func refusal(of action: String) throws -> ScenarioSyntaxError {
        try #require(throws: ScenarioSyntaxError.self) {
            try Scenario(parsing: "scenario spelling\nnodes A B C\nA create\nat 2s \(action)")
        }
    }

    @Test(
        "a scenario refuses a synonym like any unknown word",
        arguments: [
            ("crash C", "crash"), ("cut C | A,B", "cut"), ("cut A->C", "cut"),
            ("A kick C", "kick"), ("A kick B", "kick"),
        ]
    )
    func synonym(action: String, word: String) throws {
        let error: ScenarioSyntaxError = try refusal(of: action)
        #expect(error.line == 4 && error.reason.contains("found `\(word)`"), "\(error)")
    }

    @Test("a misspelt action gets a suggestion")
    func suggestion() throws {
        #expect(try refusal(of: "kil C").reason.contains("did you mean `kill`"))
    }

    @Test("a script reads and prints kill, and refuses crash")
    func script() throws {
        #expect(try RunScript(parsing: scriptStart + "kill n0").text.hasSuffix("at 7s kill n0\n"))
        let error: ScriptSyntaxError = try #require(throws: ScriptSyntaxError.self) {
            try RunScript(parsing: scriptStart + "crash n0")
        }
        #expect(error.line == 3 && error.reason.hasPrefix("invalid action `crash n0`"))
    }
}
