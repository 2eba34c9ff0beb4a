import MeshWire
import Testing

@testable import MeshConsensus

@Suite("The limit on a member's commands")
struct CommandBudgetTests {
    @Test(
        "a flood gets its rate and one burst, and leaves others theirs",
        arguments: [(8, 5000), (16_000, 2500)]
    )
    func flood(bytes: Int, perSecond: Int) {
        let process = ProcessID(nodeID: NodeID(words: (1, 0, 0, 0)), incarnation: 1, tag: 1)
        let command = Command(
            type: 1,
            origin: Origin(process),
            sequence: 1,
            payload: Array(repeating: 0, count: bytes)
        )
        var (budget, accepted) = (CommandBudget(), 0)
        for tick in 0...100 {
            let now = Instant.zero + .milliseconds(10 * tick)
            while budget.allows(process.nodeID, now: now) {
                budget.charge(command, now: now)
                accepted += 1
            }
            #expect(budget.allows(.zero, now: now))
        }
        #expect(accepted == perSecond * 3 / 2)
    }
}
