import Foundation
import Testing

@Suite("The words for faults in commands and experiments", .sideBySide)
struct SpellingTests {
    @Test("--partition sets a rule, and --cut is an unknown option")
    func partition() throws {
        let room = try Household(["ada", "bob"])
        try room[0].eventually("huddle peers | grep bob")
        let refusal: Program.Outcome = try room[0].run("fault", "set", "loss 1%", "--cut", "bob")
        #expect(refusal.code == 2 && refusal.errors.contains("--cut"))
        #expect(try !room[0].shell("huddle fault list").contains("loss"))
        let rules: String = try room[0].shell("huddle fault set --partition bob")
        #expect(rules.contains("packets to and from bob: cut off"))
        #expect(try room[0].run("fault", "list", "--partition", "bob").code == 2)
    }

    @Test("policy selects the room's policy, and consistency is an unknown key")
    func policy() throws {
        let home = try Home()
        defer { home.remove() }
        func run(_ room: String) throws -> Program.Outcome {
            try home.lab(
                "run",
                """
                { duration: "5s", nodes: ["a", "b", "c"], room: { \(room) },
                  timeline: [{ at: "1s", fault: "partition", shape: "isolate:c" }],
                  expect: ["state.acked > 0"] }
                """
            )
        }
        let majority: Program.Outcome = try run("policy: 'majority'")
        #expect(majority.code == 0)
        #expect(try run("policy: 'available'").output != majority.output)
        let refusal: Program.Outcome = try run("consistency: 'majority'")
        #expect(refusal.code == 2 && refusal.errors.contains("unknown key 'consistency'"))
    }
}
