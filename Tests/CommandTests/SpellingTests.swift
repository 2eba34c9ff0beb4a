import Foundation
import Testing

@Suite("Common and older spellings in faults and experiments", .sideBySide)
struct SpellingTests {
    @Test("--partition and --cut set the same rule", arguments: ["--partition", "--cut"])
    func partition(option: String) throws {
        let room = try Household(["ada", "bob"])
        try room[0].eventually("huddle peers | grep bob")
        let rules: String = try room[0].shell("huddle fault set \(option) bob")
        #expect(rules.contains("packets to and from bob: cut off"))
        #expect(try room[0].run("fault", "list", option, "bob").code == 2)
    }

    @Test("policy and consistency select the same room, and exclude each other")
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
        let common: Program.Outcome = try run("policy: 'majority'")
        #expect(common.code == 0)
        #expect(try run("consistency: 'majority'").output == common.output)
        #expect(try run("policy: 'available'").output != common.output)
        let both: Program.Outcome = try run("policy: 'majority', consistency: 'available'")
        #expect(both.code == 2 && both.errors.contains("'policy' is given twice"))
    }
}
