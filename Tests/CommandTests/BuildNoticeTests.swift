import Foundation
import Testing

@Suite("Measurements say when the build is unoptimized", .sideBySide)
struct BuildNoticeTests {
    /// The quick and the checked build leave the program beside the tests.
    private let isUnoptimized =
        URL(filePath: Program.path).resolvingSymlinksInPath().deletingLastPathComponent()
        == URL(filePath: "/proc/self/exe").resolvingSymlinksInPath().deletingLastPathComponent()

    @Test(arguments: [["bench", "memory", "--json"], ["perf", "bob", "--seconds", "1", "--json"]])
    func notice(command: [String]) throws {
        let room = try Household(["ada", "bob"])
        let outcome = try Program.run(command, home: room[0])
        #expect(outcome.code == 0, "\(outcome.errors)")
        #expect(outcome.errors.contains("run Tools/install") == isUnoptimized)
        #expect(!outcome.output.contains("Tools/install"))
    }
}
