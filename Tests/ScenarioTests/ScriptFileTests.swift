import Foundation
import MeshSimulator
import Testing

@Suite("Scripts of past failures")
struct ScriptFileTests {
    private static let folder = URL(filePath: #filePath).deletingLastPathComponent()
        .appending(path: "Scripts")

    @Test(
        "a script that once broke an invariant passes",
        arguments: try FileManager.default.contentsOfDirectory(atPath: folder.path).sorted()
    )
    func passes(name: String) throws {
        let text = try String(contentsOf: Self.folder.appending(path: name), encoding: .utf8)
        #expect(try RunScript(parsing: text).run().violation == nil)
    }
}
