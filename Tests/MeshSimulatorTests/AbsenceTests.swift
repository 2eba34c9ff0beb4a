import MeshSimulator
import Testing

@Suite("Long absences")
struct AbsenceTests {
    /// Runs a script in which n2 is cut off while n0 restarts and n1 works.
    private func run(limits: String, disks: String = "", seed: Int) throws -> RunReport {
        var lines = [
            "huddle sim script 1", "layer engine", "seed \(seed)", "faults 6s to 20s",
            "policy available", "limits \(limits)", disks,
        ]
        lines += (0..<3).map { "node n\($0) offset 1s drift 0ppm" } + ["at 6s partition n2"]
        for step in 0..<120 {
            let time = "at \(7000 + step * 100)ms"
            if step % 8 == 0 { lines.append("\(time) restart n0") }
            lines.append("\(time) n\(1 + step % 2) work \(step + 1)")
        }
        return try RunScript(parsing: lines.joined(separator: "\n")).run()
    }

    @Test(
        "changes of either side survive when the views and states in between are forgotten",
        arguments: ["views 6 offered 2", "views 6 offered 2 checkpoints 1", "views 6 absences 1"],
        ["", "disks n0 n1 n2"]
    )
    func forgottenViews(limits: String, disks: String) throws {
        for seed in 1...3 {
            let report = try run(limits: limits, disks: disks, seed: seed)
            #expect(report.violation == nil, "seed \(seed)")
        }
    }

    @Test(
        "a limit that is unknown, missing or too high is refused",
        arguments: ["view 6", "views", "views 0", "views 2000"]
    )
    func badLimit(limits: String) {
        #expect(throws: ScriptSyntaxError.self) { try run(limits: limits, seed: 1) }
    }

    @Test(
        "two members that wait a minute for the one that stopped last promise few epochs",
        arguments: 1...4
    )
    func waitingPair(seed: Int) throws {
        let text = """
            huddle sim script 1
            layer engine
            seed \(seed)
            faults 6s to 70s
            returns yes
            policy majority
            disks n0 n1 n2
            node n0 offset 1s drift 0ppm
            node n1 offset 1s drift 0ppm
            node n2 offset 1s drift 0ppm
            at 6s leave n0
            at 7s leave n1
            at 8s kill n2
            at 9s restart n0
            at 9s restart n1
            """
        var counters: [Int] = []
        let report = try RunScript(parsing: text).run { event in
            if let match = event.text.prefixMatch(of: /view (\d+)@/) {
                counters.append(Int(match.1) ?? 0)
            }
        }
        #expect(report.violation == nil)
        #expect(try #require(counters.max()) < 60)
    }
}
