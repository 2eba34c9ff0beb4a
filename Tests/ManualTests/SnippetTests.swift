import Foundation
import Testing

/// Type-checks the Swift code blocks of the README and the manual against the modules of this build.
@Suite("Swift snippets in the manual")
struct SnippetTests {
    private static let root = URL(filePath: #filePath)
        .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
    private static let products = URL(filePath: "/proc/self/exe").resolvingSymlinksInPath()
        .deletingLastPathComponent()

    private func contents(of folder: URL) throws -> [URL] {
        try FileManager.default.contentsOfDirectory(atPath: folder.path).sorted()
            .map { folder.appending(path: $0) }
    }

    private func snippets(in page: URL) throws -> [String] {
        try String(contentsOf: page, encoding: .utf8).components(separatedBy: "```swift\n")
            .dropFirst().compactMap { $0.components(separatedBy: "```").first }
    }

    /// Checks the files as one module, in which each file still needs its own imports.
    private func typeCheck(_ files: [String: String]) throws -> (status: Int32, output: String) {
        let folder = FileManager.default.temporaryDirectory
            .appending(path: "huddle-snippets-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        for (name, text) in files { try Data(text.utf8).write(to: folder.appending(path: name)) }

        let targets =
            try contents(of: Self.root.appending(path: "Sources/System"))
            + contents(of: Self.products).filter { $0.lastPathComponent.hasPrefix("C") }
        let moduleMaps = targets.map { $0.appending(path: "module.modulemap").path }
            .filter(FileManager.default.fileExists)
        let compiler = Process()
        compiler.executableURL = URL(filePath: "/usr/bin/env")
        compiler.currentDirectoryURL = folder
        compiler.arguments =
            ["swiftc", "-typecheck", "-wmo", "-swift-version", "6", "-warnings-as-errors"]
            + ["-I", Self.products.appending(path: "Modules").path]
            + moduleMaps.flatMap { ["-Xcc", "-fmodule-map-file=\($0)"] } + files.keys.sorted()
        let pipe = Pipe()
        (compiler.standardOutput, compiler.standardError) = (pipe, pipe)
        try compiler.run()
        let output = pipe.fileHandleForReading.readDataToEndOfFile()
        compiler.waitUntilExit()
        return (compiler.terminationStatus, String(decoding: output, as: UTF8.self))
    }

    @Test("every snippet compiles as printed")
    func compiles() throws {
        // Tools/test-install builds the package manifests, such as the README's first block.
        let readme = try snippets(in: Self.root.appending(path: "README.md"))
        try #require(readme.count == 2)
        var files = ["main.swift": readme[1]]
        var programs = 0
        for page in try contents(of: Self.root.appending(path: "Sources/API/Huddle/Huddle.docc"))
        where page.pathExtension == "md" {
            for (index, snippet) in try snippets(in: page).enumerated()
            where !snippet.contains("import PackageDescription") {
                let name = "\(page.deletingPathExtension().lastPathComponent)\(index).swift"
                guard snippet.hasPrefix("// Sources/") else {
                    files[name] = snippet
                    continue
                }
                let program = try typeCheck(["main.swift": snippet])
                #expect(program.status == 0, "\(name): \(program.output)")
                programs += 1
            }
        }
        #expect(programs >= 3 && files.count + programs >= 7)
        let result = try typeCheck(files)
        #expect(result.status == 0, "\(result.output)")
    }

    @Test("each program of the guide has a manifest that builds it")
    func manifests() throws {
        let guide = Self.root.appending(path: "Sources/API/Huddle/Huddle.docc/GettingStarted.md")
        let blocks = try snippets(in: guide)
        let programs = zip(blocks, blocks.dropFirst()).filter { $1.hasPrefix("// Sources/") }
        #expect(programs.count == 3)
        // Tools/test-install builds the first one, so the others may differ from it only in their names.
        for (manifest, program) in programs {
            let name = String(program.dropFirst(3).split(separator: "/")[1])
            #expect(manifest.replacing("\"\(name)\"", with: "\"cafe\"") == programs[0].0)
            #expect(!program.replacing("import Huddle\n", with: "").contains("import Huddle"))
        }
    }

    @Test("a snippet that relies on another one's import is rejected")
    func missingImport() throws {
        let result = try typeCheck([
            "First.swift": "import Huddle\n",
            "Second.swift": "import HuddleSQLite\nfunc use(_ places: Places) {}\n",
        ])
        #expect(result.output.contains("cannot find type 'Places'"), "\(result.output)")
    }
}
