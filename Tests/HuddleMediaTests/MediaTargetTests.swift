import Foundation
import HuddleMedia
import HuddleText
import MeshStore
import Testing

@Suite("Folders, globs and playlists") final class MediaTargetTests {
    private let folder = FilePath(NSTemporaryDirectory() + "huddle-targets-\(UUID().uuidString)")

    init() throws {
        try (folder / FilePath("more")).createDirectories()
        for name in ["e10.mkv", "e2.mkv", "e2.en.srt", "cover.jpg", "more/é.mp3"] {
            try write(name, Data([1]))
        }
    }

    deinit { folder.remove() }

    private func write(_ name: String, _ data: Data) throws {
        try data.write(to: URL(filePath: "\(folder)/\(name)"))
    }

    private func file(_ name: String, _ subtitles: String...) -> MediaTarget {
        .file(folder / FilePath(name), subtitles: subtitles.map { folder / FilePath($0) })
    }

    private func expand(_ targets: [MediaTarget], limit: Int) throws -> [MediaTarget] {
        try MediaTarget.expand(targets, limit: limit, decode: Charset.decode)
    }

    @Test("a folder gives its media in natural order") func directory() throws {
        #expect(
            try expand([.file(folder)], limit: 9) == [
                file("e2.mkv"), file("e10.mkv"), file("more/é.mp3"),
            ]
        )
        #expect(throws: MediaItemError.tooMany(limit: 2)) {
            try expand([.file(folder)], limit: 2)
        }
    }

    @Test("a glob's subtitles go to their film, and its other files are left out") func glob()
        throws
    {
        let names = ["cover.jpg", "e10.mkv", "e2.en.srt", "e2.mkv"]
        #expect(
            try expand(names.map { file($0) }, limit: 9) == [
                file("e10.mkv"), file("e2.mkv", "e2.en.srt"),
            ]
        )
    }

    @Test(
        "playlists as people save them",
        arguments: [
            (
                "a.m3u", "#EXTM3U\n#EXTINF:1,x\ne2.mkv\n\nmore/é.mp3\nhttp://a/b",
                String.Encoding.utf8
            ),
            ("a.M3U8", "\u{feff}e2.mkv \r\n\tmore\\é.mp3\r\nhttp://a/b\r\n", .utf8),
            ("a.m3u", "\u{feff}e2.mkv\r\nmore/é.mp3\r\nhttp://a/b\r\n", .utf16LittleEndian),
            ("a.m3u", "e2.mkv\r\nmore/é.mp3\r\nhttp://a/b\r\n", .isoLatin1),
            (
                "a.pls",
                "[playlist]\nFile1=e2.mkv\nTitle1=x\nfile2 = more/é.mp3\nFile3=http://a/b\n", .utf8
            ),
        ]
    )
    func playlist(name: String, text: String, encoding: String.Encoding) throws {
        try write(name, #require(text.data(using: encoding)))
        #expect(
            try expand([file(name)], limit: 9) == [
                file("e2.mkv"), file("more/é.mp3"), .address("http://a/b"),
            ]
        )
    }

    @Test(
        "a short playlist finds its file, in an old character set and in UTF-8",
        arguments: [
            ("Кино - Группа крови.mp3", String.Encoding.windowsCP1251),
            ("El niño.avi", .isoLatin1), ("café.mkv", .utf8), ("café.mkv", .utf16),
        ]
    )
    func characterSet(name: String, encoding: String.Encoding) throws {
        try write(name, Data([1]))
        try write("a.m3u", #require("\(name)\r\n".data(using: encoding)))
        #expect(try expand([file("a.m3u")], limit: 9) == [file(name)])
    }

    @Test("a playlist can name a file whose name is not UTF-8") func rawName() throws {
        let name = FilePath(Array("caf".utf8) + [0xe9] + Array(".mkv".utf8))
        let path = try (folder / FilePath("e2.mkv"))
            .rename(toUnused: FileName(name, isFolder: false))
        try write("a.m3u", Data(name.bytes))
        #expect(try expand([file("a.m3u")], limit: 9) == [.file(path)])
    }

    @Test("HLS stays one item, and a playlist that names itself ends") func special() throws {
        try write("a.m3u8", Data("#EXTM3U\n#EXT-X-VERSION:3\ne2.mkv\n".utf8))
        #expect(try expand([file("a.m3u8")], limit: 9) == [file("a.m3u8")])
        try write("b.m3u", Data(String(repeating: "b.m3u\n", count: 1000).utf8))
        #expect(throws: MediaItemError.self) { try expand([file("b.m3u")], limit: 9) }
    }

    @Test("names and URLs reach mpv in a form that JSON can carry") func encoding() throws {
        #expect(
            PlayerSource(file: FilePath(Array("/caf".utf8) + [0xe9])).location == "file:///caf%E9"
        )
        #expect(
            try PlayerSource(address: "HTTP://a/le café%21?x=ü").location
                == "http://a/le%20caf%C3%A9%21?x=%C3%BC"
        )
        #expect(
            try PlayerSource(address: "http://bücher.example:81/a").location
                == "http://xn--bcher-kva.example:81/a"
        )
    }
}
