import Foundation
import Testing

@Suite("Habits") struct HabitTests {
    @Test("no word promises what is not there") func promises() {
        // Put together here, so that this file does not find itself.
        let words = ["TO" + "DO", "FIX" + "ME", "XX" + "X:", "To be " + "written", "HA" + "CK:"]
        let texts =
            SourceTree.paths(under: "Sources") { ["swift", "md", "c", "h"].contains($0) }
            + SourceTree.paths(under: "Tests") { $0 == "swift" }
        for path in texts {
            let text = SourceTree.text(path)
            for word in words where text.holds(word) { Issue.record("\(word) in \(path)") }
            #expect(!path.hasSuffix("Place" + "holder.swift"), "an empty file: \(path)")
        }
    }

    @Test("nothing traps by a force: no try!, as!, fatalError") func forces() {
        let words = ["try!", "as!", "fatalError(", "unowned(unsafe)"]
        // The one trap that must show its message in the shipped program.
        let excused = "Sources/Core/MeshConsensus/Process/StopProcess.swift"
        for file in SourceTree.sources where file.path != excused && file.mentions(words) {
            for hit in file.hits(of: /\btry!|\bas!|\bfatalError\(|\bunowned\(unsafe\)/) {
                Issue.record("a trap without a word: \(hit)")
            }
        }
    }

    @Test("consensus names its durations in one place") func timeouts() {
        let definitions = ["Timeout.swift", "ConsensusConfiguration.swift", "Message.swift"]
        for file in SourceTree.core
        where file.path.holds("/MeshConsensus/")
            && !definitions.contains(where: file.path.hasSuffix)
        {
            for hit in file.hits(of: /\.(nano|micro|milli)?seconds\(\d/) {
                Issue.record("add it to Timeout: \(hit)")
            }
        }
    }

    @Test("sources name no place of one machine") func machinePaths() {
        let banned = ["/ho" + "me/", "/wo" + "rk/", "/ro" + "ot/", "/Us" + "ers/"]
        let texts =
            SourceTree.paths(under: "Sources") { ["swift", "md", "c", "h"].contains($0) }
            + SourceTree.paths(under: "Tests") { $0 == "swift" }
        for path in texts {
            let text = SourceTree.text(path)
            for place in banned where text.holds(place) { Issue.record("\(place) in \(path)") }
        }
    }

    @Test("every file of the tests that is no Swift is opened by a test") func fixtures() {
        let fixtures = SourceTree.paths(under: "Tests") { $0 != "swift" && $0 != "md" }
        let code = SourceTree.tests.map { $0.lines.joined(separator: "\n") }.joined()
        // Tools/mutants reads and checks its own files, and pytest collects its own.
        let collected = [
            "Tests/Mutants/", "Tests/Programs/", "Tests/Python/", "Tests/Rooms/", "Tests/Tools/",
            "Tests/CrossCheck/test_",
        ]
        for path in fixtures where !collected.contains(where: path.hasPrefix) {
            let parts = path.components(separatedBy: "/")
            // Named itself, or the folder that a test lists.
            let names = [parts[parts.count - 1]] + parts.dropFirst(2).dropLast()
            let isOpened = names.contains { code.holds("\"\($0)") || code.holds("\($0)\"") }
            #expect(isOpened, "no test opens \(path)")
        }
    }

    @Test("every tool is executable and says what it does") func tools() throws {
        let tools =
            SourceTree.paths(under: "Tools") { $0.isEmpty }
            .filter { $0.components(separatedBy: "/").count == 2 } + [".ci/run"]
        #expect(tools.count > 5)
        for path in tools {
            let file = SourceTree.root.appending(path: path).path
            #expect(FileManager.default.isExecutableFile(atPath: file), "\(path)")
            let lines = SourceTree.text(path).components(separatedBy: "\n")
            #expect(lines.first?.hasPrefix("#!") == true, "\(path)")
            #expect(lines.count > 1 && lines[1].hasPrefix("# "), "\(path) opens with what it does")
        }
    }

    @Test("no suite of command tests blocks the shared threads") func commandSuites() {
        for file in SourceTree.tests
        where file.module == "CommandTests" && file.mentions(["@Test"]) {
            #expect(file.mentions([".sideBySide", ".alone"]), "\(file.path)")
        }
    }

    @Test("every fuzz target has the entry point of libFuzzer") func fuzzTargets() {
        let targets = SourceTree.paths(under: "Tools") { $0 == "swift" }
        #expect(targets.count > 1)
        for path in targets {
            #expect(SourceTree.text(path).holds("LLVMFuzzerTestOneInput"), "\(path)")
        }
    }
}
