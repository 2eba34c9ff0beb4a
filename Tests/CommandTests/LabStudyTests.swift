import Foundation
import Testing

@testable import HuddleLab

@Suite("Matrices and flows of the lab", .sideBySide)
struct LabStudyTests {
    private func experiment(_ keys: String) throws -> Experiment {
        try Experiment(parsing: #"{ duration: "4s", nodes: ["a", "b", "c"], \#(keys) }"#)
    }

    private func links(of experiment: Experiment, cell: Int) throws -> [String?] {
        let phases = try Trial(experiment, cell: cell, seed: 1).links.phases
        return [1, 2].map { phases[NodePair(from: 0, to: $0)]?.first?.text }
    }

    @Test("a link keeps its own rule in a matrix, and one for all links is replaced with a warning")
    func ownRules() throws {
        let own = try experiment(
            #"links: [{ between: ["a", "c"], delay: "90ms" }], matrix: { rtt: ["2ms", "4ms"], loss: "1%" }"#
        )
        #expect(
            try links(of: own, cell: 1) == ["loss 1% rtt 4ms", "delay 90ms loss 1%"]
                && own.warnings.isEmpty
        )
        let profile = try experiment(
            #"links: [{ between: ["a", "c"], delay: "90ms" }], matrix: { profile: "dsl" }"#
        )
        #expect(
            try links(of: profile, cell: 0) == [
                "delay 15ms rate 2Mbit/s", "delay 90ms rate 2Mbit/s",
            ]
        )
        let common = try experiment(#"links: [{ delay: "90ms" }], matrix: { rtt: "2ms" }"#)
        #expect(common.warnings.map(\.message) == ["the matrix replaces this 'delay' in every run"])
    }

    @Test("a variable reaches commands and single links, and every command is shown")
    func variables() throws {
        let study = try experiment(
            """
            links: [{ between: ["a", "c"], rtt: "${rtt}" }], matrix: { rtt: ["2ms", "4ms"], Size: [1, 20] },
            workload: [{ kind: "program", command: ["p", "-n${Size}", "${HOME}"] }]
            """
        )
        #expect(try links(of: study, cell: 3) == ["delay 0.2ms", "rtt 4ms"])
        #expect(
            try Trial(study, cell: 3, seed: 1).experiment.programs[0].command == [
                "p", "-n20", "${HOME}",
            ]
        )
        #expect(study.commands == ["p -n1 ${HOME}", "p -n20 ${HOME}"])
    }

    @Test("a script keeps its own variables in a file whose matrix has none")
    func shellVariables() throws {
        let study = try experiment(
            #"matrix: { loss: "1%" }, workload: [{ kind: "program", command: ["sh", "-ec", "i=1; p ${i}"] }]"#
        )
        #expect(study.commands == ["sh -ec i=1; p ${i}"])
    }

    @Test(
        "a mistake is refused with its cause",
        arguments: [
            (#"matrix: { threads: [1, 2] }"#, "does not use it as ${threads}"),
            (
                #"workload: [{ kind: "program", command: ["p", "-n${threads}"] }]"#,
                "no variable 'threads'; add it to 'matrix'"
            ),
            (
                #"matrix: { size: 1 }, workload: [{ kind: "program", command: ["sh", "-c", "p ${size} ${sise}"] }]"#,
                "no variable 'sise'; did you mean 'size'?"
            ),
            (#"links: [{ rtt: "${far}" }], matrix: { far: ["1ms", "soon"] }"#, "soon"),
            (
                #"links: [{ from: "a", loss: 2 }, { from: ["b", "c"], loss: 3 }], matrix: { loss: 5 }"#,
                "a rule of its own"
            ),
            (#"bottlenecks: [{ to: "c" }]"#, "needs a 'rate'"),
            (#"bottlenecks: [{ rate: "1Mbit/s", aqm: "red" }]"#, "not codel or taildrop"),
            (#"backend: "simulated", bottlenecks: [{ rate: "1Mbit/s" }]"#, "needs the namespaces"),
            (
                "bottlenecks: [\(String(repeating: #"{ rate: "1Mbit/s" },"#, count: 17))]",
                "at most 16"
            ),
            (#"workload: [{ kind: "echo", name: "b" }]"#, "already named"),
            (
                #"workload: [{ kind: "program", command: ["p"] }], check: "queue""#,
                #""set", "register""#
            ),
            (#"leader: ["p"]"#, "needs a 'program'"),
            (#"timeline: [{ at: "1s", fault: "disk-full", node: "a" }]"#, "affects only programs"),
        ]
    )
    func refusal(keys: String, cause: String) {
        let error = #expect(throws: FileError.self) { try experiment(keys) }
        #expect(error?.message.contains(cause) == true, "\(String(describing: error))")
    }

    @Test("flows are reported and judged apart, and a sweep has curves with intervals")
    func flows() throws {
        let home = try Home()
        defer { home.remove() }
        let output = try home.shell(
            """
            echo '{ duration: "3s", nodes: ["a", "b", "c"], repeat: 2, matrix: { size: [100, 900] },
              links: [{ to: "b", rate: "4Mbit/s" }, { to: "c", rate: "400kbit/s", loss: "1%" }],
              workload: [{ kind: "bulk", name: "near", to: "b" }, { kind: "bulk", name: "far", to: "c" }, { kind: "echo", from: "b", size: "${size}B" }],
              expect: ["bulk.goodput(near) > 1Mbit/s", "bulk.goodput > 1Mbit/s"] }' >x.json5
            huddle lab run x.json5 --out out || test $? = 3
            grep -q ',a,c,bulk.goodput,.*,far' out/samples.csv; grep -q '^900,bulk.goodput(far),2,' out/summary.csv
            grep -q 'bulk.goodput by size.*line margin c1' out/report.html; grep -q 'far: a → c' out/report.html
            """
        )
        #expect(
            output.contains(/passed +bulk.goodput\(near\)/)
                && output.contains(/FAILED +bulk.goodput >/),
            "\(output)"
        )
        #expect(
            output.contains(/\nbulk.goodput\(far\) +0\.\d+ Mbit/)
                && !output.contains("\nbulk.goodput ")
        )
    }
}
