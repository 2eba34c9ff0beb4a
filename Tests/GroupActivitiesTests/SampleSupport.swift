import Foundation
import Testing

/// A language mode in which `Tests/Samples` is built; the raw value is the executable's name.
enum SampleMode: String, CaseIterable {
    case swift5 = "SamplesSwift5"
    case swift6 = "SamplesSwift6"
    case mainActor = "SamplesMainActor"
}

/// Runs two processes of a sample in a new room, with headless players.
func withSample(
    _ sample: String,
    _ mode: SampleMode,
    environment overrides: [String: String] = [:],
    _ body: (Peer, Peer) async throws -> Void
) async throws {
    try await withUser { user in
        var environment = user.merging(overrides) { $1 }
        environment["HUDDLE_PLAYER"] = "headless"
        let ada = try Peer("ada", mode.rawValue, [sample], environment: environment)
        defer { ada.stop() }
        let bob = try Peer("bob", mode.rawValue, [sample], environment: environment)
        defer { bob.stop() }
        for peer in [ada, bob] { try await peer.hears("ready") }
        try await body(ada, bob)
    }
}

/// Creates a private folder whose path is short enough for Unix sockets.
func makeSampleFolder() throws -> String {
    var template = Array("/tmp/huddle-sample-XXXXXX".utf8CString)
    _ = try #require(mkdtemp(&template))
    return String(decoding: template.dropLast().map(UInt8.init(bitPattern:)), as: UTF8.self)
}
