import Foundation
import Testing

@Suite("Tools/supervise")
struct SuperviseTests {
    // SIGALRM makes `timeout` expire at once, so the test does not depend on a clock.
    @Test(
        "kills a daemon however the command ends",
        arguments: [("exit 3", 3), ("kill -ALRM $PPID; sleep 600", 124)] as [(String, Int32)]
    )
    func killsDaemon(ending: String, status: Int32) throws {
        let daemon = "setsid -f sh -c 'trap \"\" TERM; echo $$; exec sleep 600' | head -n 1"
        let (process, output) = (Process(), Pipe())
        let tool = SourceTree.root.appending(path: "Tools/supervise").path
        process.executableURL = URL(filePath: "/usr/bin/env")
        process.arguments = ["--default-signal", tool, "600", "sh", "-c", "\(daemon); \(ending)"]
        process.standardOutput = output
        try process.run()
        let line = output.fileHandleForReading.readDataToEndOfFile().dropLast()
        process.waitUntilExit()
        #expect(process.terminationStatus == status)
        let id = try #require(pid_t(String(decoding: line, as: UTF8.self)))
        #expect(kill(id, 0) == -1)
    }
}
