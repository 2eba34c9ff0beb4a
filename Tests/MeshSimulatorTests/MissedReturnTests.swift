import MeshSimulator
import Testing

@Suite("Returns that a member has missed")
struct MissedReturnTests {
    /// Runs the steps two seconds apart in a room of three nodes with disks.
    private func violation(seed: Int, _ steps: [String]) throws -> Violation? {
        var lines = [
            "huddle sim script 1", "layer engine", "seed \(seed)", "faults 6s to 24s",
            "disks n0 n1 n2",
        ]
        lines += (0..<3).map { "node n\($0) offset 1s drift 0ppm" }
        lines += steps.enumerated().map { "at \(6 + 2 * $0.offset)s \($0.element)" }
        return try RunScript(parsing: lines.joined(separator: "\n")).run().violation
    }

    @Test("an invitation holds although the inviter missed the last departure", arguments: 7...8)
    func missedDeparture(seed: Int) throws {
        let steps = [
            "partition n0", "quit n2", "invite n1->n2", "quit n2", "partition n1",
            "invite n0->n2", "heal",
        ]
        #expect(try violation(seed: seed, steps) == nil)
    }

    @Test("a member stays in the room when its only witness leaves", arguments: 7...9)
    func lostWitness(seed: Int) throws {
        let steps = ["quit n2", "partition n0", "invite n1->n2", "quit n1", "heal"]
        #expect(try violation(seed: seed, steps) == nil)
    }

    @Test("a node that crashes after signing its departure is out of the room when it restarts")
    func interruptedDeparture() throws {
        let text = """
            huddle sim script 1
            layer engine
            seed 2776425
            faults 6s to 8665ms
            returns yes
            policy majority
            disks n0 n1
            node n0 offset 1s drift 0ppm
            node n1 offset 1s drift 0ppm
            node n2 offset 1s drift 0ppm
            at 6s conditions delay 565ms
            at 6208ms crash n1
            at 7145ms quit n2
            at 8665ms crash n2
            at 8665ms crash n0
            """
        #expect(try RunScript(parsing: text).run().violation == nil)
    }

    @Test("a removal holds although its author missed a return", arguments: 7...8)
    func missedAdmission(seed: Int) throws {
        let steps = ["partition n0", "quit n2", "invite n1->n2", "remove n0->n2", "heal"]
        #expect(try violation(seed: seed, steps) == nil)
    }
}
