import HuddleClient
import MeshTimeline
import Foundation
import Huddle
import MeshPlayback
import MeshWire
import TestSupport
import Testing

@Suite(
    "Secrets and certificates in huddle watch",
    .sideBySide,
    .serialized,
    .enabled(if: TestFilm.isPossible, "needs mpv and ffmpeg")
)
struct WatchSecurityTests {
    private typealias Viewer = WatchTests.Viewer

    @Test("no key is written to disk")
    func keysStayInMemory() throws {
        let viewer = try Viewer("ada", TestFilm.short)
        defer { viewer.end() }
        _ = try viewer.await("status")
        #expect(try viewer.home.shell("find . -type f -path '*/huddle/*'") == "")
    }

    @Test("peers never receive credentials", arguments: [[], ["--private"]])
    func credentials(options: [String]) async throws {
        try await withServer { home, port in
            let url = "https://SECRET:SECRET@localhost:\(port)/SECRET/film.mkv?token=SECRET#SECRET"
            let viewer = try Viewer(
                "ada",
                url,
                url.replacing("token", with: "key"),
                options: options
            )
            defer { viewer.end() }
            let peer = try await home.guest(of: #require(try viewer.await("invite")["link"]?.text))
            let session = try await #require(await peer.room).standingSession("films")
            let view = await session.playback.views().first { $0.state.current != nil }
            await peer.stop()
            let playlist = try #require(view).state.playlist
            #expect(Set(playlist.map(\.item)).count == 2)
            for entry in playlist {
                #expect(entry.card.title == (options.isEmpty ? "film.mkv" : ""))
                let identifier = String(decoding: entry.item.bytes, as: UTF8.self)
                #expect(identifier.wholeMatch(of: /(url|private):[0-9a-f]+/) != nil)
            }
        }
    }

    @Test(
        "certificates are verified unless the user opts out",
        arguments: [
            ("localhost", false, [], false), ("localhost", false, ["--insecure"], true),
            ("localhost", true, [], true), ("127.0.0.1", true, [], false),
        ]
    )
    func certificates(host: String, isTrusted: Bool, options: [String], plays: Bool) async throws {
        try await withServer { home, port in
            let viewer = try Viewer(
                "ada",
                "https://\(host):\(port)/film.mkv",
                options: options,
                prefix: isTrusted ? ["env", "SSL_CERT_FILE=\(home.folder)/cert.pem"] : []
            )
            defer { viewer.end() }
            if plays {
                #expect(try viewer.await("status") { $0["duration"]?.double ?? 0 > 1 } != .null)
            } else {
                let notice = try viewer.await("notice") { $0.description.contains("certificate") }
                #expect(notice.description.contains("--insecure"))
            }
        }
    }

    @Test("an HTTP error is named")
    func httpError() async throws {
        try await withServer { _, port in
            let viewer = try Viewer(
                "ada",
                "https://localhost:\(port)/gone",
                options: ["--insecure"]
            )
            defer { viewer.end() }
            #expect(try viewer.await("notice") { $0.description.contains("404") } != .null)
        }
    }

    /// Serves a film over TLS on loopback, with a self-signed certificate for `localhost`.
    private func withServer(_ body: (Home, Substring) async throws -> Void) async throws {
        let home = try Home()
        defer { home.remove() }
        let server = try home.startShell(
            """
            printf 'HTTP/1.0 200 OK\\r\\n\\r\\n' | cat - \(TestFilm.short) >film.mkv
            printf 'HTTP/1.0 404 Not Found\\r\\n\\r\\n' >gone
            openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem \
                -out cert.pem -subj /CN=localhost -addext subjectAltName=DNS:localhost
            exec openssl s_server -accept 127.0.0.1:0 -cert cert.pem -key key.pem -no_dhe -HTTP
            """
        )
        defer {
            server.signal(SIGKILL)
            _ = server.finish()
        }
        try await body(home, #require(server.outputLine()?.firstMatch(of: /:(\d+)$/)).1)
    }
}
