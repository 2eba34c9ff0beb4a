import Testing

@testable import MeshStore

@Suite("Names on other disks") struct FileNameTests {
    /// Places names on a disk that has the rules of Windows and folds case.
    private func place(_ names: [String], limit: Int = 255) throws -> [String] {
        var taken: Set<String> = []
        return try names.map { name in
            try FileName(FilePath(name), isFolder: false).place { candidate throws(FileError) in
                let text = candidate.description
                let isRefused = text.contains(/[:?"]|[. ]$|^aux\./)
                let code: Int32 = isRefused ? 22 : candidate.bytes.count > limit ? 36 : 17
                guard code == 17, taken.insert(text.lowercased()).inserted else {
                    throw FileError(call: "open", code: code, path: text)
                }
            }.description
        }
    }

    @Test("a name is changed only if it is refused or taken") func adapts() throws {
        let expected = [
            ("Makefile", "Makefile"), ("makefile", "makefile (2)"), ("t.tar.gz", "t.tar.gz"),
            ("t.tar.gz", "t (2).tar.gz"), ("10:30.txt", "10_30.txt"),
            ("10?30.txt", "10_30 (2).txt"),
            ("end.", "end_"), ("aux.c", "_aux.c"), (".git", ".git"), (".git", ".git (2)"),
        ]
        #expect(try place(expected.map(\.0)) == expected.map(\.1))
    }

    @Test(
        "a long name keeps its beginning and extension, in whole characters",
        arguments: [255, 143]
    )
    func shortens(limit: Int) throws {
        let long = "Глава 07 " + String(repeating: "я", count: 200) + ".pdf"
        let names = try place([long, long], limit: limit)
        #expect(names[0].hasSuffix("я.pdf") && names[1].hasSuffix("я (2).pdf"))
        #expect(names.allSatisfy { $0.hasPrefix("Глава 07") && $0.utf8.count <= limit })
    }

    @Test("other failures are passed on") func fails() {
        #expect(throws: FileError.self) {
            try FileName(FilePath("a:b"), isFolder: false).place { name throws(FileError) in
                throw FileError(call: "open", code: 28, path: "\(name)")
            }
        }
    }
}
