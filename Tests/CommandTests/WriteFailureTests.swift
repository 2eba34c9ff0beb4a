import Glibc
import Testing

@Suite("Commands that cannot change a file", .sideBySide)
struct WriteFailureTests {
    /// The command, without root's exemption from file permissions.
    private let huddle: String =
        getuid() == 0 ? "setpriv --inh-caps=-all --bounding-set=-all huddle" : "huddle"

    @Test func rewriteReportsAnUnwrittenScenario() throws {
        let home: Home = try Home()
        defer { home.remove() }
        try home.shell(
            #"mkdir s; printf 'scenario s\nnodes A B\n----\nold\n' >s/s.txt; chmod 500 s"#
        )
        let outcome: Program.Outcome = try home.startShell("\(huddle) sim --rewrite --scenario s")
            .finish()
        try home.shell("chmod 700 s")
        #expect(outcome.code == 1)
        #expect(outcome.output.contains("not written"), "\(outcome.errors)")
    }
}
