import Foundation
import HuddleConsole
import HuddleDaemon
import HuddleText
import MeshFaults
import Testing

@testable import HuddleCommand

@Suite("Character sets and widths", .sideBySide) struct TextTests {
    @Test(arguments: [String.Encoding.utf8, .utf16LittleEndian, .utf16BigEndian])
    func byteOrderMarkIsDropped(encoding: String.Encoding) throws {
        let data = try #require("\u{feff}Amélie\r\n".data(using: encoding))
        #expect(Charset.decode(Array(data)) == "Amélie\r\n")
    }

    @Test(arguments: ["", "café", "Straße", "😀"])
    func shortUTF8IsUnchanged(text: String) {
        #expect(Charset.decode(Array(text.utf8)) == text)
    }

    @Test func textAfterAnInvalidByteIsKept() {
        let text = String(repeating: "été ", count: 10_000)
        let bytes: [UInt8] = Array("\u{feff}".utf8) + [0xff] + Array(text.utf8)
        #expect(Charset.decode(bytes) == text)
    }

    @Test(arguments: [("\u{feff}", String.Encoding.utf8), ("", .utf16), ("# café\r\n", .isoLatin1)])
    func traceFromWindows(start: String, encoding: String.Encoding) throws {
        let url = URL.temporaryDirectory.appending(path: "huddle-trace-\(UUID())")
        try #require("\(start)1\r\n3\r\n".data(using: encoding)).write(to: url)
        defer { try? FileManager.default.removeItem(at: url) }
        let expected = try LinkTrace(name: url.path, parsing: Array("1\n3\n".utf8))
        #expect(try TraceFile(url.path).parse() == expected)
    }

    @Test(arguments: [("abc", 3), ("映画", 4), ("e\u{301}", 1), ("😀", 2)])
    func width(text: String, columns: Int) {
        #expect(text.displayWidth == columns)
        #expect(text.padded(6).displayWidth == 6)
    }

    @Test func wideCharactersAreNotSplit() {
        #expect("a映画".prefix(columns: 4) == "a映")
        #expect("映画a".suffix(columns: 4) == "画a")
        #expect("a".prefix(columns: -1).isEmpty)
    }

    @Test func gridAlignsWideAndStyledCells() {
        var grid = Grid()
        grid.add(["映画", "1"])
        grid.add(["\u{1b}[31mam\u{1b}[0m", "2"])
        #expect(grid.text == "映画  1\n\u{1b}[31mam\u{1b}[0m    2")
    }
}
