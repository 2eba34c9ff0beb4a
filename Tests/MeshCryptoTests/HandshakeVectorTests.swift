import Foundation
import MeshWire
import Testing

@testable import MeshCrypto

/// `Tests/CrossCheck` derives the same files from the manual; `HUDDLE_REWRITE=1` writes them.
@Suite("The datagrams of the known handshakes")
struct HandshakeVectorTests {
    @Test("are those of the cross-check", arguments: [HandshakeMode.member, .link, .code])
    func datagrams(mode: HandshakeMode) throws {
        let keys: ModeKeys =
            switch mode {
            case .code: .code(invite: KnownRun.invite, slot: 7)
            case .link: .link(Secret(fill(0x66)))
            default: .member(knownRoom)
            }
        let code = mode == .code ? InviteCode("07-4K9QXMC") : nil
        var run = try Run(keys: keys, code: code, cookie: KnownRun.cookie)
        let data = try run.dataZero()
        let text = [("HS1", run.first), ("HS2", run.second), ("HS3", run.third), ("DATA", data)]
            .map { "\($0) \(hexadecimal($1))\n" }.joined()
        let file = URL(filePath: #filePath).deletingLastPathComponent()
            .appending(path: "../CrossCheck/Handshakes").appending(path: "\(mode).txt").standardized
        if ProcessInfo.processInfo.environment["HUDDLE_REWRITE"] != nil {
            try text.write(to: file, atomically: true, encoding: .utf8)
        }
        #expect(try String(contentsOf: file, encoding: .utf8) == text)
    }
}
