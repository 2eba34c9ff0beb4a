import Foundation
import MeshCrypto
import Testing

@testable import HuddleCommand

@Suite("The manual's table of versions", .sideBySide)
struct VersionTableTests {
    @Test("begins with this build, whose version no other protocol or format shares")
    func current() throws {
        let page = URL(filePath: #filePath).deletingLastPathComponent()
            .appending(path: "../../Sources/API/Huddle/Huddle.docc/Changelog.md").standardized
        let rows = try String(contentsOf: page, encoding: .utf8)
            .matches(of: /\| (\d+\.\d+\.\d+) \| (\d+) \| \d+ \|/)
        let first = try #require(rows.first)
        #expect(first.1 == Usage.version)
        #expect(UInt8(first.2) == MessageType.version)
        #expect(rows.count { $0.1 == Usage.version } == 1)
    }
}
