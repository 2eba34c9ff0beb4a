import Foundation
import MeshCrypto
import Testing

/// The path of a libsodium with AEGIS-256; `Tools/test` sets it.
private let library: String? = ProcessInfo.processInfo.environment["HUDDLE_SODIUM"]

@Suite(
    "Nodes with different versions of libsodium",
    .sideBySide,
    .enabled(if: library != nil, "needs HUDDLE_SODIUM, the path of libsodium 1.0.19 or later"),
    .enabled(if: Sodium.hasHardwareAES, "needs hardware AES")
)
struct CipherTests {
    @Test("each pair uses the best cipher that both have, also for large datagrams")
    func mixedRoom() throws {
        let (ada, ben, cy) = (try Home(), try Home(), try Home())
        defer { for home in [ada, ben, cy] { home.remove() } }
        let preload = Program.hasOwnSodium ? "" : "LD_PRELOAD='\(library ?? "")'"
        let up = "up --detach --loopback"
        try ada.shell("\(preload) huddle \(up) --name ada --room den")
        try ben.shell("\(preload) huddle \(up) --name ben --no-room")
        try cy.shell("'\(Program.builtPath)' \(up) --name cy --no-room")
        for guest in [ben, cy] {
            let link = try ada.shell("huddle invite --link").trimmingCharacters(in: .newlines)
            try guest.shell("huddle join '\(link)'")
        }
        // Cy has the system's library, as this process does.
        let system = Sodium.hasAEGIS ? "AEGIS-256" : "AES-256-GCM"
        for (name, cipher) in [("ben", "AEGIS-256"), ("cy", system)] {
            try ada.eventually("huddle perf \(name) --seconds 1")
            let peers = try ada.run("peers", "--json").json["peers"] as? [[String: Any]]
            let peer = try #require(peers?.first { $0["name"] as? String == name })
            #expect(peer["cipher"] as? String == cipher)
            let bytes = try #require(peer["bytesSent"] as? Int)
            let datagrams = try #require(peer["datagramsSent"] as? Int)
            #expect(bytes > 1280 * datagrams, "large datagrams did not arrive")
        }
    }
}
