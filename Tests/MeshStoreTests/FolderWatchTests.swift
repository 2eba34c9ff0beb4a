import Glibc
import MeshStore
import Testing

@Suite("Watching a folder") struct FolderWatchTests {
    private func settle(_ watch: FolderWatch) async throws {
        while watch.mayHaveChanged() { try await Task.sleep(for: .milliseconds(10)) }
    }

    @Test(
        "a deleted or replaced file shows, and so does a moved folder",
        .timeLimit(.minutes(1)),
        arguments: ["delete", "replace", "move"]
    )
    func change(_ kind: String) async throws {
        let scratch = Scratch()
        defer { scratch.remove() }
        let folder = scratch.path + "/rooms"
        try #require(mkdir(folder, 0o700) == 0 && symlink(folder, scratch.path + "/link") == 0)
        for name in ["a", "b"] { writeFile("\(folder)/\(name)", [1]) }
        let watch = FolderWatch(scratch.path + "/link")
        try await settle(watch)
        writeFile(folder + "/a", [2])
        #expect(!watch.mayHaveChanged())
        switch kind {
        case "delete": unlink(folder + "/a")
        case "replace": rename(folder + "/b", folder + "/a")
        default: rename(folder, folder + ".old")
        }
        #expect(watch.mayHaveChanged())
    }
}
