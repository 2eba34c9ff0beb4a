import MeshScenarios
import MeshSimulator
import MeshWire
import Testing

@testable import MeshConsensus

@Suite("Typos and excessive numbers in scenarios and scripts") struct RefusedInputTests {
    static let typos: [ScenarioCase] = [
        .init("never event mergd", "did you mean `merged`?"),
        .init("never event merged, discardd", "did you mean `discarded`?"),
        .init("never event leadChanged", "consensus layer's events"),
        .init("never event leadChangd", "did you mean `leadChanged`?", isEngine: true),
        .init("never event linkShaky", "engine layer's events", isEngine: true),
        .init("never answer frist refused", "did you mean `first`?"),
        .init("never answer first refused suspnded", "did you mean `suspended`?"),
        .init("never answer first refused notLead", "one of the reasons"),
        .init("never answer first refused suspended(1,x)", "such as suspended(1,2)"),
        .init("never answer first ok 2A:3", "a position"),
        .init("never answer first value old", "is not a read"),
        .init("A read k as r; never answer r ok", "is a read"),
        .init("A read k as r; never answer r value odl", "did you mean `old`?"),
        .init("expect A count malformd = 0", "did you mean `malformed`?"),
        .init("drop HB,APEND", "did you mean `APPEND`?"),
        .init("kill A before install", "did you mean `INSTALL`?"),
        .init("kill b", "did you mean `B`?"),
        .init("partition A->b", "did you mean `B`?"),
        .init("expcet all same-hash", "did you mean `expect`?"),
        .init("A jion", "did you mean `join`?"),
        .init("expect all same-hsah", "did you mean `same-hash`?"),
        .init("never role suspnded", "did you mean `suspended`?"),
        .init("A put topic tea; expect all value tpoic none", "did you mean `topic`?"),
        .init("never value k odl", "did you mean `old`?"),
        .init("repeat 2; A put r@ 1; never value r@ 1; done", "cannot contain `@`"),
        .init("never view parents 2@X", "epochs such as"),
        .init("never view 02@A", "an epoch"),
        .init("never view members A,A", "each process once"),
        .init("never view members none", "at least one member"),
        .init("never leader B#2", "`B#2` never runs"),
        .init("restart B; never merge loser 3@B#3", "`B#3` never runs"),
        .init("never view-change usable", "use it with `view`"),
        .init("never session s", "no sessions"),
        .init("A start chess; never session chses", "did you mean `chess`?", isEngine: true),
        .init("A put t/k 1", "no command starts the session `t`", isEngine: true),
        .init("never value k old", "SESSION/KEY", isEngine: true),
        .init("A put s/k 1 require primary", "has no effect", isEngine: true),
        .init("expect , role left", "one of the nodes"),
        .init("expect A count sent >= 0", "always true"),
        .init("partition A,B,C,D", "separates no nodes"),
        .init("partition A->A", "a direction"),
    ]

    static let numbers: [ScenarioCase] = [
        .init("repeat -1; heal; done", "from 1 to 1000000"),
        .init("repeat 0; expect A role left; done", "from 1 to 1000000"),
        .init("repeat 9223372036854775807; done", "from 1 to 1000000"),
        .init("repeat 1000000; repeat 1000000; done; done", "more than 1000000 statements"),
        .init("repeat 1000; repeat 600; heal; heal; done; done", "more than 1000000 statements"),
        .init(String(repeating: "repeat 1; ", count: 9), "nest at most 8"),
        .init("repeat 1000 every 24h; done", "more than 7 days"),
        .init("repeat 1000; at +1h; done", "more than 7 days"),
        .init("repeat 100000; clock A jump 24h; done", "moves clocks"),
        .init("repeat 1000; A put k x*16000000; done", "more than 1 GiB"),
        .init("A put k x*99999999999999999999", "1 byte to 16 MiB"),
        .init("A put k xx*16000000", "1 byte to 16 MiB"),
        .init("A put k x*-1", "1 byte to 16 MiB"),
        .init("at 25h", "at most 24h"),
        .init("never view-change in 2s..2s", "a range"),
        .init("repeat 2; " + String(repeating: "end ", count: 300), "at most 256 words"),
    ]

    @Test("the line is refused with its number and a reason", arguments: typos + numbers)
    func refused(sample: ScenarioCase) throws {
        let error = try #require(throws: ScenarioSyntaxError.self) {
            try Scenario(parsing: sample.text)
        }
        #expect(error.line == 5)
        #expect(error.reason.contains(sample.message))
    }

    @Test("the most negative drift is refused")
    func drift() {
        #expect(throws: ScenarioSyntaxError.self) {
            try Scenario(parsing: "scenario t\nnodes A\nclock A drift \(Int64.min)")
        }
    }

    @Test("every message that consensus decodes has a name")
    func messageTypes() throws {
        let error = try #require(throws: ScenarioSyntaxError.self) {
            try Scenario(parsing: "scenario t\nnodes A\ndrop ?")
        }
        let list = try #require(error.reason.firstMatch(of: /chosen from ([A-Z ]+)/)).1
        let names = list.split(separator: " ")
        let decoded = (0...UInt8.max).count { code in
            let message: [UInt8] = [code, 1] + Array(repeating: 0, count: 40)
            do throws(WireError) {
                _ = try Message.decode(message.span.bytes)
                return true
            } catch {
                return error != .unknownType(code, at: 0)
            }
        }
        #expect(names.count == decoded)
    }

    @Test(
        "a script's line is refused with its number and a reason",
        arguments: [
            ("node n1 offset 1s drift -9223372036854775808ppm", "expected `node n0"),
            ("faults 3s to 1000000000s", "over 7 days"),
            ("at 1000000000s heal", "over 7 days"),
            ("at 3s pause n0 1000000000s", "over 7 days"),
            ("at 3s outages 1% 1000000000s", "over 7 days"),
            ("at 3s jump n0 900000000s\nat 3s jump n0 900000000s", "add up"),
            ("at 3s kill n1", "undeclared node"),
            ("disks n1", "undeclared node"),
            ("fualts 3s to 4s", "did you mean `faults`?"),
        ]
    )
    func scripts(lines: String, message: String) throws {
        let text = "huddle sim script 1\nnode n0 offset 1s drift 0ppm\n" + lines
        let error = try #require(throws: ScriptSyntaxError.self) { try RunScript(parsing: text) }
        #expect(error.line == text.split(separator: "\n").count)
        #expect(error.reason.contains(message))
    }
}
