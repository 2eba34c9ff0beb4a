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

    @Test(
        "a link that could lead out of the folder, or that an entry is written through, is refused",
        arguments: [
            [("l", "/etc")], [("l", "..")], [("d/l", "../..")], [("l", "d/../..")], [("l", "")],
            [("a", "."), ("b", "a/..")], [("l", "."), ("l/up", "..")], [("l", "d"), ("l/x", nil)],
        ] as [[(String, String?)]]
    )
    func unsafeLinks(entries: [(String, String?)]) async throws {
        try await withFolder { folder in
            var manifest = Manifest()
            manifest.entries =
                [Manifest.Entry(path: FilePath("d"), size: nil)]
                + entries.map {
                    Manifest.Entry(
                        path: FilePath($0),
                        size: $1 == nil ? 0 : nil,
                        target: $1.map { FilePath($0) }
                    )
                }
            let file = try download(manifest.encoded, into: folder)
            await #expect(throws: ContentSourceError.self) {
                try await file.deliver(as: "out", isFolder: true)
            }
            #expect(try folder.names() == [FilePath(".part")])
        }
    }

    @Test("special mode bits do not arrive") func specialBits() async throws {
        try await withFolder { folder in
            let entry: [UInt8] = [2] + repeatElement(0, count: 8) + [1, 0x78, 0xc0, 0x0f]
            let bytes = [25, 0, 0, 0] + entry + repeatElement(0, count: 12)
            let delivery = try await download(bytes, into: folder).deliver(as: "d", isFolder: true)
            let found = try FileManager.default.attributesOfItem(atPath: "\(delivery.path)/x")
            #expect(found[.posixPermissions] as? Int == 0o700)
        }
    }

    @Test("a folder of format 2 is unpacked, and served again with the same bytes")
    func formatTwo() async throws {
        try await withFolder { folder in
            let directory: [UInt8] = [1] + repeatElement(0, count: 8) + [1] + "s".utf8
            let file: [UInt8] = [0, 3] + repeatElement(0, count: 7) + [3] + "s/a".utf8
            let bytes = [24, 0, 0, 0] + directory + file + "tea".utf8
            let delivery = try await download(bytes, into: folder).deliver(as: "d", isFolder: true)
            #expect(try (delivery.path / FilePath("s/a")).read(9) == Array("tea".utf8))
            #expect(try FileSource(delivery.path, isPlain: true).read(chunk: 0) == bytes)
            let index = try #require(delivery.source.index)
            #expect(try FileSource(delivery.path, index: index).read(chunk: 0) == bytes)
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
