import MeshScenarios
import MeshSimulator
import Testing

@Suite("Common and older spellings in scenarios and scripts")
struct SpellingTests {
    private func scenario(_ action: String, layer: String = "consensus") -> String {
        """
        scenario spelling
        seed 7 layer \(layer) nodes A B C link * delay 2ms
        at 0ms A create -> ok
        at 50ms B,C join via A
        at 2s \(action)
        at 5s expect A role leader within 5s
        """
    }

    @Test(
        "both spellings of an action give the same run",
        arguments: [
            ["kill C", "crash C"], ["partition C | A,B", "cut C | A,B"],
            ["partition A->C", "cut A->C"], ["A remove C", "A kick C"],
        ],
        ["consensus", "engine"]
    )
    func sameRun(spellings: [String], layer: String) throws {
        let traces: [UInt64] = try (spellings + ["heal"]).map {
            try Scenario(parsing: scenario($0, layer: layer)).run().traceHash
        }
        #expect(traces[0] == traces[1] && traces[0] != traces[2])
    }

    @Test(
        "errors suggest only the common spelling",
        arguments: [
            ("kil C", "kill", true), ("crsh C", "crash", false), ("A kik C", "kick", false),
        ]
    )
    func suggestions(action: String, word: String, isSuggested: Bool) {
        let error = #expect(throws: ScenarioSyntaxError.self) {
            try Scenario(parsing: scenario(action))
        }
        #expect(error?.reason.contains("did you mean `\(word)`") == isSuggested)
    }

    @Test("a script reads kill as crash")
    func script() throws {
        let start: String = "huddle sim script 1\nnode n0 offset 1s drift 0ppm\nat 7s "
        let killed: RunScript = try RunScript(parsing: start + "kill n0")
        let crashed: RunScript = try RunScript(parsing: start + "crash n0")
        #expect(killed.text == crashed.text)
    }
}
