import MeshScenarios
import MeshSimulator
import Testing

@Suite("Case and spacing in scenarios and scripts")
struct LenientSyntaxTests {
    @Test("a scenario's keywords may have any case, and its values keep theirs")
    func scenario() throws {
        func trace(_ text: String) throws -> UInt64 {
            let report = try Scenario(parsing: text).run()
            #expect(report.failure == nil)
            return report.traceHash
        }
        let plain = """
            scenario door
            seed 7 nodes A B C link * delay 2ms
            at 0ms A create -> ok
            at 50ms B,C join via A
            at 1s A put Door Open -> ok
            expect all value Door Open within 1s
            """
        let typed = """
            Scenario door
            SEED 7\tNodes A B C link * Delay 2 ms
            At 0 ms A Create -> OK
            at 50MS B, C JOIN Via A
            at 1 s  A Put Door Open -> Ok
            Expect All Value Door Open Within 1 s
            """
        #expect(try trace(typed) == trace(plain))
    }

    @Test("trailing spaces and blank lines do not change a recorded transcript")
    func transcript() throws {
        let text = ScenarioFiles.text("s57-distinguished-of-a-pair-leaves.txt")
        let scenario = try Scenario(parsing: text.replacing("\n", with: " \t\n  \n"))
        let lines = scenario.run().transcript
        #expect(scenario.difference(from: lines) == nil)
        #expect(scenario.difference(from: lines.dropLast()) != nil)
        #expect(scenario.transcriptCheck?.observations == lines.count)
    }

    @Test("a script may have any case and spacing")
    func script() throws {
        let plain = """
            huddle sim script 1
            faults 6s to 8s
            node n0 offset 1s drift 0ppm
            at 7s conditions loss 10% rate 1MB/s
            """
        let typed = """
            Huddle Sim Script 1
            FAULTS 6 s to 8\u{a0}s
            Node N0 offset 1S drift 0ppm
            At 7 s Conditions Loss 10 % Rate 1 MB/s
            """
        #expect(try RunScript(parsing: typed).text == RunScript(parsing: plain).text)
    }
}
