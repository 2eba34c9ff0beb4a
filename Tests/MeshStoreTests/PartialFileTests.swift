import Foundation
import MeshContent
import MeshWire
import Testing

@testable import MeshStore

@Suite("Downloads and stream caches") struct PartialFileTests {
    private func withFolder(_ body: (FilePath) async throws -> Void) async throws {
        let folder = FilePath(NSTemporaryDirectory() + "huddle-part-\(UUID().uuidString)")
        defer { folder.remove() }
        try await body(folder)
    }

    private func download(_ bytes: [UInt8], into folder: FilePath) throws -> PartialFile {
        let shape = try #require(ContentShape(size: UInt64(bytes.count)))
        let file = try PartialFile(at: folder / FilePath(".part"), shape: shape)
        _ = try file.store(bytes, chunk: 0)
        return file
    }

    @Test(
        "a folder with an unsafe or repeated path is refused whole",
        arguments: [
            ["../x"], ["/tmp/x"], ["a/../../x"], [""], ["."], ["a//b"], ["a", "a"], ["a", "a/b"],
        ]
    )
    func unsafe(paths: [String]) async throws {
        try await withFolder { folder in
            var manifest = Manifest()
            manifest.entries = paths.map { Manifest.Entry(path: FilePath($0), size: 0) }
            let file = try download(manifest.encoded, into: folder / FilePath("in"))
            await #expect(throws: ContentSourceError.self) {
                try await file.deliver(as: "d", isFolder: true)
            }
            #expect(try folder.names() == [FilePath("in")])
            #expect(try (folder / FilePath("in")).names().count == 1)
        }
    }

    @Test(
        "a peer's name is one visible component",
        arguments: [
            ("../x", "_.._x"), ("/etc/x", "_etc_x"), ("", "_"), ("-rf", "_-rf"),
            ("a\u{1b}b", "a_b"),
        ]
    )
    func names(name: String, expected: String) async throws {
        try await withFolder { folder in
            _ = try await download([1], into: folder).deliver(as: name, isFolder: false)
            #expect(try folder.names() == [FilePath(expected)])
        }
    }

    @Test("a full stream cache evicts its oldest chunk") func cache() throws {
        let cache = try StreamCache(
            shape: #require(ContentShape(size: 10 << 16)),
            capacity: 2,
            in: ""
        )
        let evicted = try [7, 3, 3, 9].map {
            try cache.store(Array(repeating: UInt8($0), count: 1 << 16), chunk: $0)
        }
        #expect(evicted == [nil, nil, nil, 7])
        #expect(try [7, 3, 9].map { try cache.read(chunk: $0)?.last } == [nil, 3, 9])
    }
}
