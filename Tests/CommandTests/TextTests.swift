import Foundation
import HuddleDaemon
import HuddleText
import MeshFaults
import Testing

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
}
