import Foundation
import TestSupport
import Testing

private let hasBrowser =
    ["chromedriver", "zbarimg", "openssl"].allSatisfy {
        TestFilm.find($0) != nil
    }
    && FileManager.default.fileExists(atPath: "/usr/lib/python3/dist-packages/selenium")

/// Runs the Selenium tests in "Browser", one at a time: Chromium keeps two cores busy.
@Suite(
    "The room in a browser",
    .alone,
    .serialized,
    .enabled(
        if: hasBrowser && TestFilm.isPossible,
        "needs chromium-driver, python3-selenium, zbar-tools, openssl, ffmpeg and mpv"
    )
)
struct BrowserTests {
    @Test(arguments: ["test_access", "test_room", "test_films"])
    func browser(module: String) throws {
        let home = try Home()
        defer { home.remove() }
        let folder = URL(filePath: #filePath).appending(path: "../Browser").standardized.path
        let outcome = try home.startShell(
            "cd '\(folder)' && HUDDLE_PROGRAM='\(Program.path)' /usr/bin/python3 -B -m unittest \(module)"
        ).finish()
        #expect(outcome.code == 0, "\(outcome.errors)")
    }
}
