import MeshSession
import MeshWire
import Testing

@testable import MeshSimulator

@Suite("Upgrades")
struct UpgradeTests {
    private let next = FeatureLevel(number: 2)
    private let lives = (0..<3).map { Life(node: $0, incarnation: 1) }

    private func checker(upgraded: Int) -> LevelSupport {
        var checker = LevelSupport()
        for life in lives {
            checker.noteStart(of: life, supporting: life.node < upgraded ? next : .base)
        }
        return checker
    }

    @Test("a rise needs a view of all members, each upgraded", arguments: [2, 3], [2, 3])
    func rise(upgraded: Int, present: Int) {
        var checker = checker(upgraded: upgraded)
        checker.note(view: Array(lives.prefix(present)))
        let isAccepted = (try? checker.check(level: next, at: lives[0])) != nil
        #expect(isAccepted == (upgraded == 3 && present == 3))
    }

    @Test("only a node that is too old may be turned away, and a new entry needs the level")
    func refusals() throws {
        var checker = checker(upgraded: 2)
        checker.note(view: Array(lives.prefix(2)))
        #expect(throws: Violation.self) { try checker.checkRefusal(of: lives[2]) }
        checker.noteDeparture(of: 2)
        try checker.checkRefusal(of: lives[2])
        #expect(throws: Violation.self) { try checker.checkRefusal(of: lives[1]) }
        #expect(throws: Violation.self) { try checker.checkNewEntry(by: lives[0]) }
        #expect(throws: Violation.self) { try checker.check(level: next, at: lives[2]) }
    }

    @Test(
        "a script upgrades across a partition, and a late downgrade is turned away",
        arguments: ["available", "majority"]
    )
    func script(policy: String) throws {
        var lines = [
            "huddle sim script 1", "layer engine", "seed 1", "faults 6s to 24s", "returns yes",
        ]
        lines += (policy == "majority" ? ["policy majority"] : []) + ["disks n0 n1 n2"]
        lines += (0..<3).map { "node n\($0) offset 1s drift 0ppm" }
        let faults = [
            0: ["partition n2"], 10: ["upgrade n0", "restart n0"],
            25: ["upgrade n2", "restart n2"],
            40: ["upgrade n1", "restart n1"], 60: ["heal"], 150: ["downgrade n1", "restart n1"],
        ]
        for step in 0..<170 {
            let actions = faults[step, default: []] + ["n\(step % 3) work \(step + 1)"]
            lines += actions.map { "at \(6000 + step * 100)ms \($0)" }
        }
        let script = try RunScript(parsing: lines.joined(separator: "\n"))
        let run = EngineRun(script.options)
        #expect(run.run().violation == nil)
        #expect(run.world.nodes.allSatisfy { $0.process?.room?.level == next })
        #expect(run.life(1).incarnation == 4)
        #expect(try RunScript(parsing: script.text) == script)
    }
}
