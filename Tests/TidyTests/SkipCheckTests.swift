import Foundation
import Testing

@Suite("Tools/check-skips")
struct SkipCheckTests {
    @Test(
        "accepts only the expected reasons",
        arguments: [
            ("", 0),
            (#"Test "soak" skipped: "needs the fully optimized build of Tools/test --long""#, 0),
            (#"Test "plays" skipped: "needs mpv and ffmpeg""#, 1),
            (#"Test "plays" skipped."#, 1),
            ("skipped: network namespaces need root", 1),
        ]
    )
    func verdict(line: String, status: Int32) throws {
        let list = FileManager.default.temporaryDirectory
            .appending(path: "huddle-skips-\(UUID().uuidString)")
        try Data(line.utf8).write(to: list)
        defer { try? FileManager.default.removeItem(at: list) }
        let check = Process()
        check.executableURL = SourceTree.root.appending(path: "Tools/check-skips")
        check.arguments = [list.path]
        check.standardOutput = FileHandle.nullDevice
        try check.run()
        check.waitUntilExit()
        #expect(check.terminationStatus == status)
    }
}
