import Foundation
import Testing

@Suite("Phases in the background of Tools/test")
struct BackgroundPhaseTests {
    private func run(_ script: String) throws -> (status: Int32, output: String) {
        let logs = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)
        defer { try? FileManager.default.removeItem(at: logs) }
        let (process, output) = (Process(), Pipe())
        process.executableURL = URL(filePath: "/usr/bin/env")
        process.arguments = [
            "--default-signal", "bash", "-c", "source Tools/lib.sh; logs=$0; \(script)", logs.path,
        ]
        process.currentDirectoryURL = SourceTree.root
        process.standardOutput = output
        try process.run()
        let text = output.fileHandleForReading.readDataToEndOfFile()
        process.waitUntilExit()
        return (process.terminationStatus, String(decoding: text, as: UTF8.self))
    }

    @Test(
        "the verdict includes them, however they end",
        arguments: [
            ("phase one 60 true", "everything passed"),
            ("phase one 60 false; phase two 60 true", "FAILED (one)"),
            ("phase one 60 true; exit 1", "FAILED (f)"),
        ]
    )
    func verdict(phases: String, expected: String) throws {
        let result = try run(
            "f() { \(phases); }; in_background f; finish_background f; verdict all"
        )
        #expect(result.output.contains("all: \(expected)"), "\(result.output)")
        #expect((result.status == 0) == (expected == "everything passed"))
    }
}
